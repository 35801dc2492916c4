import { kindOf } from "../../../base/options.ts";
import { formatAddress, type HostPort, parseAddress } from "../../../oncrpc/address.ts";
import type { CallOptions } from "../../../oncrpc/procedure.ts";
import { KV_STATUS, type KvHeader } from "../../gen/kv.ts";
import { FIRST_CALL_ROUND_TRIPS } from "../../platform/liveness/policy.ts";
import type { Silence } from "../../platform/liveness/watched-link.ts";
import { isForwarded } from "../../protocol/procedures.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { ClientWorld, ServerLink } from "../client-world.ts";
import { CLUSTER_ID_TIMEOUT_MS, SERVER_STALLED_MS } from "../policy.ts";
import { LinkRenewal } from "./link-renewal.ts";

const DRAIN_CHECK_MS = 250;

/** One server of the cluster, and the connection to it. */
export class Endpoint {
  /** `host:port` */
  readonly address: string;
  /** When the most recently completed call was sent and answered. Renewals and long polls do not count. */
  readonly lastCompleted: { sentMs: number; answeredMs: number } = {
    sentMs: Number.NEGATIVE_INFINITY,
    answeredMs: Number.NEGATIVE_INFINITY,
  };
  /** When the server last answered the poll of a watch without a deadline, on any connection of the client. */
  readonly lastPoll: { answeredMs: number };
  /** The id of the server on the current connection, once it is known. A gateway's id is 0. */
  serverId: number | undefined;
  /** Called when the current connection is silent and has been pinged. */
  onSilence: (silence: Silence) => void = () => {};
  /** The cluster id in the responses on the latest connection, even if it has closed, or 0 before its first response. */
  verifiedCluster = 0;
  /** The send time of the first call that was cancelled since the server last completed a call. */
  private stalledSinceMs = Number.NEGATIVE_INFINITY;
  private clusterIdRequest: Promise<number> | undefined;
  private readonly server: HostPort;
  private readonly world: ClientWorld;
  private client: ServerLink | undefined;
  /** The latest link on which a call was denied. */
  private deniedLink: ServerLink | undefined;
  /** Links that new calls avoid. Each link is closed when its calls have finished. */
  private readonly draining = new Set<ServerLink>();
  private readonly renewal: LinkRenewal;
  private isClosed = false;

  constructor(
    server: HostPort,
    world: ClientWorld,
    lastPoll: Endpoint["lastPoll"] = { answeredMs: Number.NEGATIVE_INFINITY },
  ) {
    this.lastPoll = lastPoll;
    this.address = formatAddress(server.host, server.port);
    this.server = server;
    this.world = world;
    this.renewal = new LinkRenewal(world, {
      current: () => this.client,
      open: () => this.openLink(),
      switchTo: (link, header) => this.switchTo(link, header),
    });
  }

  /** Returns an endpoint for the same server, with its own connection. */
  separateConnections(): Endpoint {
    return new Endpoint(this.server, this.world, this.lastPoll);
  }

  /**
   * The link to the server, which connects with its first call. Calls in flight fail with `CONNECTION_LOST` when
   * the server hangs or the connection is dead.
   */
  get rpc(): ServerLink {
    this.client ??= this.openLink();
    return this.client;
  }

  /** The measured round-trip time, or 0 without a link. Unlike `rpc`, this does not create a link. */
  get roundTripMs(): number {
    return this.client?.roundTripMs ?? 0;
  }

  /** Records that a call sent at `sentMs` was cancelled. Returns true if new calls should try another server. */
  isStalledAfterCancel(sentMs: number): boolean {
    const { answeredMs } = this.lastCompleted;
    if (answeredMs >= this.stalledSinceMs) this.stalledSinceMs = sentMs;
    const stalledMs = this.world.nowMs() - Math.max(this.stalledSinceMs, answeredMs);
    if (stalledMs < SERVER_STALLED_MS + FIRST_CALL_ROUND_TRIPS * this.rpc.roundTripMs) return false;
    this.stalledSinceMs = Number.NEGATIVE_INFINITY;
    return true;
  }

  /** The server's cluster id, or 0 unless a response on the current connection has shown it. */
  get cluster(): number {
    return this.client?.connected === true ? this.verifiedCluster : 0;
  }

  /** Records the cluster id of a response on `link`, unless that link has been replaced. */
  recordCluster(cluster: number, link: ServerLink): void {
    if (link === this.client) this.verifiedCluster = cluster;
  }

