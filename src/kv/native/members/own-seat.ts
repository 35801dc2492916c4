import type { RaftCluster, RaftHelloRes, RaftSeat } from "../../gen/raft.ts";
import { type Agreement, agreeOnMembers, type Newcomer } from "./agreement.ts";

/** What a server without an id of its own (`--id=auto`) may do. */
export interface Seeking {
  /** It is one of the servers that form the cluster, if there is none yet. */
  readonly mayFound: boolean;
  /** The cluster from which it was removed, and whose data it still has; 0: none. */
  readonly formerCluster: number;
}

export function seatAt({ members }: RaftCluster, address: string): RaftSeat | undefined {
  return members.find((member) => member.address === address);
}

/**
 * Decides where a server belongs that is known by its address alone, from what the others say (RAFT_HELLO). It takes
 * a seat that is its directory's, or that no directory has had. Otherwise it waits for the operator: under the id of
 * another directory it would have forgotten that one's votes.
 *
 * @param answers  by the address that was asked
 */
export function findOwnSeat(
  newcomer: Newcomer,
  answers: ReadonlyMap<string, RaftHelloRes>,
  { mayFound, formerCluster }: Seeking,
): Agreement {
  const { self, peerAddresses } = newcomer;
  const formed = [...answers].filter(([, { cluster }]) => cluster.id !== 0);
  const [latest] = formed.sort(([, a], [, b]) => b.cluster.index - a.cluster.index);
  if (latest === undefined && mayFound) return agreeOnMembers(newcomer, answers);
  if (latest === undefined) {
    const role =
      formerCluster === 0 ? `--peers does not list ${self.address}` : "it was removed from its cluster";
    return {
      kind: "excluded",
      message: `none of ${peerAddresses.join(", ")} responds as a member of a cluster that has a quorum, and this server will not form a cluster because ${role}`,
    };
  }
  const [address, { cluster }] = latest;
  const [other] = formed.find(([, answer]) => answer.cluster.id !== (formerCluster || cluster.id)) ?? [];
  if (other !== undefined) {
    const than =
      formerCluster === 0 ? `the server at ${address}` : "this data directory, which can be deleted";
    return { kind: "excluded", message: `the server at ${other} belongs to another cluster than ${than}` };
  }
  const seat = seatAt(cluster, self.address);
  const isNew = seat?.incarnation === 0 && (formerCluster === 0 || seat.server > self.server);
  const isOwn = seat?.incarnation === self.incarnation && formerCluster === 0;
  if (isNew || isOwn) return { kind: "agreed", cluster };
  const client = `kv_client --server=${address} member`;
  const message =
    seat === undefined
      ? `"${client} add ${self.address}" adds this server`
      : `the cluster knows ${self.address} as server ${seat.server}, with another data directory; if that one is lost, run "${client} remove ${seat.server}" and then "member add ${self.address}"; if most servers have lost theirs, keep the remaining data directories: "kv_client --server=${address} status" names the one to recover from`;
  return { kind: "excluded", message };
}
