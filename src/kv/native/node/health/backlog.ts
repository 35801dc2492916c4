import { BACKLOG_RELEASED_SHARE, BACKLOG_UNPACED_SHARE } from "../../policy.ts";
import type { MvccStore } from "../../store/mvcc-store.ts";

/**
 * Limits the changes that are held in memory until a checkpoint has written them.
 *
 * A checkpoint frees its memory only when it ends, which can take a minute on a slow disk. The last part of the room
 * is therefore released gradually, so that writers slow down instead of stopping abruptly.
 */
export class Backlog {
  private readonly store: Pick<MvccStore, "uncheckpointedBytes">;
  private readonly limitBytes: () => number;
  /** The share of the limit that writers may fill. */
  private releasedShare = BACKLOG_UNPACED_SHARE;

  constructor(store: Pick<MvccStore, "uncheckpointedBytes">, limitBytes: () => number) {
    this.store = store;
    this.limitBytes = limitBytes;
  }

  get isHigh(): boolean {
    return this.store.uncheckpointedBytes >= BACKLOG_UNPACED_SHARE * this.limitBytes();
  }

  get isFull(): boolean {
    return this.store.uncheckpointedBytes >= this.limitBytes();
  }

  /** How many more bytes writers may add now. They must wait while it is not positive. */
  get roomBytes(): number {
    return this.releasedShare * this.limitBytes() - this.store.uncheckpointedBytes;
  }

  poll(): void {
    if (this.isHigh) this.releasedShare += BACKLOG_RELEASED_SHARE * (1 - this.releasedShare);
    else this.releasedShare = BACKLOG_UNPACED_SHARE;
  }
}
