import { majorityOf, reachedByMajority } from "./quorum.ts";
import type { ConfirmedRead } from "./ready.ts";
import type { ServerState } from "./server-state.ts";
import type { ServerId, Term } from "./types.ts";

/** A follower that asks for a read index, and its term when it sent the request. */
export interface ReadRequester {
  readonly server: ServerId;
  readonly term: Term;
}

/**
 * Linearizable reads without a log entry (dissertation §6.4): a read that comes in at commit index i may be
 * answered from a state machine that has applied i, once a majority has confirmed, after the read came in,
 * that this server still leads.
 *
 * Confirmations are numbered rounds of heartbeats. One round is on its way at a time; the reads that come in
 * meanwhile share the next one.
 *
 * While rounds follow each other within a tick, they go only to the voters that confirmed the last round. If one of
 * those is late, the next tick sends the round to all members.
 *
 * A voter's request that carries the leader's term is itself a confirmation, but only for the reads in that request.
 * If the voter and the leader are a majority, those reads need no round (ADR 33).
 */
export class ReadIndexQueue {
  private readonly state: ServerState;
  private readonly ackedRounds: (id: ServerId) => number;
  private currentRound = 0;
  /** The reads that wait for the current round of heartbeats to confirm that this server is still the leader. */
  private confirming: ConfirmedRead[] = [];
  /** The reads that wait for the next round of heartbeats to begin. */
  private waiting: number[] = [];
  private confirmed: ConfirmedRead[] = [];
  private readonly refused: number[] = [];
  /** The voters that confirmed the last round, or undefined if no round was confirmed since the last tick. */
  private quickest: readonly ServerId[] | undefined;

  /** @param ackedRounds  the highest round that a member has answered in this term */
  constructor(state: ServerState, ackedRounds: (id: ServerId) => number) {
    this.state = state;
    this.ackedRounds = ackedRounds;
  }

  /** The current heartbeat sequence number. Followers echo it, which confirms leadership for pending reads. */
  get round(): number {
    return this.currentRound;
  }

  /** The voters to which a new round is sent, or undefined if it is sent to all members. */
  get recipients(): readonly ServerId[] | undefined {
    return this.quickest;
  }

  /** Whether an unconfirmed round may have been sent to only some of the voters. */
  get isRoundPartial(): boolean {
    return this.quickest !== undefined && this.confirming.length > 0;
  }

  tick(): void {
    this.quickest = undefined;
  }

  add(id: number, requester?: ReadRequester): void {
    const isConfirmed = requester !== undefined && this.knowsCommitIndex && this.completesMajority(requester);
    if (isConfirmed) this.confirmed.push({ id, index: this.state.commitIndex });
    else this.waiting.push(id);
  }

  /** Whether the leader has committed an entry of its own term. Only then is its commit index safe for reads (§8). */
  private get knowsCommitIndex(): boolean {
    const { log, commitIndex, currentTerm } = this.state;
    return log.termAt(commitIndex) === currentTerm;
  }

  private completesMajority({ server, term }: ReadRequester): boolean {
    const { voters, config, currentTerm } = this.state;
    if (term !== currentTerm) return false;
    const confirming = voters.filter((voter) => voter === config.id || voter === server);
    return confirming.length >= majorityOf(voters.length);
  }

  /**
   * Begins a round if reads wait for one and none is on its way. Returns true when heartbeats must go out for
   * it.
   */
  beginRound(): boolean {
    const { state } = this;
    if (this.confirming.length > 0 || this.waiting.length === 0) return false;
    if (!this.knowsCommitIndex) return false;
    this.currentRound += 1;
    // Use the commit index as the read index, because it covers every write acknowledged before these reads arrived.
    this.confirming = this.waiting.map((id) => ({ id, index: state.commitIndex }));
    this.waiting = [];
    this.collectConfirmed();
    return this.confirming.length > 0;
  }

  /** Confirms the reads of the current heartbeat round, if a majority has acknowledged it. */
  collectConfirmed(): void {
    if (this.confirming.length === 0) return;
    const { voters, config } = this.state;
    const rounds = voters.map((id) => (id === config.id ? this.currentRound : this.ackedRounds(id)));
    if (reachedByMajority(rounds) < this.currentRound) return;
    this.quickest = voters.filter((id) => id !== config.id && this.ackedRounds(id) === this.currentRound);
    for (const read of this.confirming) this.confirmed.push(read);
    this.confirming = [];
  }

  /** Refuses all unconfirmed reads, because this server is no longer the leader. */
  refuseAll(): void {
    for (const read of this.confirming) this.refused.push(read.id);
    for (const id of this.waiting) this.refused.push(id);
    this.confirming = [];
    this.waiting = [];
  }

  takeConfirmed(): readonly ConfirmedRead[] {
    const taken = this.confirmed;
    if (taken.length > 0) this.confirmed = [];
    return taken;
  }

  takeRefused(): readonly number[] {
    return this.refused.splice(0);
  }
}
