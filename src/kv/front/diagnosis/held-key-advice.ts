import type { UpReport } from "../../client/admin/server-report.ts";
import { KV_ALARM_BLOCKED } from "../../gen/kv.ts";
import {
  heldKeysAdvice,
  heldKeysCause,
  MORE_KEY_MEMORY,
  memberNames,
  wouldMakeRoom,
} from "../../protocol/held-keys.ts";
import type { ResourceName } from "../../protocol/resources.ts";
import { clusterOf } from "./cluster-view.ts";

/**
 * Names the members that keep a server's key memory full, with advice. Returns undefined if the server reports no such
 * cause.
 * @param up  the reports of all servers that have responded
 */
export function adviceOnHeldKeys(report: UpReport, up: readonly UpReport[]): string | undefined {
  const { status, resources } = report;
  const useOf = (wanted: ResourceName) => resources?.find(({ name }) => name === wanted);
  const memory = useOf("key_memory");
  const held = useOf("held_key_memory");
  if (held === undefined || memory === undefined || memory.limit === null) return undefined;
  const unreachable = status.members.filter(({ reachable }) => !reachable);
  if (unreachable.length === 0 || !wouldMakeRoom(held.used, memory.used, memory.limit)) return undefined;
  // Only administrators receive the holder. Without it, any of the unreachable members can be the cause.
  const cause = heldKeysCause(held.holder?.name ?? memberNames(unreachable, "or"));
  if (status.alarms & KV_ALARM_BLOCKED) return `${cause}; ${MORE_KEY_MEMORY}`;
  // A server that is cut off cannot reach healthy members either, and those must not be removed.
  const isRunning = (server: number): boolean =>
    up.some((other) => other.header.server === server && clusterOf(other) === clusterOf(report));
  const mayRemove = status.leader !== 0 && !unreachable.some(({ server }) => isRunning(server));
  return `${cause}; ${heldKeysAdvice(unreachable, mayRemove)}`;
}