  /** Records the server id in a response on `link`. A forwarded call returns the leader's id, so KV_STATUS corrects it. */
  recordServerId(serverId: number, proc: number, link: ServerLink): void {
    if (link !== this.client) return;
    this.serverId = serverId;
    if (serverId !== 0 && isForwarded(proc))
      this.requestClusterId({ timeoutMs: CLUSTER_ID_TIMEOUT_MS }).catch(() => {});
  }

  /** Requests the server's cluster id, which is 0 if no cluster has formed yet. Rejects with RpcError. */
  requestClusterId(options: CallOptions): Promise<number> {
    this.clusterIdRequest ??= this.fetchClusterId(options).finally(() => {
      this.clusterIdRequest = undefined;
    });
    return this.clusterIdRequest;
  }

  /** The DNS lookup that connecting is waiting for, if any. */
  get pendingLookup(): Promise<unknown> | undefined {
    return this.world.names?.pendingLookup(this.server.host);
  }

  get hasSeveralServers(): boolean {
    return this.world.names?.hasSeveralServers(this.server.host) === true;
  }

  /** Looks up the host name now, so that a later failover to it does not depend on the name servers. */
  resolveAhead(): void {
    this.world.names?.resolveAhead(this.server.host);
  }

  /** Moves new calls from `link` to another server of the same host name, if any. */
  leaveAddress(link: ServerLink): void {
    if (this.isClosed || link !== this.client || link.peer === undefined || !this.hasSeveralServers) return;
    if (link.hasSlowConnection === true) return;
    this.world.names?.avoidAddress(link.peer);
    this.retire(link);
  }

  noteDenial(link: ServerLink): void {
    this.deniedLink = link;
  }

  /**
   * Moves new calls to a new connection if a call was denied, because only a handshake shows a renewed certificate. A
   * connection that is known to have the current certificate stays.
   */
  replaceDeniedLink(): void {
    const { client } = this;
    if (this.isClosed || client === undefined || client !== this.deniedLink) return;
    if (client.hasOldCertificate?.() !== false) this.retire(client);
  }

  private switchTo(link: ServerLink, { cluster, server }: KvHeader): void {
    if (this.client !== undefined) this.retire(this.client);
    this.client = link;
    this.verifiedCluster = cluster;
    this.serverId = server;
  }

  private retire(link: ServerLink): void {
    this.client = undefined;
    this.clusterIdRequest = undefined;
    this.draining.add(link);
    const stop = this.world.every(DRAIN_CHECK_MS, () => {
      if (link.callsInFlight > 0) return;
      stop();
      link.close();
      this.draining.delete(link);
    });
  }

  close(): void {
    this.isClosed = true;
    this.renewal.stop();
    for (const link of this.draining) link.close();
    this.client?.close();
  }

  private openLink(): ServerLink {
    const onConnect = (): void => {
      if (link !== this.client) return;
      this.verifiedCluster = 0;
      this.serverId = undefined;
      if (link.hasOldCertificate !== undefined) this.renewal.start();
    };
    const link = this.world.link(this.server, onConnect, (silence) => {
      if (link === this.client) this.onSilence(silence);
    });
    // Return a closed link if the endpoint is closed. A call can still refer to a server that
    // member discovery has dropped.
    if (this.isClosed) link.close();
    return link;
  }

  private async fetchClusterId(options: CallOptions): Promise<number> {
    const { rpc } = this;
    const { header } = await rpc.call(KV_STATUS, undefined, options);
    this.recordServerId(header.server, KV_STATUS.proc, rpc);
    return header.cluster;
  }
}

/**
 * Creates an endpoint for each address in the `servers` option.
 * @throws TypeError, RangeError or RpcAddressError if the list or an address is invalid
 */
export function endpointsOf(servers: readonly string[], world: ClientWorld): Endpoint[] {
  if (!Array.isArray(servers))
    throw new TypeError(`servers must be an array, such as ["localhost:9001"]; got ${kindOf(servers)}`);
  if (servers.length === 0) throw new ArgumentError("servers must contain at least one address");
  return servers.map((text: unknown) => {
    if (typeof text === "string") return new Endpoint(parseAddress(text), world);
    throw new TypeError(`servers must contain strings, such as "localhost:9001"; got ${kindOf(text)}`);
  });
}
