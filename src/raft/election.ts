import { SYNC_WAIT_TIMEOUTS } from "./config.ts";
import type { VoteRequest, VoteResponse } from "./messages.ts";
import { majorityOf } from "./quorum.ts";
import type { ServerState } from "./server-state.ts";
import type { ServerId } from "./types.ts";

type Phase = "preVote" | "vote";

/**
 * A candidate retries after this fraction of a follower's time-out. Votes usually arrive within a round trip,
 * so a shorter wait resolves a split vote sooner. If the responses take longer, no attempt would succeed (§5.6). So
 * each retry doubles the wait, up to the full time-out.
 */
const FIRST_PATIENCE = 1 / 8;

/**
 * Elections (§5.2, §5.4.1) in two phases: first a server asks whether it would win (pre-vote, dissertation
 * §9.6), and only then does it enter a new term. A server that is cut off thus comes back with the term it
 * left with.
 */
export class Election {
  private readonly state: ServerState;
  private readonly won: () => void;
  private phase: Phase = "preVote";
  private transfer = false;
  private patience = FIRST_PATIENCE;
  private readonly granted = new Set<ServerId>();
  private readonly refused = new Set<ServerId>();
  /** The voters that are expected to grant the vote, but have not responded. They must first sync their disks. */
  private readonly awaited = new Set<ServerId>();
  /** The number of the disk write that stores this candidate's own vote. The vote counts once that write is durable. */
  private ownVoteBatch = 0;

  /** @param won  called when a majority has voted for this server in the current term */
  constructor(state: ServerState, won: () => void) {
    this.state = state;
    this.won = won;
  }

  /** Starts an election. `transfer` means that the leader requested it, so the pre-vote is skipped. */
  campaign(transfer: boolean): void {
    this.patience = this.state.role === "candidate" ? Math.min(2 * this.patience, 1) : FIRST_PATIENCE;
    if (transfer) this.requestVotes(true);
    else this.requestPreVotes();
  }

  /** Counts one tick of a follower or candidate, and returns whether its election timeout has passed. */
  tick(): boolean {
    const { state } = this;
    const awaitsSync =
      state.durability.afterHardState !== 0 || (state.role === "candidate" && this.awaited.size > 0);
    if (awaitsSync && state.syncWaitTicks < SYNC_WAIT_TIMEOUTS * state.config.electionTicks) {
      state.syncWaitTicks += 1;
      return false;
    }
    state.electionElapsed += 1;
    return state.electionElapsed >= state.electionTimeout;
  }

  /** Stops waiting for the vote of a server that a request has failed to reach. */
  unreachable(peer: ServerId): void {
    this.awaited.delete(peer);
  }

  /**
   * Shortens the election timeout, because the leader seems to be down. All followers notice that at the same moment,
   * so their timeouts are staggered by server id to avoid a split vote.
   */
  scheduleEarlyElection(): void {
    const { state } = this;
    const rank = state.voters.filter((voter) => voter !== state.leader && voter < state.config.id).length;
    const spacing = Math.ceil(state.config.electionTicks / 25);
    state.leader = 0;
    state.electionElapsed = 0;
    state.electionTimeout =
      1 + rank * (spacing + 2 * state.roundTripTicks) + state.random.below(Math.ceil(spacing / 2));
  }

  /**
   * Grants or refuses a vote. The caller has already entered the request's term, if that was necessary.
   * @param isHeard  false if the request must be refused because a leader is alive
   */
  handleRequest(request: VoteRequest, isHeard: boolean): void {
    const granted = isHeard && this.wouldVoteFor(request);
    if (granted && !request.preVote) {
      this.state.enterTerm(request.term, request.from);
      this.state.restartElectionTimer();
    }
    this.answer(request, granted);
  }

  handleResponse(response: VoteResponse): void {
    const { state } = this;
    if (state.role !== "candidate" || response.preVote !== (this.phase === "preVote")) return;
    this.awaited.delete(response.from);
    const electionTerm = response.preVote ? state.currentTerm + 1 : state.currentTerm;
    if (response.granted && response.term === electionTerm) this.granted.add(response.from);
    else if (!response.granted) this.refused.add(response.from);
    this.countVotes();
  }

  /** Counts the candidate's vote for itself once it is on disk. Call whenever a batch has become durable. */
  persisted(): void {
    if (this.state.role !== "candidate" || this.phase !== "vote") return;
    if (!this.state.durability.isPersisted(this.ownVoteBatch)) return;
    this.granted.add(this.state.config.id);
    this.countVotes();
  }

  private requestPreVotes(): void {
    this.begin("preVote");
    this.granted.add(this.state.config.id);
    this.sendRequests(this.state.currentTerm + 1, 0);
    this.countVotes();
  }

  private requestVotes(transfer: boolean): void {
    const { state } = this;
    const supporters = transfer ? state.voters : [...this.granted];
    this.begin("vote");
    for (const voter of supporters) if (voter !== state.config.id) this.awaited.add(voter);
    this.transfer = transfer;
    state.enterTerm(Math.max(state.currentTerm + 1, state.config.firstTerm), state.config.id);
    this.ownVoteBatch = state.durability.afterHardState;
    this.sendRequests(state.currentTerm, this.ownVoteBatch);
  }

  private begin(phase: Phase): void {
    this.state.role = "candidate";
    this.state.leader = 0;
    this.state.restartElectionTimer(this.patience);
    this.phase = phase;
    this.transfer = false;
    this.granted.clear();
    this.refused.clear();
    this.awaited.clear();
  }

  private sendRequests(term: number, after: number): void {
    const { config, log, voters } = this.state;
    for (const to of voters) {
      if (to === config.id) continue;
      this.state.send(
        {
          kind: "voteRequest",
          from: config.id,
          to,
          term,
          replyTo: 0,
          lastIndex: log.lastIndex,
          lastTerm: log.lastTerm,
          preVote: this.phase === "preVote",
          transfer: this.transfer,
        },
        after,
      );
    }
  }

  private countVotes(): void {
    const { voters } = this.state;
    const majority = majorityOf(voters.length);
    if (voters.filter((voter) => this.granted.has(voter)).length >= majority) {
      if (this.phase === "preVote") this.requestVotes(false);
      else this.won();
    } else if (voters.filter((voter) => this.refused.has(voter)).length >= majority) {
      this.state.becomeFollower(this.state.currentTerm, 0);
    }
  }

  /**
   * One vote per term, first come first served, and only for a log at least as up to date as this one (§5.2,
   * §5.4.1).
   */
  private wouldVoteFor(request: VoteRequest): boolean {
    const { state } = this;
    const isFree =
      request.term > state.currentTerm ||
      (request.term === state.currentTerm && (state.votedFor === 0 || state.votedFor === request.from));
    return isFree && state.log.isCoveredBy(request.lastIndex, request.lastTerm);
  }

  /**
   * Sends a vote response. A granted pre-vote carries the requested term. Any other response carries this server's
   * term, so that a candidate that has fallen behind learns it from the refusal.
   */
  private answer(request: VoteRequest, granted: boolean): void {
    const { state } = this;
    state.send(
      {
        kind: "voteResponse",
        from: state.config.id,
        to: request.from,
        term: granted && request.preVote ? request.term : state.currentTerm,
        replyTo: request.replyTo,
        preVote: request.preVote,
        granted,
      },
      state.durability.afterHardState,
    );
  }
}
