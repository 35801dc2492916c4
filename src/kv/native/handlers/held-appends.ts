import type { EntryRun } from "../../../raft/index.ts";
import type { Log } from "../log/log.ts";
import { HELD_BYTES_MAX } from "../policy.ts";

/** Delays a leader's entries, in order, until the log knows whether it has room for them. */
export class HeldAppends {
  private readonly log: Pick<Log, "pendingRoomFor">;
  private pending: Promise<void> | undefined;
  private heldBytes = 0;

  constructor(log: Pick<Log, "pendingRoomFor">) {
    this.log = log;
  }

  get isOverfull(): boolean {
    return this.heldBytes > HELD_BYTES_MAX;
  }

  /** Returns the promise that the entries must wait for, if any. */
  hold({ dataBytes, length }: EntryRun): Promise<void> | undefined {
    if (this.pending === undefined) {
      this.pending = this.log.pendingRoomFor(dataBytes, length);
      void this.pending?.then(() => {
        this.pending = undefined;
        this.heldBytes = 0;
      });
    }
    if (this.pending !== undefined) this.heldBytes += dataBytes;
    return this.pending;
  }
}
