import type { LogIndex } from "../../../../raft/index.ts";
import type { Log } from "../../log/log.ts";

/** The checkpoint is not to be written after all. */
export class WaitEndedError extends Error {}

/**
 * Holds back a checkpoint until the log on this disk has come as far. A restart would otherwise find a log that ends
 * too early, or is in an earlier term than one in which this server knows an entry to be committed.
 *
 * What is applied was committed by the fastest disks. On a slower one the log is behind for as long as writes keep
 * coming, so a checkpoint cannot wait for a moment when it is level: it takes the state of now, and is written later.
 */
export class LogWait {
  private readonly log: Pick<Log, "durableIndex" | "isTermDurable" | "full">;
  private waiting: { readonly index: LogIndex; resolve(): void; reject(error: Error): void } | undefined;

  constructor(log: Pick<Log, "durableIndex" | "isTermDurable" | "full">) {
    this.log = log;
  }

  isDurable(index: LogIndex): boolean {
    return this.log.durableIndex >= index && this.log.isTermDurable;
  }

  /**
   * One at a time.
   * @returns undefined when there is nothing to wait for
   * @throws WaitEndedError (the promise)
   */
  until(index: LogIndex): Promise<void> | undefined {
    if (this.isDurable(index)) return undefined;
    return new Promise((resolve, reject) => {
      this.waiting = { index, resolve, reject };
    });
  }

  /** To be called when the log may have come further. A full one may never, and cleaning must not wait behind it. */
  look(): void {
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
