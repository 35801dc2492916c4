/**
 * The connections and calls to the other members. Start reading at `Peers` below, then `peer.ts`, which makes the
 * calls to one member.
 */
import { RpcError } from "../../../../oncrpc/errors.ts";
import type {
  AppendRequest,
  LogIndex,
  Message,
  ServerId,
  Term,
  VoteRequest,
} from "../../../../raft/index.ts";
import type { KvRoundTrip } from "../../../gen/kv.ts";
import type { Clock, Drain, Network } from "../../../platform/ports.ts";
import type { Membership } from "../../members/membership.ts";
import { KEEP_CONNECTED_MS, MEMBER_PING_MS } from "../../policy.ts";
import { Peer, type PeerEvents } from "./peer.ts";
import type { SnapshotCalls } from "./snapshot-calls.ts";

/** Maintains a `Peer` for each other member of the cluster, following membership changes. */
export class Peers {
  /** The peers by server id. The map is updated in place, so callers may keep a reference to it. */
  readonly byServer: ReadonlyMap<ServerId, Peer>;
  private readonly peers = new Map<ServerId, Peer>();
  private readonly membership: Membership;
  private readonly network: Network;
  private readonly clock: Clock;
  private readonly events: PeerEvents;
  private cancelKeepConnected: () => void = () => {};
  private nextPingMs = 0;
  private isClosed = false;

  constructor(membership: Membership, network: Network, clock: Clock, events: PeerEvents) {
    this.byServer = this.peers;
    this.membership = membership;
    this.network = network;
    this.clock = clock;
    this.events = events;
    this.follow();
  }

  /**
   * Connects to members that are new or have moved, and disconnects from servers that are no members any
   * more.
   */
  follow(): void {
    if (this.isClosed) return;
    const members = new Map(this.membership.peers.map((member) => [member.server, member]));
    for (const [server, peer] of this.peers) {
      if (members.get(server)?.address === peer.member.address) continue;
      this.peers.delete(server);
      peer.leave();
    }
    for (const [server, { address }] of members) {
      if (this.peers.has(server)) continue;
      this.peers.set(server, new Peer({ server, address }, this.membership, this.network, this.events));
    }
  }

  isReachable(server: ServerId): boolean {
    return this.peers.get(server)?.reachable ?? false;
  }

  /** See `Peer.isOneWay`. */
  isOneWay(server: ServerId): boolean {
    return this.peers.get(server)?.isOneWay ?? false;
  }

  /** See `Peer.isBlocked`. */
  isBlocked(server: ServerId, term: number): boolean {
    return this.peers.get(server)?.isBlocked(term) ?? false;
  }

  noteCallFrom(server: ServerId): void {
    this.peers.get(server)?.noteCall();
  }

  get roundTrips(): KvRoundTrip[] {
    return [...this.peers]
      .filter(([, peer]) => peer.reachable)
      .map(([server, peer]) => ({ server, microseconds: Math.round(peer.roundTripMs * 1_000) }));
  }

  /** The longest measured round trip to any of `servers`. */
  longestRoundTripMs(servers: readonly ServerId[]): number {
    return Math.max(0, ...servers.map((server) => this.peers.get(server)?.roundTripMs ?? 0));
  }

  /** Whether a large amount of entries is on its way to any of `servers`. */
  areReceivingBulk(servers: readonly ServerId[]): boolean {
    return servers.some((server) => this.peers.get(server)?.isReceivingBulk === true);
  }

  /** See `Peer.incarnationNow`. */
  incarnationNow(server: ServerId): Promise<number> {
    return this.peers.get(server)?.incarnationNow() ?? Promise.resolve(0);
  }

  /** Returns the snapshot calls to `server`, or undefined if it is not a member. */
  snapshotsOf(server: ServerId): SnapshotCalls | undefined {
    return this.peers.get(server)?.snapshots;
  }

  /** Sends a request. See `Peer.appendEntries` for the result. */
  send(request: VoteRequest | AppendRequest | Extract<Message, { kind: "timeoutNow" }>): Drain | undefined {
    const peer = this.peers.get(request.to);
    if (request.kind === "appendRequest") return peer?.appendEntries(request);
    if (request.kind === "voteRequest") peer?.requestVote(request);
    else peer?.timeoutNow(request.term);
    return undefined;
  }

  /**
   * Requests the read index from `leader`, with the term in which it is valid. Resolves with null if that server cannot
   * confirm that it leads. Rejects if it does not respond.
   */
  async readIndex(
    leader: ServerId,
    timeoutMs: number,
    ownTerm: Term,
  ): Promise<{ index: LogIndex; term: Term } | null> {
    return (await this.peers.get(leader)?.readIndex(timeoutMs, ownTerm)) ?? null;
  }

  /**
   * Hands a client's call to `leader`. Resolves with the XDR form of the result, or with null when it does
   * not lead or was never reached, and so did nothing. Rejects when there is no answer: it may have been
   * carried out.
   * @param rightsVersion  see `Command`
   * @param user  see `Command`
   */
  forward(
    leader: ServerId,
    proc: number,
    args: Uint8Array,
    timeoutMs: number,
    rightsVersion: number = 0,
    user: string = "",
  ): Promise<Uint8Array | null> {
    const peer = this.peers.get(leader);
    return (
      peer?.forwarder.forward(proc, args, timeoutMs, rightsVersion, user).catch(unlessSent) ??
      Promise.resolve(null)
    );
  }

  /**
   * Starts keeping connections open to all peers, so that a broken connection reveals when a server goes down.
   * @param isLeaderless  whether no leader is known. The member list is then polled, because the cluster may have
   *   removed this server or changed its address.
   */
  keepConnected(isLeaderless: () => boolean): void {
    const isPingDue = this.clock.nowMs() >= this.nextPingMs;
    if (isPingDue) this.nextPingMs = this.clock.nowMs() + MEMBER_PING_MS;
    for (const peer of this.peers.values()) {
      peer.keepConnected();
      if (isPingDue) peer.ping();
      if (peer.isConnected && isLeaderless()) peer.askForMembers();
    }
    this.cancelKeepConnected = this.clock.after(KEEP_CONNECTED_MS, () => this.keepConnected(isLeaderless));
  }

  close(): void {
    this.isClosed = true;
    this.cancelKeepConnected();
    for (const peer of this.peers.values()) peer.close();
  }
}

function unlessSent(error: unknown): null {
  if (error instanceof RpcError && "sent" in error && error.sent === false) return null;
  throw error;
}
