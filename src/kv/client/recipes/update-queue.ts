import type { ClientWorld } from "../client-world.ts";
import type { Snapshot } from "./update-commit.ts";
import { WaitingList } from "./waiting-list.ts";

/** What an update gets together with the turn. */
export interface Handover {
  /** The keys as the previous holder knew them. */
  readonly snapshot: Snapshot | undefined;
  /** The duration of the latest turn that ended with a commit. */
  readonly turnMs: number;
}

/** An update in a queue. */
export interface Contender {
  /** Whether the update waits for its callback, and not for the store. */
  readonly isInApplication: boolean;
  readonly wasDismissed: boolean;
  /** Ends the update's wait. Without a handover, the update has been dismissed from the queue. */
  wake(handover?: Handover): void;
}

interface QueueOptions {
  readonly clock: Pick<ClientWorld, "nowMs" | "after">;
  /** The longest time that a turn can last without progress, if other updates are waiting. */
  readonly turnLimitMs: number;
  onStall(): void;
  onEmpty(): void;
}

/**
 * The updates of one key, of which one holds the turn (rules 16.5 and 16.6). Only the turn has a time limit, so a queue
 * that advances can last for any time.
 */
export class UpdateQueue {
  private readonly options: QueueOptions;
  private readonly waiters = new WaitingList<Contender>();
  private holder: Contender | undefined;
  private grantedMs: number;
  private progressMs = Number.NEGATIVE_INFINITY;
  private turnMs = 0;
  private cancelTimer: (() => void) | undefined;

  constructor(holder: Contender, options: QueueOptions) {
    this.options = options;
    this.holder = holder;
    this.grantedMs = options.clock.nowMs();
  }

  get hasWaiters(): boolean {
    return this.waiters.size > 0;
  }

  /** The number of updates, including the holder. */
  get length(): number {
    return this.waiters.size + 1;
  }

  isHeldBy(contender: Contender): boolean {
    return this.holder === contender;
  }

  add(waiter: Contender): void {
    this.waiters.add(waiter);
    this.limitTurn();
  }

  /**
   * Restarts the turn's time limit if a callback from before the turn has returned. The holder may be waiting behind
   * such callbacks, for example in a database pool. Later callbacks do not count, because they could arrive for ever.
   */
  noteReturn(runStartMs: number): void {
    if (runStartMs > this.grantedMs) return;
    this.progressMs = this.options.clock.nowMs();
  }

  /** Removes an update. If it holds the turn, the next update gets the turn and the snapshot. */
  remove(contender: Contender, snapshot: Snapshot | undefined, hasCommitted: boolean): void {
    if (this.isHeldBy(contender)) {
      if (hasCommitted) this.turnMs = this.options.clock.nowMs() - this.grantedMs;
      this.passTurn(snapshot);
    } else if (this.waiters.delete(contender) && !this.hasWaiters) {
      this.stopTimer();
    }
  }

  dismissWaiters(): void {
    this.stopTimer();
    for (const waiter of this.waiters.takeAll()) waiter.wake();
  }

  private passTurn(snapshot: Snapshot | undefined): void {
    this.stopTimer();
    this.holder = this.waiters.takeOldest();
    this.grantedMs = this.options.clock.nowMs();
    if (this.hasWaiters) this.limitTurn();
    if (this.holder === undefined) this.options.onEmpty();
    else this.holder.wake({ snapshot, turnMs: this.turnMs });
  }

  private limitTurn(): void {
    const { clock, turnLimitMs } = this.options;
    const sinceMs = Math.max(this.grantedMs, this.progressMs);
    this.cancelTimer ??= clock.after(Math.max(sinceMs + turnLimitMs - clock.nowMs(), 0), () => {
      this.cancelTimer = undefined;
      if (this.progressMs > sinceMs) this.limitTurn();
      else this.displaceHolder();
    });
  }

  private displaceHolder(): void {
    this.options.onStall();
    // The waiters' callbacks may get stuck too, so they all run now. If the store is slow instead, their
    // reads would only add to its backlog.
    if (this.holder?.isInApplication === true) this.dismissWaitersOnce();
    this.passTurn(undefined);
  }

  /** Keeps the updates that were dismissed before, because their extra runs may have caused the delay. */
  private dismissWaitersOnce(): void {
    for (const waiter of this.waiters.takeAll()) {
      if (waiter.wasDismissed) this.waiters.add(waiter);
      else waiter.wake();
    }
  }

  private stopTimer(): void {
    this.cancelTimer?.();
    this.cancelTimer = undefined;
  }
}
