import { durationText } from "../../../base/duration.ts";
import { Deadline } from "../../../kv/platform/deadline.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";

const FIRST_PAUSE_MS = 1_000;
const LONGEST_PAUSE_MS = 30_000;

/** The pause before a failed command is run again. It doubles with each retry. */
export class RetryPause {
  private pauseMs = FIRST_PAUSE_MS;
  private isScheduled = false;
  private due: Deadline | undefined;

  /** Schedules a retry unless one is pending, and returns the end of the message that reports the failure. */
  schedule(): string {
    this.isScheduled = true;
    return `it is run again after a pause of up to ${durationText(this.pauseMs)}`;
  }

  /** Cancels the retry, because nothing is left that has failed. */
  reset(): void {
    this.pauseMs = FIRST_PAUSE_MS;
    this.isScheduled = false;
    this.due = undefined;
  }

  /** Settles like `next`, or resolves to "retry" if a retry is due first. `next` then continues. */
  async or<Next extends object>(next: Promise<Next>): Promise<Next | "retry"> {
    if (!this.isScheduled) return next;
    // The pause begins only now, so that a long series of failing runs leaves time for new changes.
    this.due ??= new Deadline(processClock, this.pauseMs);
    const hasPassed = this.due.hasPassed;
    const first = await this.due.race(next);
    // Prefer an overdue retry, so that a steady stream of changes cannot postpone it.
    if (first !== undefined && !hasPassed) return first;
    this.isScheduled = false;
    this.due = undefined;
    this.pauseMs = Math.min(2 * this.pauseMs, LONGEST_PAUSE_MS);
    return "retry";
  }
}
