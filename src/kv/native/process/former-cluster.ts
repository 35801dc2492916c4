/**
 * Keeps a member that has lost its data directory from becoming a second cluster. Without `--peers`, its start looks
 * like that of a new single server, except that the other members keep calling its address.
 *
 * Tested in `test/system/e2e/second-cluster.test.ts`.
 */
import { resolve } from "node:path";
import type { RaftHelloArgs } from "../../gen/raft.ts";
import { KvServerError } from "../../platform/server-error.ts";
import type { DataDirectoryOptions } from "./data-directory.ts";

/**
 * Whether a member of a cluster has sent this RAFT_HELLO to another member's address. A server that is forming or
 * joining a cluster sends no cluster id. With TLS, the caller has shown a server's certificate, and `forServers` has
 * emptied its member list.
 */
export function isCallToMember({ cluster, called }: RaftHelloArgs): boolean {
  if (cluster.id === 0) return false;
  return cluster.members.length === 0 || cluster.members.some(({ address }) => address === called);
}

/** Builds the error with which a new single server exits after a call for which `isCallToMember` is true. */
export function formerClusterError(
  { self: caller, called }: RaftHelloArgs,
  { dataDir, restore }: Pick<DataDirectoryOptions, "dataDir" | "restore">,
): KvServerError {
  const problem = `${resolve(dataDir)} has no cluster's data, but server ${caller.server} at ${caller.address} calls ${called} as a member of its cluster, so this server will not form a second one`;
  const advice = [
    "If the member's data is elsewhere, start it with that --data-dir",
    "If it was just added, start it with the --join that member add printed",
    `If its data is lost, replace it: "kv_client --server=${caller.address} member remove ID" and then "member add ${called}", which prints the command to start it`,
    `To ${restore === undefined ? "start a new cluster" : "restore"} at this address, first stop all servers of the old cluster`,
  ];
  return new KvServerError("DISAGREEMENT", [problem, ...advice].join(". "));
}
