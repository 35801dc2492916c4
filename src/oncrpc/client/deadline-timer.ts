import { timerDelay } from "../../base/timer-delay.ts";

/**
 * One timer for any number of deadlines: it is set for the earliest, and whoever owns the deadlines looks at
 * all of them when it goes off. Deadlines that are met cost nothing, since they are never cancelled.
 */
export class DeadlineTimer {
  private readonly onDue: (nowMs: number) => void;
  private timer: NodeJS.Timeout | undefined;
  private armedForMs = Number.POSITIVE_INFINITY;
  private keepsProcess = true;

  /**
   * @param onDue  called at the earliest deadline, which is then forgotten; it arms the timer for what is
   *   left. `nowMs` is on the clock of `performance.now()`
   */
  constructor(onDue: (nowMs: number) => void) {
    this.onDue = onDue;
  }

  /** Makes sure of a call at `deadlineMs`, or sooner. An infinite deadline needs none. */
  arm(deadlineMs: number, nowMs: number): void {
    if (deadlineMs >= this.armedForMs) return;
    clearTimeout(this.timer);
    this.armedForMs = deadlineMs;
    const delayMs = timerDelay(Math.max(Math.ceil(deadlineMs - nowMs), 1));
    this.timer = setTimeout(() => this.due(), delayMs);
    if (!this.keepsProcess) this.timer.unref();
  }

  /** From now on the timer keeps the process running, as it does at first. */
  ref(): void {
    if (this.keepsProcess) return;
    this.keepsProcess = true;
    this.timer?.ref();
  }

  /** From now on the process may end; nobody waits for a deadline. */
  unref(): void {
    this.keepsProcess = false;
    this.timer?.unref();
  }

  /** Forgets all deadlines, so that the process can end. */
  stop(): void {
    clearTimeout(this.timer);
    this.armedForMs = Number.POSITIVE_INFINITY;
  }

  private due(): void {
    this.armedForMs = Number.POSITIVE_INFINITY;
    // After a process pause, replies that arrived in time may be unread. Let them be read before `onDue`.
    setImmediate(() => this.onDue(performance.now()));
  }
}
