import { logFor } from "../../base/debug-log.ts";
import { RpcAcceptedError, RpcError, RpcTimeoutError } from "../../oncrpc/errors.ts";
import { AcceptStat } from "../../oncrpc/gen/rpc.ts";
import type { CallOptions } from "../../oncrpc/procedure.ts";
import type { AppendRequest, Message, VoteRequest } from "../../raft/index.ts";
import {
  type RaftAppendRes,
  type RaftForwardRes,
  type RaftHashesOk,
  type RaftHashesRes,
  type RaftHeader,
  type RaftHelloRes,
  type RaftMember,
  type RaftRefusal,
  type RaftSnapshotHistoryOk,
  type RaftSnapshotOpenOk,
  type RaftSnapshotReadOk,
  RaftStatus,
  type RaftStoreHashOk,
  RaftV1Client,
  type RaftVersionOk,
} from "../gen/raft.ts";
import type { Membership } from "../members/membership.ts";
import type { Link, Network } from "../ports.ts";
import { NOTHING_MISSING } from "../store/format/record-chain.ts";
import type { RecordSpan } from "../store/record-check.ts";
import { APPEND } from "./append-call.ts";
import { fromAppendOk, fromVoteOk, toAppendArgs } from "./raft-wire.ts";

const debug = logFor("kv:peer");

/** A call between servers that has no answer after this time is lost. */
const OPTIONS: CallOptions = { timeoutMs: 5_000 };
/** The time-out of questions for whose answer somebody waits. */
const WHO_TIMEOUT_MS = 1_000;
/** A piece of a snapshot, a megabyte, may take longer on a slow line. */
const SNAPSHOT_OPTIONS: CallOptions = { timeoutMs: 20_000 };

/** It has no RAFT_VERSION. */
const FIRST_RELEASE: RaftVersionOk = { software: "sundial 0.1.0", level: 1 };

/** Instead of the number of a connection. */
const NEVER = -1;

export interface PeerEvents {
  /** The answer to a request that was sent. */
  onResponse(message: Message): void;
  /** A request has got no answer, and never will. */
  onLost(server: number): void;
  /** The server has taken entries, or has no room for them. */
  onRoom(server: number, hasRoom: boolean): void;
  /** The connection broke and cannot be made again: the server is probably down. */
  onGone(server: number): void;
  /** The server answers, but refuses to be part of a cluster with this one. */
  onRefused(server: number, message: string): void;
}

/**
 * Another server of the cluster, and the calls that are made to it.
 *
 * On each new connection it is asked first who it is (RAFT_HELLO): what another server answers, or the same
 * one with another data directory, must not be taken for the member's word (checklist 22, 23).
 */
export class Peer {
  readonly member: Pick<RaftMember, "server" | "address">;
  private readonly membership: Membership;
  private readonly events: PeerEvents;
  private readonly link: Link;
  private readonly client: RaftV1Client;
  /**
   * For calls of clients that are handed over. There can be more of them than a server takes on one
   * connection at a time, and they may wait for an election whose calls must not wait for them.
   */
  private readonly forwardLink: Link;
  private readonly forwardClient: RaftV1Client;
  /** How many of them have no answer yet. */
  private forwarded = 0;
  /** A separate link for snapshots, so that their pieces delay nothing else. */
  private readonly snapshotLink: Link;
  private readonly snapshotClient: RaftV1Client;
  /** Counts the connections that have ended. */
  private connection = 0;
  /** On which connection the member was met last. */
  private metOn = NEVER;
  /** Which data directory spoke for it there. */
  private metIncarnation = 0;
  private meeting: Promise<void> | null = null;
  private saidVersion: RaftVersionOk | undefined;
  /** On which connection it said so. */
  private saidOn = NEVER;
  private lastRefusal = "";
  private closed = false;
  private readonly forwardAnswered = (res: RaftForwardRes): Uint8Array | null => {
    this.endForward();
    return res.status === RaftStatus.RAFT_OK && res.ok.leads ? res.ok.result : null;
  };
  private readonly forwardFailed = (error: unknown): never => {
    this.endForward();
    throw error;
  };

