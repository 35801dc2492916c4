import type { LogIndex } from "../../../../raft/index.ts";
import type { Log } from "../../log/log.ts";

/** Cancels a checkpoint that was waiting for the log to become durable. */
export class WaitEndedError extends Error {}

/**
 * Delays a checkpoint until the local log is durable up to the checkpoint's index. Otherwise a restart could find a log
 * that ends too early, or whose term is older than one in which this server saw an entry committed.
 *
 * Entries are committed by the fastest disks, so on a slower disk the log lags behind the applied index for as long as
 * writes continue. A checkpoint therefore captures the current state, and is written once the log has reached it.
 */
export class LogWait {
  private readonly log: Pick<Log, "durableIndex" | "isTermDurable" | "full">;
  private waiting: { readonly index: LogIndex; resolve(): void; reject(error: Error): void } | undefined;
  /** The last applied entry that was seen to be durable. A later term, which a full log cannot store, does not affect it. */
  private loggedIndex: LogIndex = 0;

  constructor(log: Pick<Log, "durableIndex" | "isTermDurable" | "full">) {
    this.log = log;
  }

  isDurable(index: LogIndex): boolean {
    return index <= this.loggedIndex || (this.log.durableIndex >= index && this.log.isTermDurable);
  }

  noteApplied(index: LogIndex): void {
    if (this.isDurable(index)) this.loggedIndex = index;
  }

  /**
   * Waits until the log is durable up to `index`. Only one wait may be pending at a time.
   * @returns a promise that rejects with WaitEndedError if it is cancelled, or undefined if no wait is needed
   */
  until(index: LogIndex): Promise<void> | undefined {
    if (this.isDurable(index)) return undefined;
    return new Promise((resolve, reject) => {
      this.waiting = { index, resolve, reject };
    });
  }

  /**
   * Resolves the wait if the log has caught up. Cancels it if the disk is full, because the log may then never catch
   * up, and the checkpoint would block the removal of old history.
   */
  poll(): void {
    if (this.waiting === undefined) return;
    if (this.isDurable(this.waiting.index)) {
      this.waiting.resolve();
      this.waiting = undefined;
    } else if (this.log.full) {
      this.end();
    }
  }

  end(): void {
    this.waiting?.reject(new WaitEndedError());
    this.waiting = undefined;
  }
}
