import { shellCommand } from "../../../base/shell-command.ts";
import { KvError } from "../../../kv/client/errors.ts";
import type { Survey } from "../cluster-survey.ts";
import type { CommandContext } from "../command-context.ts";
import { escapeControls } from "../data-text.ts";

/** The time for the question in a cluster with problems, which may have no quorum to answer it. */
const TROUBLED_TIMEOUT_MS = 1_000;

/** Returns a warning if the cluster uses TLS and has no permissions. Returns undefined if it has some, or cannot answer. */
export async function openClusterWarning(
  { options, connect }: CommandContext,
  { named, problems }: Survey,
): Promise<string | undefined> {
  const reachable = named.filter((report) => report.up && report.status.leader !== 0);
  if (options.certs === undefined || reachable.length === 0) return undefined;
  const kv = connect(reachable.map(({ address }) => address));
  try {
    const { unrestricted, names } = await kv.access.whoami(
      problems.length > 0 ? { timeoutMs: TROUBLED_TIMEOUT_MS } : {},
    );
    if (!unrestricted) return undefined;
    const user = names.find((name) => name.startsWith("user:")) ?? "user:NAME";
    const command = escapeControls(shellCommand(["kv_client", "access", "grant", user, "admin"]));
    return `the cluster has no permissions, so every certificate may do everything; close it with ${command}, and add the grants of all running programs to that command`;
  } catch (error) {
    if (error instanceof KvError) return undefined;
    throw error;
  }
}