  constructor(member: Peer["member"], membership: Membership, network: Network, events: PeerEvents) {
    this.member = member;
    this.membership = membership;
    this.events = events;
    this.link = network.link(member.address, {
      onConnect: () => {},
      onDisconnect: () => void this.findOut(),
    });
    this.client = new RaftV1Client(this.link);
    this.forwardLink = network.link(member.address, { onConnect: () => {}, onDisconnect: () => {} });
    this.forwardClient = new RaftV1Client(this.forwardLink);
    this.snapshotLink = network.link(member.address, { onConnect: () => {}, onDisconnect: () => {} });
    this.snapshotClient = new RaftV1Client(this.snapshotLink);
  }

  get isConnected(): boolean {
    return this.link.connected;
  }

  /** The member answers, and not something else that listens at its address. */
  get reachable(): boolean {
    return this.isMet;
  }

  /** What the member runs and understands, as it said when it was met last; undefined: it has not yet. */
  get version(): RaftVersionOk | undefined {
    return this.saidVersion;
  }

  /** Makes the connection if there is none, so that its end will tell when the server goes down. */
  keepConnected(): void {
    const problem = (error: unknown): void => debug("%s: %s", this.member.address, error);
    if (!this.isMet) this.meet().catch(problem);
    // The other server may not have met this one when it was asked.
    else if (this.saidOn !== this.connection) this.askForVersion().catch(problem);
  }

  /** Asks for the latest configuration that it has heard of. */
  askForMembers(): void {
    this.hello().catch((error: unknown) => debug("%s: %s", this.member.address, error));
  }

  /** The incarnation of whichever server answers at the member's address now; 0: none does. */
  async incarnationNow(): Promise<number> {
    try {
      const { self } = await this.hello(WHO_TIMEOUT_MS);
      return self.server === this.member.server ? self.incarnation : 0;
    } catch {
      return 0;
    }
  }

  requestVote(request: VoteRequest): void {
    const { server } = this.member;
    this.whenMet(() =>
      this.client.vote({ header: this.membership.headerFor(server), ...request }, OPTIONS),
    ).then(
      (res) => {
        if (res.status === RaftStatus.RAFT_OK) this.events.onResponse(fromVoteOk(request, res.ok));
        else this.refused(res.status, res.refusal);
      },
      () => this.events.onLost(server),
    );
  }

  appendEntries(request: AppendRequest): void {
    const { server } = this.member;
    this.whenMet(() =>
      this.link.call(APPEND, toAppendArgs(this.membership.headerFor(server), request), OPTIONS),
    ).then(
      (res) => this.appendAnswered(request, res),
      () => this.events.onLost(server),
    );
  }

  timeoutNow(term: number): void {
    const { server } = this.member;
    this.whenMet(() =>
      this.client.timeoutNow({ header: this.membership.headerFor(server), term }, OPTIONS),
    ).then(
      ({ status }) => {
        if (status !== RaftStatus.RAFT_OK) this.events.onLost(server);
      },
      () => this.events.onLost(server),
    );
  }

  /** The leader's read index; null when it cannot confirm that it leads. */
  async readIndex(timeoutMs: number): Promise<{ index: number; term: number } | null> {
    const header = this.membership.headerFor(this.member.server);
    const res = await this.whenMet(() => this.client.readIndex({ header }, { timeoutMs }));
    return res.status === RaftStatus.RAFT_OK && res.ok.confirmed
      ? { index: res.ok.index, term: res.ok.term }
      : null;
  }

  /** Hands a client's call over; null when the peer does not lead, and so did nothing. */
  forward(
    proc: number,
    args: Uint8Array,
    timeoutMs: number,
    rightsVersion: number = 0,
  ): Promise<Uint8Array | null> {
    const header = this.membership.headerFor(this.member.server);
    const call =
      rightsVersion === 0
        ? this.forwardClient.forward({ header, proc, args }, { timeoutMs })
        : this.forwardClient.forwardChecked({ header, proc, args, rightsVersion }, { timeoutMs });
    this.forwarded += 1;
    return call.then(this.forwardAnswered, this.forwardFailed);
  }

