import type { Leadership } from "./leadership.ts";
import type { Progress } from "./progress.ts";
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

  /** See `Raft.successors`. */
  static successors(state: ServerState, leadership: Leadership): ServerId[] {
    const progressOf = (peer: ServerId): Progress => leadership.progressOf(peer)!;
    return state.peers
      .filter((peer) => progressOf(peer).votes && progressOf(peer).isWithinReach)
      .sort((a, b) => progressOf(b).matchIndex - progressOf(a).matchIndex);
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
