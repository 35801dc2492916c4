import { timerDelay } from "../../base/timer-delay.ts";

/**
 * A single timer for any number of deadlines. It fires at the earliest, and its owner then checks them all. Deadlines
 * are never cancelled, so a call that finishes in time costs no timer operation.
 */
export class DeadlineTimer {
  private readonly onDue: (nowMs: number) => void;
  private timer: NodeJS.Timeout | undefined;
  private armedForMs = Number.POSITIVE_INFINITY;
  private keepsProcess = true;

  /**
   * @param onDue  called at the earliest deadline, with `performance.now()`. It must call `arm` again for any remaining
   *   deadlines.
   */
  constructor(onDue: (nowMs: number) => void) {
    this.onDue = onDue;
  }

  /** Ensures that `onDue` is called at `deadlineMs` or sooner. An infinite deadline is ignored. */
  arm(deadlineMs: number, nowMs: number): void {
    if (deadlineMs >= this.armedForMs) return;
    clearTimeout(this.timer);
    this.armedForMs = deadlineMs;
    const delayMs = timerDelay(Math.max(Math.ceil(deadlineMs - nowMs), 1));
    this.timer = setTimeout(() => this.due(), delayMs);
    if (!this.keepsProcess) this.timer.unref();
  }

  /** Makes the timer keep the process running, which is the default. */
  ref(): void {
    if (this.keepsProcess) return;
    this.keepsProcess = true;
    this.timer?.ref();
  }

  /** Lets the process exit even if the timer is set. */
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
    // Defer `onDue` until pending I/O is handled, so that replies that arrived during a process pause do not time out.
    setImmediate(() => this.onDue(performance.now()));
  }
}
