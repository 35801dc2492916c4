/**
 * Keeps a member that has lost its data directory from becoming a second cluster. Without `--peers`, its start looks
 * like that of a new single server, except that the other members keep calling its address.
 *
 * Tested in `test/system/e2e/second-cluster.test.ts`.
 */
import { resolve } from "node:path";
import type { OnEvent } from "../../events/events.ts";
import type { ClientPort } from "../../front/client-port.ts";
import { realClock, realRandom } from "../../front/real-ports.ts";
import { RAFT_NULL, type RaftHelloArgs } from "../../gen/raft.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { sleep } from "../../platform/sleep.ts";
import { unformedKvHandlers, unformedRaftHandlers } from "../handlers/unformed.ts";
import { introduce } from "../members/agreement.ts";
import type { Membership } from "../members/membership.ts";
import type { RaftHandlers } from "../node/peers/append-call.ts";
import { FORMER_CLUSTER_WAIT_MS } from "../policy.ts";
import type { DataDirectoryOptions } from "./data-directory.ts";

/**
 * Binds the port, and listens for the calls of a cluster that has a member at this address. Clients get KV_UNAVAILABLE
 * meanwhile. Call it before the data directory is opened, so that a refusal leaves nothing behind.
 * @param serveRaft  routes the calls of other servers to the given handlers
 * @throws KvServerError `DISAGREEMENT`
 */
export async function requireNoFormerCluster(
  port: ClientPort,
  options: DataDirectoryOptions,
  serveRaft: (handlers: RaftHandlers) => void,
): Promise<void> {
  const { id: server, advertise: address } = options;
  const self = { server, incarnation: realRandom.identifier(), address };
  let memberCall: RaftHelloArgs | undefined;
  serveRaft(
    unformedRaftHandlers((args) => {
      if (isCallToMember(args)) memberCall ??= args;
      return introduce(self, []);
    }),
  );
  // If only one side uses TLS, no RAFT_HELLO arrives. But only servers address the Raft program, even in an AUTH_TLS probe.
  let deniedServer: string | undefined;
  port.onTlsMismatch = ({ prog, peer }) => {
    if (prog === RAFT_NULL.prog) deniedServer ??= peer;
  };
  port.serve({ kv: unformedKvHandlers(server, address, false, port.monitor), rights: null });
  await port.bind();
  await sleep(realClock, FORMER_CLUSTER_WAIT_MS);
  port.onTlsMismatch = undefined;
  if (memberCall !== undefined) throw formerClusterError(memberCall, options);
  if (deniedServer !== undefined)
    throw tlsMismatchError(deniedServer, port.certificates !== undefined, options);
}

/**
 * Makes a running single server warn once if another cluster has a member at its address. The server keeps running,
 * because it may have accepted writes, and the caller may be what remains of an abandoned cluster.
 */
export function reportingOtherCluster(
  handlers: RaftHandlers,
  membership: Membership,
  onEvent: OnEvent,
): RaftHandlers {
  let hasReported = false;
  return {
    ...handlers,
    hello: (args, context) => {
      const { id, members } = membership.cluster;
      if (!hasReported && members.length === 1 && args.cluster.id !== id && isCallToMember(args)) {
        hasReported = true;
        const { server, address } = args.self;
        onEvent({ kind: "calledByOtherCluster", server, address, called: args.called });
      }
      return handlers.hello(args, context);
    },
  };
}

/**
 * Whether a member of a cluster has sent this RAFT_HELLO to another member's address. A server that is forming or
 * joining a cluster sends no cluster id. With TLS, the caller has shown a server's certificate, and `forServers` has
 * emptied its member list.
 */
function isCallToMember({ cluster, called }: RaftHelloArgs): boolean {
  if (cluster.id === 0) return false;
  return cluster.members.length === 0 || cluster.members.some(({ address }) => address === called);
}

/** Builds the error with which a new single server exits after a call for which `isCallToMember` is true. */
function formerClusterError(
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

/** Builds the error with which a new single server exits after it has denied the call of a server at `peer`. */
function tlsMismatchError(
  peer: string,
  hasTls: boolean,
  { dataDir, advertise }: Pick<DataDirectoryOptions, "dataDir" | "advertise">,
): KvServerError {
  const problem = `${resolve(dataDir)} has no cluster's data, but a server ${hasTls ? "without" : "with"} TLS calls ${advertise} as a member of its cluster (from ${peer}), so this server will not form a second one`;
  const advice = [
    `If this server is a member, start it with its --data-dir and ${hasTls ? "without --certs" : "its --certs"}`,
    "To start a new cluster at this address, first stop all servers of the old cluster",
  ];
  return new KvServerError("DISAGREEMENT", [problem, ...advice].join(". "));
}
