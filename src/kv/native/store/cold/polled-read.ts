import type { ColdReads } from "./cold-reads.ts";
import { BACKGROUND } from "./disk-queue.ts";

/** Periodic background work that reads the store. Polls do nothing while an earlier one waits for the disk. */
export class PolledRead {
  private isWaiting = false;
  private failure: { readonly error: unknown } | undefined;

  /** Runs `read` as `ColdReads.read` does. If it fails after a wait, the next poll throws its error. */
  poll(cold: ColdReads, read: () => void): void {
    if (this.failure !== undefined) throw this.failure.error;
    if (this.isWaiting) return;
    const done = cold.read(BACKGROUND, read);
    if (done instanceof Promise) void this.waitFor(done);
  }

  private async waitFor(done: Promise<void>): Promise<void> {
    this.isWaiting = true;
    try {
      await done;
    } catch (error) {
      this.failure = { error };
    }
    this.isWaiting = false;
  }
}
