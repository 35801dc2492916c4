import type { RaftHelloRes } from "../../gen/raft.ts";
import type { Agreement, Newcomer } from "./agreement.ts";
import { hasLeft } from "./cluster.ts";
import { findExclusion } from "./exclusion.ts";
import { removedError } from "./identity.ts";

/**
 * Decides from RAFT_HELLO responses whether this server may join an existing cluster, after it was added or has changed
 * its address. The newest configuration counts. One response is enough, because each member checks with a quorum before
 * it responds.
 * @param answers  the responses, by the address that was called
 * @param clusterId  the cluster to which this server already belongs, or 0 if there is none
 * @throws KvServerError `REMOVED`
 */
export function admitToCluster(
  newcomer: Newcomer,
  answers: ReadonlyMap<string, RaftHelloRes>,
  clusterId: number = 0,
): Agreement {
  const { self, peerAddresses } = newcomer;
  const members = [...answers].filter(([, { cluster }]) => cluster.id !== 0);
  const [latest] = members.sort(([, a], [, b]) => b.cluster.index - a.cluster.index);
  if (latest === undefined) return { kind: "waiting", forAddresses: peerAddresses };
  const [address, { cluster }] = latest;
  if (cluster.id === clusterId && hasLeft(cluster, self.server)) throw removedError();
  const other = members.find(([, answer]) => answer.cluster.id !== (clusterId || cluster.id));
  const problem =
    other === undefined
      ? findExclusion(newcomer, address, cluster)
      : otherCluster(clusterId, address, other[0]);
  return problem === undefined ? { kind: "agreed", cluster } : { kind: "disagreement", message: problem };
}

function otherCluster(clusterId: number, address: string, other: string): string {
  return clusterId === 0
    ? `the servers at ${address} and ${other} belong to different clusters; list the members of only one cluster`
    : `the server at ${other} belongs to another cluster than this data directory; choose another --data-dir, or correct the server addresses`;
}
