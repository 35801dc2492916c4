import type { KvClient } from "../../../kv/client/kv-client.ts";
import { KV_MAY_ADMINISTER, type KvChangeAccessArgs } from "../../../kv/gen/kv.ts";
import { Access } from "../../../kv/protocol/model/access.ts";
import { Allowance } from "../../../kv/protocol/model/allowance.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";

/**
 * Rejects a change that takes admin from the caller and leaves it only to groups. The servers accept such a change,
 * because they cannot know whether a group has members.
 */
export async function requireSuccessor(kv: KvClient, change: KvChangeAccessArgs): Promise<void> {
  if (![...change.granted, ...change.revoked].some(({ may }) => (may & KV_MAY_ADMINISTER) !== 0)) return;
  const caller = await kv.access.whoami();
  if (!new Allowance(caller.rights).mayAdminister) return;
  const names = new Set(caller.names);
  const after = new Access((await kv.access.list()).rights).after(change);
  // The servers themselves reject a change that leaves no administrator at all.
  if (after === undefined || after.locksOutLastAdministrator(names) || after.mayAdminister(names)) return;
  const others = after.all.filter(({ who }) => who.startsWith("user:") && !names.has(who));
  if (others.some(({ who }) => after.mayAdminister(new Set([who])))) return;
  throw new CommandFailure(
    ExitCode.USAGE,
    "this change would take admin from you and leave it only to groups, which may have no members; first grant admin to another user, or add --force",
  );
}
