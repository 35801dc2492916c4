import type { LogIndex, ServerId } from "../../../raft/index.ts";

interface Round {
  /**
   * The round ends when the server has the log up to this entry on its disk, the last one when the round
   * began.
   */
  readonly untilIndex: LogIndex;
  readonly startedMs: number;
}

/**
 * Tells when a new server has caught up, and so can become a voter without costing the cluster its majority
 * for a while (dissertation §4.2.1, checklist 24). It gets the log in rounds, each up to where the log ended
 * when it began. While there is much to catch up with rounds take long; the server is there when one takes no
 * longer than an election.
 */
export class CatchUp {
  private readonly roundLimitMs: number;
  private rounds = new Map<ServerId, Round>();

  constructor(roundLimitMs: number) {
    this.roundLimitMs = roundLimitMs;
  }

  /** True when a round of `server` has just ended, and was short enough. To be called at each turn. */
  hasCaughtUp(server: ServerId, matchIndex: LogIndex, lastIndex: LogIndex, nowMs: number): boolean {
    const round = this.rounds.get(server);
    if (round !== undefined && matchIndex < round.untilIndex) return false;
    this.rounds.set(server, { untilIndex: lastIndex, startedMs: nowMs });
    return round !== undefined && nowMs - round.startedMs <= this.roundLimitMs;
  }

  /** Forgets all rounds: this server does not lead, or other servers than before are joining. */
  reset(): void {
    this.rounds.clear();
  }
}