  /** Asks for its last checkpoint; null when it has none to give. Rejects when there is no answer. */
  async openSnapshot(): Promise<RaftSnapshotOpenOk | null> {
    const header = this.membership.headerFor(this.member.server);
    const res = await this.whenMet(() => this.snapshotClient.snapshotOpen({ header }, SNAPSHOT_OPTIONS));
    return res.status === RaftStatus.RAFT_OK ? res.ok : null;
  }

  /** What is missing in an open snapshot; null when that is gone. Rejects when there is no answer. */
  async snapshotHistory(id: number): Promise<RaftSnapshotHistoryOk | null> {
    const header = this.membership.headerFor(this.member.server);
    try {
      const res = await this.whenMet(() =>
        this.snapshotClient.snapshotHistory({ header, id }, SNAPSHOT_OPTIONS),
      );
      return res.status === RaftStatus.RAFT_OK ? res.ok : null;
    } catch (error) {
      // Release 0.1.0, which has all records.
      if (isWithoutProcedure(error)) return NOTHING_MISSING;
      throw error;
    }
  }

  /** The next piece of an open snapshot; null when that is gone. Rejects when there is no answer. */
  async readSnapshot(
    id: number,
    fromRevision: number,
    fromSession: number,
  ): Promise<RaftSnapshotReadOk | null> {
    const header = this.membership.headerFor(this.member.server);
    const args = { header, id, fromRevision, fromSession };
    const res = await this.whenMet(() => this.snapshotClient.snapshotRead(args, SNAPSHOT_OPTIONS));
    return res.status === RaftStatus.RAFT_OK ? res.ok : null;
  }

  /** The hash that its store had at `revision`, or has now where that is 0; null when it does not answer. */
  async storeHash(revision: number): Promise<RaftStoreHashOk | null> {
    const header = this.membership.headerFor(this.member.server);
    try {
      const res = await this.whenMet(() =>
        this.client.storeHash({ header, revision }, { timeoutMs: WHO_TIMEOUT_MS }),
      );
      return res.status === RaftStatus.RAFT_OK ? res.ok : null;
    } catch (error) {
      // Followers ask each other nothing else. A call that waits longer makes the link give up a silent connection.
      if (error instanceof RpcTimeoutError) this.askForMembers();
      return null;
    }
  }

  /** The hashes of its state after the entry `index`, or now where that is 0; null when it does not answer. */
  stateHash(index: number): Promise<RaftHashesOk | null> {
    return this.hashes((header) => this.client.stateHash({ header, index }, { timeoutMs: WHO_TIMEOUT_MS }));
  }

  /** The hash of these records on its disk; null when it does not answer. */
  recordsHash({ first, last, oldest }: RecordSpan): Promise<RaftHashesOk | null> {
    return this.hashes((header) =>
      this.client.recordsHash({ header, first, last, oldest }, { timeoutMs: WHO_TIMEOUT_MS }),
    );
  }

  private async hashes(call: (header: RaftHeader) => Promise<RaftHashesRes>): Promise<RaftHashesOk | null> {
    try {
      const res = await this.whenMet(() => call(this.membership.headerFor(this.member.server)));
      return res.status === RaftStatus.RAFT_OK ? res.ok : null;
    } catch (error) {
      return isWithoutProcedure(error) ? { known: true, at: 0, hashes: [] } : null;
    }
  }

  /** What waits for an answer is lost; nothing is told any more. */
  close(): void {
    this.leave();
    this.forwardLink.close();
  }

  /**
   * The same, but clients get their answers first. That the server is to be looked for elsewhere may be what
   * one of them asked for.
   */
  leave(): void {
    this.closed = true;
    this.link.close();
    this.snapshotLink.close();
    if (this.forwarded === 0) this.forwardLink.close();
  }

  private endForward(): void {
    this.forwarded -= 1;
    if (this.closed && this.forwarded === 0) this.forwardLink.close();
  }

