import type { PortOptions } from "../../front/client-port.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { hasLeft } from "../members/cluster.ts";
import type { Approach, PeerList } from "../members/cluster-search.ts";
import type { DirectoryIdentity } from "../members/identity.ts";
import type { DataDirectoryOptions } from "./data-directory.ts";

export interface ApproachOptions
  extends Pick<DataDirectoryOptions, "id" | "isIdAutomatic" | "advertise" | "dataDir">,
    Pick<PortOptions, "certs"> {
  /** The other servers with which this server forms a cluster at its first start. */
  readonly peers: PeerList;
  /** The addresses of members of an existing cluster, to join it instead of forming a new cluster. Default: none. */
  readonly join?: readonly string[];
}

/**
 * Decides whether this server forms, joins or searches for a cluster. Returns null if it can simply resume with the
 * membership in its data directory.
 */
export function approachOf(options: ApproachOptions, identity: DirectoryIdentity): Approach | null {
  const { peers, join = [], advertise, dataDir, id, isIdAutomatic } = options;
  const { cluster, address, server } = identity;
  if (isIdAutomatic && (cluster === null || hasLeft(cluster, server))) {
    const asked = join.length > 0 ? { addresses: join, ids: new Map() } : peers;
    return {
      kind: "seek",
      peers: asked,
      mayFound: id !== 0 && cluster === null,
      formerCluster: cluster?.id ?? 0,
      usesTls: options.certs !== undefined,
    };
  }
  if (join.length > 0 && cluster === null && identity.beganWith !== undefined)
    throw new KvServerError(
      "DISAGREEMENT",
      `${dataDir} was restored from a snapshot file, so it cannot join this cluster; give this server another --data-dir`,
    );
  if (cluster === null)
    return join.length > 0 ? { kind: "join", members: join, clusterId: 0 } : { kind: "form", peers };
  const others = cluster.members
    .map((member) => member.address)
    .filter((other) => other !== address && other !== advertise);
  if (address === advertise) {
    if (join.length === 0 || join.some((member) => others.includes(member))) return null;
    // --join names no known member. Either all members were replaced while this server was away, or the flag is left
    // over from its first start. Try those addresses, and fall back to the stored members.
    return { kind: "join", members: join, clusterId: cluster.id, fallback: cluster };
  }
  const members = [...new Set([...join, ...others])];
  if (members.length > 0) return { kind: "join", members, clusterId: cluster.id };
  throw new KvServerError(
    "DISAGREEMENT",
    `${dataDir}: the cluster knows this server as ${address}, not ${advertise}; start it with that --host and --port, or with --advertise=${address} if that address reaches it. To move it, start it at the old address and run kv_client member update`,
  );
}

/**
 * Rejects `--peers` for a server that was first started without it, and so has a single-server cluster. A server
 * that was restored from a survivor's directory starts alone on purpose: the other servers are added afterwards.
 */
export function requireNotAlone(
  options: ApproachOptions,
  { cluster, heirOf, address }: DirectoryIdentity,
): void {
  const given = options.peers.addresses;
  if (cluster === null || heirOf !== undefined) return;
  if (cluster.members.length > 1 || cluster.index > 0 || given.length === 0) return;
  const { dataDir, advertise } = options;
  const keep =
    address === advertise
      ? "start it without --peers"
      : `start it with its previous flags, run "kv_client --server=${address} member update ${cluster.members[0]!.server} ${advertise}", restart it with the new flags,`;
  throw new KvServerError(
    "DISAGREEMENT",
    `${dataDir} belongs to a cluster of this server alone, since it was first started without --peers; to keep its data, ${keep} and add ${given.join(" and ")} with kv_client member add; to form a new, empty cluster with them, empty ${dataDir} or give the server another --data-dir`,
  );
}
