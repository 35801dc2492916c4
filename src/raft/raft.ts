/**
 * The Raft state machine, which turns messages, ticks and proposals into work for its owner.
 *
 * Tested in `test/raft/`.
 */

import { AppendHandler } from "./append-entries.ts";
import { checkConfig, type RaftConfig } from "./config.ts";
import type { ConfigurationEntry, PlacedConfiguration } from "./configuration.ts";
import { Election } from "./election.ts";
import { invariant } from "./invariant.ts";
import { LeaderTransfer } from "./leader-transfer.ts";
import { Leadership } from "./leadership.ts";
import type { LogPositions } from "./log-positions.ts";
import type { AppendRequest, Message, VoteRequest, VoteResponse } from "./messages.ts";
import type { ReadRequester } from "./read-index.ts";
import type { ConfigurationResult, ConfirmedRead, ProposeResult, RaftStatus, Ready, Role } from "./ready.ts";
import { ServerState } from "./server-state.ts";
import {
  EntryKind,
  type HardState,
  type LogIndex,
  type LogPosition,
  type ServerId,
  type Term,
} from "./types.ts";

/**
 * One server's part in the Raft consensus algorithm, as a deterministic state machine without I/O, clock or
 * randomness of its own.
 *
 * The owner feeds it inputs, in any number, and then does what `takeReady` returns:
 *
 * 1. start writing `persist` to the log; report `persisted(id)` when it is on disk. Batches are written in
 *    order. The owner need not wait: more inputs may come, and more batches be started, meanwhile.
 * 2. send each message as soon as the batch that it names in `after` is on disk. Report `unreachable(peer)`
 *    for each request that got no answer.
 * 3. apply the entries up to `commitIndex`.
 * 4. answer `confirmedReads` once the entries up to their index are applied.
 * 5. fetch a snapshot from `snapshotFrom`, unless one is being fetched, and call `restore` when it is
 *    installed.
 *
 * At most one `Raft` may be alive for a server id, and it must be started from what was persisted last.
 */
export class Raft {
  private readonly state: ServerState;
  private readonly appendHandler: AppendHandler;
  private readonly election: Election;
  private leadership: Leadership | null = null;
  private transfer: LeaderTransfer | null = null;
  private readonly orphanedReads: { confirmed: ConfirmedRead[]; refused: number[] } = {
    confirmed: [],
    refused: [],
  };

  /**
   * @param hardState  what was persisted last; all zeros for a server that never ran
   * @param log  positions of the entries that were found on disk
   * @param configurations  a configuration that is known to be committed, and those that were found in the log after it
   */
  constructor(
    config: RaftConfig,
    hardState: HardState,
    log: LogPositions,
    configurations: readonly ConfigurationEntry[],
  ) {
    checkConfig(config);
    this.state = new ServerState(config, hardState, log, configurations);
    this.appendHandler = new AppendHandler(this.state);
    this.election = new Election(this.state, () => this.becomeLeader());
  }

  get role(): Role {
    return this.state.role;
  }

  get term(): Term {
    return this.state.currentTerm;
  }

  /** The leader's id, or 0 if this server knows of no leader. */
  get leader(): ServerId {
    return this.state.leader;
  }

  get commitIndex(): LogIndex {
    return this.state.commitIndex;
  }

  get lastIndex(): LogIndex {
    return this.state.log.lastIndex;
  }

  /**
   * The current members: the latest configuration in the log, committed or not. It is a new object whenever
   * it has changed.
   */
  get configuration(): PlacedConfiguration {
    return this.state.configurations.current;
  }

  get committedConfiguration(): PlacedConfiguration {
    return this.state.configurations.committed(this.state.commitIndex);
  }

  get isTransferring(): boolean {
    return this.transfer !== null;
  }

  /**
   * The reachable voters to which this leader could transfer, highest match index first. A new leader may not know the
   * match indexes yet.
   */
  get successors(): readonly ServerId[] {
    return this.leadership === null ? [] : LeaderTransfer.successors(this.state, this.leadership);
  }

  status(): RaftStatus {
    const { config, role, currentTerm, leader, log, commitIndex, configurations } = this.state;
    const { voters, learners } = configurations.current;
    return {
      id: config.id,
      role,
      term: currentTerm,
      leader,
      lastIndex: log.lastIndex,
      commitIndex,
      voters,
      learners,
      matchIndex: this.leadership?.matchIndexes ?? new Map(),
    };
  }

  /**
   * How many ticks can pass without effect, absent other inputs. The owner may sleep that long and then make
   * up the calls of `tick`.
   */
  get quietTicks(): number {
    const { state, leadership, transfer } = this;
    if (leadership === null) return Math.max(0, state.electionTimeout - state.electionElapsed - 1);
    return Math.min(leadership.quietTicks, transfer?.quietTicks ?? Number.POSITIVE_INFINITY);
  }

