import type { RaftCommittedConfiguration, RaftHelloRes, RaftMember } from "../../gen/raft.ts";
import { type Agreement, agreeOnMembers, type Newcomer } from "./agreement.ts";

/** The constraints under which a server started with `--id=auto` looks for its cluster. */
export interface Seeking {
  /** Whether this server is one of the founders, and so may form the cluster if none exists yet. */
  readonly mayFound: boolean;
  /** The id of the cluster from which this server was removed and whose data it still has, or 0 if there is none. */
  readonly formerCluster: number;
  /** Whether the cluster needs a certificate from the operator's commands. Default: false. */
  readonly usesTls?: boolean;
}

export function memberAt({ members }: RaftCommittedConfiguration, address: string): RaftMember | undefined {
  return members.find((member) => member.address === address);
}

/**
 * Finds the cluster of a server started with `--id=auto`, from its peers' RAFT_HELLO responses. The server becomes the
 * member listed at its address, if that member has this data directory or has never had one. Otherwise it waits for the
 * operator, because it would not remember the votes cast from the other directory.
 * @param answers  the responses, by the address that was called
 */
export function findOwnMember(
  newcomer: Newcomer,
  answers: ReadonlyMap<string, RaftHelloRes>,
  { mayFound, formerCluster, usesTls }: Seeking,
): Agreement {
  const { self, dataDir, peerAddresses } = newcomer;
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
  const member = memberAt(cluster, self.address);
  const isNew = member?.incarnation === 0 && (formerCluster === 0 || member.server > self.server);
  const isOwn = member?.incarnation === self.incarnation && formerCluster === 0;
  if (isNew || isOwn) return { kind: "agreed", cluster };
  const client = `kv_client --server=${address} member`;
  const message =
    member === undefined
      ? `"${client} add ${self.address}" adds this server`
      : `the cluster knows ${self.address} as server ${member.server}, with another data directory than ${dataDir}; if that one still exists, give it with --data-dir; if it is lost, run "${client} remove ${member.server}" and then "${client} add ${self.address}"; if most servers have lost theirs, keep the remaining data directories: "kv_client --server=${address} status" names the one to recover from`;
  const certs = usesTls
    ? "; give kv_client an administrator's certificate with SUNDIAL_CERTS or --certs"
    : "";
  return { kind: "excluded", message: `${message}${certs}` };
}
