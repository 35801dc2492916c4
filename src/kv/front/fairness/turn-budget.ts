import type { Clock } from "../../platform/ports.ts";
import {
  ACCEPT_MS,
  HALF_LIFE_TURNS,
  RESUME_MS,
  SENDING_BYTES_MAX,
  SLICE_MS,
  TURN_MS,
  URGENT_STEPS,
} from "../policy.ts";

/**
 * Divides the time of each turn of the event loop between clients. Work that is not a client's, such as Raft's, takes
 * no share and so never waits for more than one turn's budget.
 *
 * Costs are measured, not estimated: the time from one step to the next is charged to the share that took the first.
 */
export class TurnBudget {
  private readonly clock: Pick<Clock, "nowMs" | "endOfTurn">;
  private readonly throttled = new Set<TurnShare>();
  private turn = 0;
  private isTurnOpen = false;
  private usedMs = 0;
  private urgentSteps = 0;
  private sendingBytes = 0;
  /** The budget of the client whose work is being timed, and when that work began. */
  private running: TurnShare | undefined;
  private runningSinceMs = 0;
  private hasNewConnection = false;
  private favoursNewest = false;
  /** When clients' work paused for new connections, or undefined if it is not paused. */
  private pausedSinceMs: number | undefined;

  constructor(clock: Pick<Clock, "nowMs" | "endOfTurn">) {
    this.clock = clock;
  }

  /**
   * @param onThrottled  called when the share has used up its slice
   * @param onResume  called when the share may take steps again; it must not throw
   */
  newShare(onThrottled: () => void, onResume: () => void = () => {}): TurnShare {
    return new TurnShare(this, onThrottled, onResume);
  }

  /** Starts timing a unit of a client's work. If the budget is used up, throttles the client and returns false. */
  takeStep(share: TurnShare): boolean {
    if (share.isThrottled) return false;
    this.openTurn();
    this.chargeRunning();
    share.enterTurn(this.turn);
    if (share.turnMs < SLICE_MS && this.usedMs < TURN_MS) {
      this.running = share;
      return true;
    }
    this.throttled.add(share);
    share.throttle();
    return false;
  }

  /** Allows a small, urgent unit of work outside the budget, unless there have been too many in this turn. */
  takeUrgentStep(): boolean {
    this.openTurn();
    this.urgentSteps += 1;
    return this.urgentSteps <= URGENT_STEPS;
  }

  /**
   * Keeps the next turn of a busy server free of clients' work, because more connections may be waiting. Node.js accepts
   * only one per turn. At the pace of full turns, a crowd of clients would time out and reconnect faster than the
   * server accepts them.
   */
  noteConnection(): void {
    this.openTurn();
    this.hasNewConnection = true;
  }

  /** Counts output that has made progress in this turn. With too much of it, clients' work pauses until it has left. */
  noteSending(bytes: number): void {
    this.openTurn();
    this.sendingBytes += bytes;
    if (this.sendingBytes >= SENDING_BYTES_MAX) this.usedMs = TURN_MS;
  }

  endSteps(): void {
    if (this.running !== undefined) this.chargeRunning();
  }

  private chargeRunning(): void {
    const nowMs = this.clock.nowMs();
    if (this.running !== undefined) {
      const elapsedMs = nowMs - this.runningSinceMs;
      this.running.turnMs += elapsedMs;
      this.usedMs += elapsedMs;
    }
    this.running = undefined;
    this.runningSinceMs = nowMs;
  }

  private openTurn(): void {
    if (this.isTurnOpen) return;
    this.isTurnOpen = true;
    this.clock.endOfTurn(this.nextTurn);
  }

  private readonly nextTurn = (): void => {
    this.endSteps();
    this.isTurnOpen = false;
    this.turn += 1;
    this.urgentSteps = 0;
    const isPaused = this.updatePause() || this.sendingBytes >= SENDING_BYTES_MAX;
    this.sendingBytes = 0;
    // A paused turn begins with its budget used up.
    this.usedMs = isPaused ? TURN_MS : 0;
    if (isPaused) this.openTurn();
    else if (this.throttled.size > 0) this.resumeThrottled();
  };

  /** Starts, continues or ends the pause for new connections. Returns whether it covers the next turn. */
  private updatePause(): boolean {
    const needsPause = this.hasNewConnection && this.usedMs >= SLICE_MS;
    this.hasNewConnection = false;
    if (needsPause) {
      const nowMs = this.clock.nowMs();
      this.pausedSinceMs ??= nowMs;
      if (nowMs - this.pausedSinceMs < ACCEPT_MS) return true;
    }
    this.pausedSinceMs = undefined;
    return false;
  }

  private resumeThrottled(): void {
    this.openTurn();
    for (const share of this.throttled) share.enterTurn(this.turn);
    for (const share of this.nextOrder()) {
      if (this.usedMs >= RESUME_MS) return;
      this.throttled.delete(share);
      share.resume();
      this.endSteps();
    }
  }

  /**
   * Returns the throttled shares, lightest first. The clients of a fleet that starts together all look light until their
   * large responses have been made. Every other time, the light shares that came last therefore go first, so that a
   * small call does not wait for that whole burst.
   */
  private nextOrder(): TurnShare[] {
    const lightestFirst = [...this.throttled].sort((a, b) => a.pastMs - b.pastMs);
    this.favoursNewest = !this.favoursNewest;
    if (!this.favoursNewest) return lightestFirst;
    const light = [...this.throttled].filter(({ isLight }) => isLight);
    return [...light.reverse(), ...lightestFirst.filter(({ isLight }) => !isLight)];
  }
}

/** One client's part of a `TurnBudget`. */
export class TurnShare {
  /** The time used in the current turn. */
  turnMs = 0;
  /** The time used in earlier turns, of which recent turns count most. */
  pastMs = 0;
  isThrottled = false;
  /** Whether the client has received large output, most of whose cost is not measured in steps. */
  hasSentBulk = false;
  private turn = 0;
  private readonly budget: TurnBudget;
  private readonly onThrottled: () => void;
  private readonly onResume: () => void;
  private readonly queue: (() => void)[] = [];

  constructor(budget: TurnBudget, onThrottled: () => void, onResume: () => void) {
    this.budget = budget;
    this.onThrottled = onThrottled;
    this.onResume = onResume;
  }

  get isLight(): boolean {
    return this.pastMs < SLICE_MS && !this.hasSentBulk;
  }

  /** Runs synchronous work as one step: at once if there is time, and otherwise in a later turn, in order. */
  run<Result>(work: () => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.queue.push(() => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
      this.runQueue();
    });
  }

  enterTurn(turn: number): void {
    if (turn === this.turn) return;
    this.pastMs = (this.pastMs + this.turnMs) * 0.5 ** ((turn - this.turn) / HALF_LIFE_TURNS);
    this.turnMs = 0;
    this.turn = turn;
  }

  throttle(): void {
    this.isThrottled = true;
    // Report a client only if it has used up its own time slice, not if other clients have used up the turn.
    if (this.turnMs >= SLICE_MS) this.onThrottled();
  }

  resume(): void {
    this.isThrottled = false;
    this.runQueue();
    this.onResume();
  }

  private runQueue(): void {
    while (this.queue.length > 0 && this.budget.takeStep(this)) this.queue.shift()!();
    this.budget.endSteps();
  }
}
