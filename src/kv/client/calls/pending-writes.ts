import { Tasks } from "./tasks.ts";

/** Counts writes in progress, so that the release of a lock can wait for the writes that were started before it. */
export class PendingWrites {
  /**
   * Counts the writes that began since `earlier()` was last called. All older writes together count as one more task.
   */
  private latest = new Tasks();

  /** Counts a write until the returned function is called. */
  begin(): () => void {
    this.latest.begin();
    return this.latest.end;
  }

  /** Counts a write that consists of several calls, and returns its outcome. */
  track<Result>(write: Promise<Result>): Promise<Result> {
    return this.latest.track(write);
  }

  /** Resolves when the writes that are now in progress have succeeded or failed. Returns undefined if there are none. */
  earlier(): Promise<void> | undefined {
    if (this.latest.isIdle) return undefined;
    const ended = this.latest.idle();
    this.latest = new Tasks();
    return this.latest.track(ended);
  }
}
