/** The check of a prefix for the commands that act on all its keys without a plan. */
import { Findings } from "../../../kv/bulk/base/findings.ts";
import { SiblingCheck } from "../../../kv/bulk/checks/separators.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { findingText } from "./findings-text.ts";

/**
 * @param withLocks  whether the command affects lock keys too
 * @throws CommandFailure USAGE if the prefix has a level of its own and also reaches other keys, as `cfg` reaches `cfg-dev/a`
 */
export async function requireNoSibling(kv: KvClient, prefix: Uint8Array, withLocks = false): Promise<void> {
  const siblings = new SiblingCheck(Buffer.from(prefix));
  await siblings.addStored(kv, true, withLocks);
  const findings = new Findings();
  siblings.report(findings);
  const [finding] = findings.all;
  if (finding !== undefined)
    throw new CommandFailure(ExitCode.USAGE, `nothing changed: ${findingText(finding, false)}`);
}
