import type { RaftHelloRes } from "../../gen/raft.ts";
import type { Agreement, Newcomer } from "./agreement.ts";
import { hasLeft } from "./cluster.ts";
import { findExclusion } from "./exclusion.ts";
import { removedError } from "./identity.ts";

/**
 * Decides whether a server takes part in a cluster that exists, from what its members say (RAFT_HELLO): it
 * was added there, or has moved to another address. The latest answer counts, and one is enough, since each
 * member asks a majority before it answers.
 *
 * @param answers  by the address that was asked
 * @param clusterId  the cluster that it was a member of before, and that it has to be; 0: it was in none
 * @throws KvServerError `REMOVED`
 */
export function admitToCluster(
  { self, peerAddresses }: Newcomer,
  answers: ReadonlyMap<string, RaftHelloRes>,
  clusterId: number = 0,
): Agreement {
  const members = [...answers].filter(([, { cluster }]) => cluster.id !== 0);
  const [latest] = members.sort(([, a], [, b]) => b.cluster.index - a.cluster.index);
  if (latest === undefined) return { kind: "waiting", forAddresses: peerAddresses };
  const [address, { cluster }] = latest;
  if (cluster.id === clusterId && hasLeft(cluster, self.server)) throw removedError();
  const other = members.find(([, answer]) => answer.cluster.id !== (clusterId || cluster.id));
  const problem =
    other === undefined ? findExclusion(self, address, cluster) : otherCluster(clusterId, address, other[0]);
  return problem === undefined ? { kind: "agreed", cluster } : { kind: "disagreement", message: problem };
}

function otherCluster(clusterId: number, address: string, other: string): string {
  return clusterId === 0
    ? `the servers at ${address} and ${other} belong to different clusters; list the members of only one cluster`
    : `the server at ${other} belongs to another cluster than this data directory; choose another --data-dir, or correct the server addresses`;
}
