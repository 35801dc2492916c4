import { KV_METRICS, type KvMembersOk } from "../../../kv/gen/kv.ts";
import { distantTimeout } from "../../../kv/platform/liveness/distant-timeout.ts";
import { RpcError } from "../../../oncrpc/errors.ts";
import type { CommandContext } from "../command-context.ts";

/** Progress is only a note, so a member that the leader can reach and this client cannot gets little time. */
const PATIENCE_MS = 500;

/** The percentage that each member has received of its snapshot, by server id. */
export type SnapshotProgress = ReadonlyMap<number, number>;

/** Asks the members that may be behind. Those that receive no snapshot, or do not answer, are left out. */
export async function snapshotProgress(
  context: CommandContext,
  { members, leader, lastIndex }: KvMembersOk,
): Promise<SnapshotProgress> {
  const progress = new Map<number, number>();
  const timeoutMs = Math.min(PATIENCE_MS, context.options.timeout);
  // Only the leader knows match indexes. In the answer of any other server they are 0.
  const behind = members.filter(
    ({ server, reachable, matchIndex }) =>
      reachable && server !== leader && (matchIndex === 0 || matchIndex < lastIndex),
  );
  await Promise.all(
    // The members of etcd have URLs, and do not speak ONC RPC.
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
