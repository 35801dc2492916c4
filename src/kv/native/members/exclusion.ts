import type { RaftCommittedConfiguration, RaftServer } from "../../gen/raft.ts";
import { hasLeft, memberOf } from "./cluster.ts";

/**
 * Returns a message that explains why this server is not a member of `cluster` and what to do about it, or undefined if
 * it is a member.
 */
export function findExclusion(
  { self, dataDir }: { readonly self: RaftServer; readonly dataDir: string },
  address: string,
  cluster: RaftCommittedConfiguration,
): string | undefined {
  const { server } = self;
  const member = memberOf(cluster, server);
  const client = `kv_client --server=${address}`;
  if (member === undefined) {
    const atAddress = cluster.members.find((one) => one.address === self.address);
    if (atAddress !== undefined)
      return `the cluster knows the server at ${self.address} as server ${atAddress.server}, not ${server}; start it with --id=${atAddress.server}`;
    const problem = hasLeft(cluster, server)
      ? `server ${server} was removed from the cluster, and ids are never reused`
      : `server ${server} is not a member of the cluster yet`;
    return `${problem}; "${client} member add ${self.address}" adds this server and prints the command to start it`;
  }
  if (member.incarnation !== 0 && member.incarnation !== self.incarnation)
    return `the cluster knows server ${server} with another data directory than ${dataDir}. If that directory still exists, give it with --data-dir. If it is lost, this server needs a new id: run "${client} member remove ${server}" and then "member add ${self.address}", which prints the command to start it`;
  if (member.address !== self.address)
    return `the cluster knows server ${server} as ${member.address}, not ${self.address}; start it with that --host and --port, or with --advertise=${member.address}. If it has moved, first run "${client} member update ${server} ${self.address}"`;
  return undefined;
}