  /** The server at the other end of the connection is the member. */
  private get isMet(): boolean {
    const { server } = this.member;
    const isSame = this.metIncarnation === this.membership.incarnationOf(server);
    return this.metOn === this.connection && this.link.connected && isSame;
  }

  private whenMet<Res>(call: () => Promise<Res>): Promise<Res> {
    return this.isMet ? call() : this.meet().then(call);
  }

  /** Asks who is there. @throws (the promise) when nobody answers, or it is not the member */
  private meet(): Promise<void> {
    this.meeting ??= this.greet(this.connection);
    return this.meeting;
  }

  private async greet(connection: number): Promise<void> {
    const { membership, member } = this;
    try {
      const answer = await this.hello();
      const excluded = membership.exclusionBy(answer);
      const refusal = excluded ?? (await membership.meet(member, answer));
      // That the other server has lost its data is told to its own operator.
      if (excluded !== null || refusal?.status === RaftStatus.RAFT_WRONG_CLUSTER) this.tell(refusal!.message);
      if (refusal !== null) throw new Error(refusal.message);
      if (connection !== this.connection) throw new Error("the connection broke");
      await this.askForVersion();
      this.metOn = connection;
      this.metIncarnation = answer.self.incarnation;
    } finally {
      if (connection === this.connection) this.meeting = null;
    }
  }

  private async askForVersion(): Promise<void> {
    const { connection } = this;
    const header = this.membership.headerFor(this.member.server);
    const said = await this.client.version({ header }, OPTIONS).then(
      (res) => (res.status === RaftStatus.RAFT_OK ? res.ok : undefined),
      (error: unknown) => {
        if (isWithoutProcedure(error)) return FIRST_RELEASE;
        throw error;
      },
    );
    if (said === undefined) return;
    this.saidVersion = said;
    this.saidOn = connection;
  }

  /** The two tell each other who the members are. */
  private async hello(timeoutMs?: number): Promise<RaftHelloRes> {
    const { self, cluster } = this.membership;
    const options = timeoutMs === undefined ? OPTIONS : { timeoutMs };
    const answer = await this.client.hello({ self, cluster, called: this.member.address }, options);
    this.membership.hear(answer.cluster);
    return answer;
  }

  /**
   * The connection ended. If another one is refused, the server is down. Where there is no answer at all the
   * network may be to blame, in one direction alone: the server may well be heard meanwhile.
   */
  private async findOut(): Promise<void> {
    this.connection += 1;
    this.meeting = null;
    if (this.closed) return;
    try {
      await this.meet();
    } catch (error) {
      if (!this.closed && !isTimeout(error)) this.events.onGone(this.member.server);
    }
  }

  private appendAnswered(request: AppendRequest, res: RaftAppendRes): void {
    const { server } = this.member;
    if (res.status === RaftStatus.RAFT_OK) {
      if (request.entries.length > 0) this.events.onRoom(server, true);
      this.events.onResponse(fromAppendOk(request, res.ok));
    } else {
      if (res.status === RaftStatus.RAFT_NO_SPACE) this.events.onRoom(server, false);
      this.refused(res.status, res.refusal);
    }
  }

  private refused(status: RaftStatus, refusal: RaftRefusal): void {
    this.events.onLost(this.member.server);
    if (status === RaftStatus.RAFT_NOT_MEMBER || status === RaftStatus.RAFT_REMOVED) {
      // One of the two has not heard yet who the members are now: they tell each other when they meet again.
      this.metOn = NEVER;
    } else if (status !== RaftStatus.RAFT_NOT_FORMED) {
      // Servers that form a cluster do not come to it in the same moment; that is no news.
      this.tell(refusal.message);
    }
  }

  private tell(message: string): void {
    if (message === this.lastRefusal) return;
    this.lastRefusal = message;
    this.events.onRefused(this.member.server, message);
  }
}

function isWithoutProcedure(error: unknown): boolean {
  return error instanceof RpcAcceptedError && error.acceptStat === AcceptStat.PROC_UNAVAIL;
}

function isTimeout(error: unknown): boolean {
  return error instanceof RpcError && (error.code === "CONNECT_TIMEOUT" || error.code === "CALL_TIMEOUT");
}
