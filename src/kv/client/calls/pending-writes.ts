import { Tasks } from "./tasks.ts";

/** Counts writes in progress, so that the release of a lock can wait for the writes that were started under it. */
export class PendingWrites {
  /** Counts the writes that began in the current period. */
  private latest = new Tasks();
  private period = 0;
  /** For each earlier period that still has writes, a promise of their end. */
  private readonly unfinished = new Map<number, Promise<unknown>>();

  /** Counts a write until the returned function is called. */
  begin(): () => void {
    this.latest.begin();
    return this.latest.end;
  }

  /** Counts a write that consists of several calls, and returns its outcome. */
  track<Result>(write: Promise<Result>): Promise<Result> {
    return this.latest.track(write);
  }

  /** Separates the writes that begin from now on from the earlier ones. Returns the argument for `since`. */
  mark(): number {
    const { latest, period, unfinished } = this;
    if (latest.isIdle) return period;
    unfinished.set(
      period,
      latest.idle().then(() => unfinished.delete(period)),
    );
    this.latest = new Tasks();
    return ++this.period;
  }

  /** Resolves when the writes that began between `mark` and now have ended. Returns undefined if there are none. */
  since(mark: number): Promise<unknown> | undefined {
    this.mark();
    const ends = [...this.unfinished].filter(([period]) => period >= mark).map(([, end]) => end);
    return ends.length === 0 ? undefined : Promise.all(ends);
  }
}
