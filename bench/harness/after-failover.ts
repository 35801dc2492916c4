import type { KvCluster } from "./kv-cluster.ts";
import { startWork, type WorkClient, type WorkFigures } from "./work.ts";
import type { Times, Workload } from "./workloads.ts";
import type { Workspace } from "./workspace.ts";

export const AFTER_FAILOVER: Workload = {
  id: "failover-steady",
  name: "after a failover: 1,000 calls a second",
  work: { kind: "steady", clients: 1, keys: 100, valueBytes: 256 },
};

/**
 * Kills the first leader of a new cluster, and measures the first calls of its successor, which has never led before.
 *
 * Nobody knows which follower will be elected, so each gets a client, and these warm up one after the other. Only the
 * new leader's client is measured.
 * @param clientOf  returns the command line of a client that calls one address
 * @throws Error if the leader changes at any other time
 */
export async function measureAfterFailover(
  workspace: Workspace,
  cluster: KvCluster,
  clientOf: (address: string) => readonly string[],
  times: Times,
): Promise<WorkFigures> {
  const first = await cluster.leader();
  const survivorPids = cluster.pids.filter((_, server) => server !== first);
  const clients = new Map<number, WorkClient>();
  for (const [server, address] of cluster.addresses.split(",").entries()) {
    if (server === first) continue;
    const work = { prefix: `${server}/`, ...AFTER_FAILOVER.work, ...times };
    clients.set(server, await startWork(workspace, clientOf(address), work, survivorPids));
    await requireLeader(cluster, first, "the warm-up");
  }
  await cluster.end(first, "SIGKILL");
  const successor = await cluster.leader();
  const figures = await clients.get(successor)!.measure();
  await requireLeader(cluster, successor, "the measurement");
  for (const client of clients.values()) await client.finish();
  return figures;
}

async function requireLeader(cluster: KvCluster, expected: number, phase: string): Promise<void> {
  const leader = await cluster.leader();
  if (leader !== expected)
    throw new Error(`the leader changed from server ${expected} to server ${leader} during ${phase}`);
}
