import type { Leadership } from "./leadership.ts";
import type { ServerState } from "./server-state.ts";
import type { ServerId } from "./types.ts";

/**
 * Hands leadership over (dissertation §3.10): no new proposals; when the target has the whole log it is told
 * to stand for election at once. If that comes to nothing within an election time-out, or the target cannot
 * be reached, the leader carries on.
 */
export class LeaderTransfer {
  private readonly state: ServerState;
  private readonly leadership: Leadership;
  readonly target: ServerId;
  private elapsedTicks = 0;
  private told = false;

  constructor(state: ServerState, leadership: Leadership, target: ServerId) {
    this.state = state;
    this.leadership = leadership;
    this.target = target;
  }

  /**
   * Returns the reachable voter with the highest match index, or 0 if there is none. A new leader may not know the
   * match indexes yet.
   */
  static bestTarget(state: ServerState, leadership: Leadership): ServerId {
    let best = 0;
    let bestMatch = -1;
    for (const peer of state.peers) {
      const progress = leadership.progressOf(peer)!;
      if (progress.votes && progress.isWithinReach && progress.matchIndex > bestMatch) {
        best = peer;
        bestMatch = progress.matchIndex;
      }
    }
    return best;
  }

  /** See `Raft.quietTicks`. */
  get quietTicks(): number {
    return Math.max(0, this.state.responseTicks - this.elapsedTicks - 1);
  }

  /** Advances the transfer's timer. Returns false if the transfer has timed out. */
  tick(): boolean {
    this.elapsedTicks += 1;
    return this.elapsedTicks < this.state.responseTicks;
  }

  /** Tells the target to stand for election, once, when it has the whole log. */
  flush(): void {
    const { state } = this;
    if (this.told || this.leadership.progressOf(this.target)?.matchIndex !== state.log.lastIndex) return;
    this.told = true;
    state.send({ kind: "timeoutNow", from: state.config.id, to: this.target, term: state.currentTerm }, 0);
  }
}
