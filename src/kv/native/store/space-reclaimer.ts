import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { DeletionPurger } from "./deletion-purger.ts";
import { FileShrinker } from "./file-shrinker.ts";
import type { RecordStore } from "./format/record-store.ts";
import { HistoryCleaner } from "./history-cleaner.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { RecordCheck } from "./record-check.ts";

/**
 * Frees the space of data that is no longer visible. Each step is atomic, and durable when it resolves. Steps
 * run one at a time; cleaning and purging do not run while a checkpoint is being written or a snapshot is
 * open.
 */
export class SpaceReclaimer {
  readonly check: RecordCheck;
  /** The number of records removed since startup that earlier cleaning had missed (see `RecordCheck`). */
  straysRemoved = 0;
  private readonly checkpoints: CheckpointWriter;
  private readonly cleaner: HistoryCleaner;
  private readonly purger: DeletionPurger;
  private readonly shrinker: FileShrinker;
  private readonly onRemoved: (bytes: number) => void;

  /**
   * @param onRemoved called with the size of the removed records
   * @param purgedMin the minimum number of deleted keys that justifies a purge. Default: see `DeletionPurger`.
   */
  constructor(
    records: RecordStore,
    cold: ColdReads,
    checkpoints: CheckpointWriter,
    index: KeyIndex,
    onRemoved: (bytes: number) => void,
    purgedMin?: number,
  ) {
    this.check = new RecordCheck(cold, checkpoints, index);
    this.checkpoints = checkpoints;
    this.cleaner = new HistoryCleaner(cold, checkpoints, index);
    this.purger = new DeletionPurger(checkpoints, index, purgedMin);
    this.shrinker = new FileShrinker(records, cold, checkpoints);
    this.onRemoved = onRemoved;
  }

  /** A counter that increases with every step of cleaning or purging, and with every write of a received snapshot. */
  get steps(): number {
    return this.checkpoints.otherWrites;
  }

  /** The revision up to which the records that were superseded by then have been removed from the disk. */
  get cleanedRevision(): number {
    return this.checkpoints.history.cleaned;
  }

  /** Compacted history is still on disk, and a checkpoint has recorded that it is not needed. */
  get isToBeCleaned(): boolean {
    return this.cleaner.isDue || (this.check.strays.size > 0 && !this.checkpoints.isForeign);
  }

  /**
   * Removes a batch of compacted history, scanning at most `records` records. Rejects with StoreDamagedError or
   * CheckpointError.
   * @param mayRemove see `HistoryCleaner.step`
   * @param coldRemovals see `CheckpointWriter.removalsMax`
   */
  async clean(records?: number, mayRemove?: () => boolean, coldRemovals?: number): Promise<void> {
    const strays = [...this.check.strays];
    if (strays.length === 0) return this.onRemoved(await this.cleaner.step(records, mayRemove, coldRemovals));
    this.onRemoved(await this.checkpoints.clean(strays, Number.POSITIVE_INFINITY, {}));
    for (const stray of strays) this.check.strays.delete(stray);
    this.straysRemoved += strays.length;
  }

  /** Whether enough keys were deleted to make purging their tombstones worthwhile. */
  get hasDeleted(): boolean {
    return this.purger.hasEnough;
  }

  /**
   * Returns whether there are deleted keys to purge.
   * @param known the revision that every member's checkpoint has reached, as has the saved key index if there is one
   */
  isToBePurged(known: number): boolean {
    return this.purger.isDue(known);
  }

  /** See `DeletionPurger.heldBytes`. */
  heldBytes(known: number): number {
    return this.purger.heldBytes(known);
  }

  /** See `DeletionPurger.hasDeletionAfter`. */
  hasDeletionAfter(revision: number): boolean {
    return this.purger.hasDeletionAfter(revision);
  }

  /** Purges a batch of deleted keys. Rejects with StoreDamagedError or CheckpointError. */
  async purge(known: number, coldRemovals?: number): Promise<void> {
    this.onRemoved(await this.purger.step(known, coldRemovals));
  }

  /** The file is much larger than its contents need. */
  get isLoose(): boolean {
    return this.shrinker.isDue;
  }

  /** Rewrites the store's file without its free space, while checkpoints continue. See `FileShrinker.run`. */
  shrink(pause: () => Promise<void>): Promise<boolean> {
    return this.shrinker.run(pause);
  }
}
