import { KV_METRICS, type KvMembersOk } from "../../../kv/gen/kv.ts";
import { distantTimeout } from "../../../kv/platform/liveness/timeouts.ts";
import { RpcError } from "../../../oncrpc/errors.ts";
import type { CommandContext } from "../command-context.ts";

/**
 * The timeout for reading a member's snapshot progress. It is short, because the progress is optional, and this client
 * may be unable to reach a member that the leader can reach.
 */
const PROGRESS_TIMEOUT_MS = 500;

/** The percentage that each member has received of its snapshot, by server id. */
export type SnapshotProgress = ReadonlyMap<number, number>;

/** Reads the snapshot progress of lagging members. Omits members that are not receiving one, or do not respond. */
export async function snapshotProgress(
  context: CommandContext,
  { members, leader, lastIndex }: KvMembersOk,
): Promise<SnapshotProgress> {
  const progress = new Map<number, number>();
  const timeoutMs = Math.min(PROGRESS_TIMEOUT_MS, context.options.timeout);
  // Treat a match index of 0 as possibly lagging, because servers other than the leader report 0 for every member.
  const behind = members.filter(
    ({ server, reachable, matchIndex }) =>
      reachable && server !== leader && (matchIndex === 0 || matchIndex < lastIndex),
  );
  await Promise.all(
    // Skip etcd members, whose addresses are URLs, because they do not speak ONC RPC.
    behind
      .filter(({ address }) => !address.includes("://"))
      .map(async ({ server, address }) => {
        try {
          const link = context.link(address);
          const { header, metrics } = await link.call(KV_METRICS, undefined, distantTimeout(link, timeoutMs));
          const ratio = metrics.find(({ name }) => name === "sundial_snapshot_received_ratio");
          if (ratio !== undefined && header.server === server)
            progress.set(server, Math.round(100 * ratio.value));
        } catch (error) {
          if (!(error instanceof RpcError)) throw error;
        }
      }),
  );
  return progress;
}