  /** Sets the measured round-trip time to the most distant voter. It affects only timeouts. */
  setRoundTrip(ticks: number): void {
    this.state.roundTripTicks = ticks;
  }

  /** One tick of time has passed. */
  tick(): void {
    if (this.leadership !== null) {
      if (this.transfer !== null && !this.transfer.tick()) this.transfer = null;
      if (!this.leadership.tick()) this.stepDown(this.state.currentTerm, 0);
      return;
    }
    if (!this.election.tick()) return;
    // A server that may not campaign, such as a learner, forgets the silent leader, so that clients are not sent there.
    if (!this.state.mayStandForElection) this.state.becomeFollower(this.state.currentTerm, 0);
    this.stand(false);
  }

  /** A message arrived from a member of the cluster. */
  receive(message: Message): void {
    invariant(
      message.to === this.state.config.id,
      `a message to server ${message.to} reached ${this.state.config.id}`,
    );
    // Do not adopt the higher term of a vote request or a granted pre-vote here. A pre-vote's term has not begun, and
    // the vote handler enters a real vote's term itself.
    const isAboutFuture =
      message.kind === "voteRequest" || (message.kind === "voteResponse" && isGrantedPreVote(message));
    if (message.term > this.state.currentTerm && !isAboutFuture) {
      this.stepDown(message.term, message.kind === "appendRequest" ? message.from : 0);
    }
    switch (message.kind) {
      case "voteRequest":
        this.receiveVoteRequest(message);
        break;
      case "voteResponse":
        this.election.handleResponse(message);
        break;
      case "appendRequest":
        this.receiveAppendRequest(message);
        break;
      case "appendResponse":
        if (message.term === this.state.currentTerm) this.leadership?.handleResponse(message);
        break;
      case "timeoutNow":
        if (message.term === this.state.currentTerm && this.leadership === null) this.stand(true);
        break;
    }
  }

  /** Proposes entries for the log. Only a leader takes them, all or none. */
  propose(
    payloads: readonly Uint8Array[],
    kind: Exclude<EntryKind, typeof EntryKind.CONFIGURATION> = EntryKind.COMMAND,
  ): ProposeResult {
    if (this.leadership === null) return { outcome: "notLeader", leader: this.state.leader };
    if (this.isLeaving) return { outcome: "transferring" };
    if (!this.leadership.hasRoom) return { outcome: "busy" };
    const firstIndex = this.leadership.append(kind, payloads);
    return { outcome: "accepted", firstIndex, term: this.state.currentTerm };
  }

  /**
   * Proposes to change the membership (dissertation §4). Voters change by one at a time; learners in any
   * number. A leader that takes itself out leads until that is committed, and then steps down.
   */
  changeConfiguration(data: Uint8Array): ConfigurationResult {
    if (this.leadership === null) return { outcome: "notLeader", leader: this.state.leader };
    if (this.isLeaving) return { outcome: "transferring" };
    return this.leadership.changeConfiguration(data);
  }

  /**
   * Asks for a read index; the answer comes as a confirmed or refused read with this `id`. Returns false if this server
   * does not lead.
   * @param requester  the follower that asks, with the term that it was in after its reads arrived
   */
  readIndex(id: number, requester?: ReadRequester): boolean {
    if (this.leadership === null) return false;
    this.leadership.reads.add(id, requester);
    return true;
  }

  /** All batches up to `batchId` are on disk. */
  persisted(batchId: number): void {
    this.state.durability.persisted(batchId);
    this.election.persisted();
    this.leadership?.advanceCommit();
  }

  /** Reports that a request to `peer` has failed, and will get no response. */
  unreachable(peer: ServerId): void {
    this.leadership?.unreachable(peer);
    this.election.unreachable(peer);
    if (this.transfer?.target === peer) this.transfer = null;
  }

  /**
   * Reports that the leader is probably down, because it is silent or refuses connections. This server then starts an
   * election early. The pre-vote protects a leader that a majority can still reach.
   * @param leader  the suspected leader, or 0 at start-up, when no leader is known
   */
  suspectLeader(leader: ServerId): void {
    if (this.leadership === null && this.state.leader === leader) this.election.scheduleEarlyElection();
  }

  /** Reports a commit index that the leader of `term` sent outside AppendEntries, such as in a ReadIndex response. */
  learnCommit(term: Term, index: LogIndex): void {
    if (this.leadership === null && term === this.state.currentTerm)
      this.appendHandler.learnCommit(term, index);
  }

  /**
   * Starts a leadership transfer to `to`, or to the best voter if `to` is 0. Returns the target, or 0 if this server
   * does not lead, no voter is reachable, or `to` is not a voter.
   */
  transferLeadership(to: ServerId = 0): ServerId {
    if (this.leadership === null) return 0;
    const target = to === 0 ? (this.successors[0] ?? 0) : to;
    if (target === 0 || this.leadership.progressOf(target)?.votes !== true) return 0;
    this.transfer = new LeaderTransfer(this.state, this.leadership, target);
    return target;
  }

