import { RoundRobinQueue } from "./round-robin-queue.ts";

export interface WaitClock {
  after(delayMs: number, callback: () => void): unknown;
  /** Calls `callback` when the current work is done. */
  endOfTurn(callback: () => void): unknown;
}

/** Runs a check at intervals, for as long as it is needed. */
export class RegularCheck {
  private readonly clock: Pick<WaitClock, "after">;
  private readonly intervalMs: number;
  private readonly isNeeded: () => boolean;
  private readonly check: () => void;
  private isScheduled = false;

  constructor(
    clock: Pick<WaitClock, "after">,
    intervalMs: number,
    isNeeded: () => boolean,
    check: () => void,
  ) {
    this.clock = clock;
    this.intervalMs = intervalMs;
    this.isNeeded = isNeeded;
    this.check = check;
  }

  /** Call this whenever the check may have become needed. */
  schedule(): void {
    if (this.isScheduled || !this.isNeeded()) return;
    this.isScheduled = true;
    this.clock.after(this.intervalMs, () => {
      this.isScheduled = false;
      this.check();
      this.schedule();
    });
  }
}

export interface WaitRules<Owner, Waiter> {
  hasRoom(waiter: Waiter, owner: Owner): boolean;
  /** Called when a waiter that has room has left the queue. It must not throw. */
  start(waiter: Waiter): void;
  /** Called after one or more waiters have been started together. */
  onStarted?(): void;
  /** Whether a waiter without room holds up those behind it, because it might otherwise never find enough. Default: no. */
  keepsOrder?(): boolean;
  readonly checkMs: number;
  /** Called at that interval while anything waits, for example to expire waiters. */
  check(): void;
  /** Whether the checks go on although nothing waits. Default: no. */
  needsChecks?(): boolean;
}

/** The work that waits for memory. Its owners take turns, and each owner's work keeps its order. */
export class WaitQueue<Owner, Waiter> extends RoundRobinQueue<Owner, Waiter> {
  /** Whether room has become free, and the waiters have yet to get it. New work must not take that room. */
  isStartScheduled = false;
  private readonly clock: WaitClock;
  private readonly rules: WaitRules<Owner, Waiter>;
  private readonly checks: RegularCheck;
  private isStarting = false;

  constructor(clock: WaitClock, rules: WaitRules<Owner, Waiter>) {
    super();
    this.clock = clock;
    this.rules = rules;
    const isNeeded = (): boolean => !this.isEmpty || rules.needsChecks?.() === true;
    this.checks = new RegularCheck(clock, rules.checkMs, isNeeded, () => rules.check());
  }

  override add(owner: Owner, waiter: Waiter): void {
    super.add(owner, waiter);
    this.checks.schedule();
  }

  /** Call this when `needsChecks` has become true. */
  scheduleCheck(): void {
    this.checks.schedule();
  }

  /** Starts the waiters that have room. */
  startWaiting(): void {
    // Starting a waiter can free room, which calls this method again.
    if (this.isStarting || this.isEmpty) return;
    const { rules } = this;
    let hasStarted = false;
    this.isStarting = true;
    for (const waiter of this.takeWhile((owner, next) => rules.hasRoom(next, owner), rules.keepsOrder?.())) {
      rules.start(waiter);
      hasStarted = true;
    }
    this.isStarting = false;
    if (hasStarted) rules.onStarted?.();
  }

  /** Starts the waiters after the current work, which may be the work that has freed the room. */
  scheduleStart(): void {
    if (this.isStartScheduled || this.isEmpty) return;
    this.isStartScheduled = true;
    this.clock.endOfTurn(() => {
      this.isStartScheduled = false;
      this.startWaiting();
    });
  }
}
