import type { Version } from "../../../kv/client/recipes/document-follower.ts";
import { unquotedKeys } from "../../../kv/document/document.ts";
import { quoteKey } from "../../../kv/document/document-error.ts";
import { jsonOfDocument } from "../../../kv/document/document-json.ts";
import type { CommandContext } from "../command-context.ts";
import { type FollowedDocument, type FollowOptions, followDocument } from "../job/followed-document.ts";
import { RetryPause } from "../job/retry-pause.ts";
import { jobRunnerFor } from "../job/run-job.ts";

/** Runs a command with the whole document as JSON on its standard input, at the start and after each change. */
export async function watchDocument(
  context: CommandContext,
  command: readonly string[],
  wanted: Pick<FollowOptions<string>, "prefixes" | "fallbackFile" | "debounceMs">,
): Promise<void> {
  const runner = jobRunnerFor(context, command);
  const noted = new Set<string>();
  let followed: FollowedDocument<string> | undefined;
  try {
    followed = await followDocument(context, {
      ...wanted,
      waitsForValid: true,
      convert(document) {
        const keys = [...unquotedKeys(document)].filter((key) => !noted.has(key));
        for (const key of keys) noted.add(key);
        if (keys.length > 0)
          void context.note(
            `passing as strings the values whose type in YAML depends on the reader, such as no or 0644: ${keys.map(quoteKey).join(", ")}`,
          );
        return jsonOfDocument(document);
      },
      describeInvalid: (revision) => `the command is not run for revision ${revision}`,
    });
    if (followed === undefined) return;
    const versions = followed.versions((version) => version);
    const retry = new RetryPause();
    let pending: Promise<IteratorResult<Version<string>, void>> | undefined;
    let latest: Version<string> | undefined;
    for (;;) {
      pending ??= versions.next();
      const next = await context.io.orInterrupted(retry.or(pending));
      if (next !== "retry") {
        if (next?.value === undefined) return;
        pending = undefined;
        latest = next.value;
      }
      const { revision, value } = latest!;
      const env = { SUNDIAL_KIND: "state", SUNDIAL_REVISION: String(revision), SUNDIAL_POSITION: undefined };
      const { code, how, wasInterrupted } = await runner.run({ env, input: `${value}\n` });
      if (wasInterrupted) return;
      if (code === 0) retry.reset();
      else await context.note(`the command for revision ${revision} ended with ${how}; ${retry.schedule()}`);
    }
  } finally {
    await followed?.close();
    runner.close();
  }
}