  /**
   * Reports an installed snapshot (§7): another server's state machine as of `position` is now on disk. Does nothing if
   * this server has already reached that position.
   *
   * It does not matter whether that server is the leader: what a server has applied is committed, and so in the log of
   * whoever leads in its term or a later one.
   *
   * @param configuration  the configuration that was in force at `position`, or a later one that is committed
   * @param term  the other server's term, at that time or later
   */
  restore(position: LogPosition, configuration: ConfigurationEntry, term: Term): void {
    const { state } = this;
    invariant(position.term <= term, `an entry of term ${position.term} was applied in term ${term}`);
    if (position.index <= state.commitIndex) return;
    if (term > state.currentTerm) this.stepDown(term, 0);
    // Step down if the snapshot replaces the log. A leader that lacks a committed entry was deposed without knowing it,
    // and a candidate's votes were for the old log.
    const isLogVoid = !state.log.matches(position.index, position.term);
    if (isLogVoid && state.role !== "follower") this.stepDown(state.currentTerm, 0);
    state.restore(position, configuration);
  }

  /** Forgets the log up to `index`, which must be applied and in a durable checkpoint. */
  discardThrough(index: LogIndex): void {
    this.state.log.discardThrough(Math.min(index, this.state.commitIndex));
  }

  /** Returns the work that has accumulated since the last call: what to persist, send and apply. */
  takeReady(): Ready {
    const isDismissed = this.leadership?.isDismissed === true;
    if (isDismissed) this.leadership!.announceCommit();
    this.leadership?.flush();
    this.transfer?.flush();
    if (isDismissed) this.stepDown(this.state.currentTerm, 0);
    const { state, orphanedReads } = this;
    const confirmed = orphanedReads.confirmed.splice(0);
    const refused = orphanedReads.refused.splice(0);
    if (this.leadership !== null) confirmed.push(...this.leadership.reads.takeConfirmed());
    return {
      persist: state.durability.takeBatch(state.hardState),
      messages: state.takeOutbox(),
      commitIndex: state.commitIndex,
      discardIndex: state.discardIndex,
      snapshotFrom: this.appendHandler.needsSnapshot ? state.leader : 0,
      confirmedReads: confirmed,
      refusedReads: refused,
    };
  }

  /** Whether this leader is transferring its leadership or being removed, so that new proposals might not commit. */
  private get isLeaving(): boolean {
    return this.transfer !== null || !this.state.voters.includes(this.state.config.id);
  }

  private stand(isTransfer: boolean): void {
    if (this.state.mayStandForElection) this.election.campaign(isTransfer);
  }

  private becomeLeader(): void {
    this.leadership = new Leadership(this.state);
  }

  private stepDown(term: Term, leader: ServerId): void {
    const reads = this.leadership?.reads;
    if (reads !== undefined) {
      reads.refuseAll();
      this.orphanedReads.confirmed.push(...reads.takeConfirmed());
      this.orphanedReads.refused.push(...reads.takeRefused());
    }
    this.leadership = null;
    this.transfer = null;
    this.state.becomeFollower(term, leader);
  }

  private receiveVoteRequest(request: VoteRequest): void {
    // While a follower hears its leader, or a leader its majority, vote requests are refused (§6), even with
    // a higher term, unless the leader asked for the election.
    const isHeard = request.transfer || !this.state.hasLiveLeader;
    if (isHeard && !request.preVote && request.term > this.state.currentTerm) this.stepDown(request.term, 0);
    this.election.handleRequest(request, isHeard);
  }

  private receiveAppendRequest(request: AppendRequest): void {
    const { state } = this;
    if (request.term < state.currentTerm) {
      this.refuseOldTerm(request);
      return;
    }
    invariant(
      this.leadership === null,
      `servers ${request.from} and ${state.config.id} both lead term ${request.term}`,
    );
    state.becomeFollower(request.term, request.from);
    this.appendHandler.handle(request);
  }

  /**
   * Rejects an AppendEntries from an earlier term. The sender may be leader of the term in this response by the time it
   * arrives, so the hint must rule out nothing: the logs were not compared.
   */
  private refuseOldTerm(request: AppendRequest): void {
    const { state } = this;
    state.send(
      {
        kind: "appendResponse",
        from: state.config.id,
        to: request.from,
        term: state.currentTerm,
        replyTo: request.replyTo,
        success: false,
        prevIndex: request.prevIndex,
        matchIndex: 0,
        hintIndex: request.prevIndex,
        hintTerm: state.currentTerm,
        round: 0,
      },
      state.durability.afterHardState,
    );
  }
}

function isGrantedPreVote(response: VoteResponse): boolean {
  return response.preVote && response.granted;
}
