import type { LogIndex, ServerId } from "../../../raft/index.ts";

interface Round {
  /** The leader's last index when the round began. The round ends when the new server has stored that entry. */
  readonly untilIndex: LogIndex;
  readonly startedMs: number;
}

/**
 * Detects when a new server has caught up, so that making it a voter does not stall the quorum (dissertation §4.2.1,
 * checklist 24). Replication is timed in rounds, each up to the leader's last index at the start of the round. The
 * server has caught up when a round takes no longer than an election timeout.
 */
export class CatchUp {
  private readonly roundLimitMs: number;
  private rounds = new Map<ServerId, Round>();

  constructor(roundLimitMs: number) {
    this.roundLimitMs = roundLimitMs;
  }

  /**
   * Whether a joining server has just replicated, within the time limit, all entries that the leader had at the start
   * of the current catch-up round. Call in each turn of the main loop.
   */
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
