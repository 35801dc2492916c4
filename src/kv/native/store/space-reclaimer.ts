import { REMOVAL_URGENT_SCALE } from "../policy.ts";
import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { FileShrinker } from "./file-shrinker.ts";
import type { RecordStore } from "./format/record-store.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { RecordCheck } from "./record-check.ts";
import { DeletionPurger } from "./removal/deletion-purger.ts";
import type { HashMarks } from "./removal/hash-marks.ts";
import { HistoryCleaner } from "./removal/history-cleaner.ts";
import { RemovalList } from "./removal/removal-list.ts";
import type { StepResult, StepTerms } from "./removal/removal-step.ts";

const ALWAYS = (): boolean => true;
const AT_FULL_SPEED: StepTerms = { scale: REMOVAL_URGENT_SCALE, mayRemove: ALWAYS };

/**
 * Frees the space of data that is no longer visible. Each step is atomic, and durable when it resolves. Steps
 * run one at a time; cleaning and purging do not run while a checkpoint is being written or a snapshot is
 * open.
 */
export class SpaceReclaimer {
  readonly check: RecordCheck;
  /** The number of records removed since startup that earlier cleaning had missed (see `RecordCheck`). */
  straysRemoved = 0;
  /** The number of steps of cleaning and purging since startup. */
  steps = 0;
  readonly marks: HashMarks;
  private readonly cold: ColdReads;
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
    marks: HashMarks,
    onRemoved: (bytes: number) => void,
    purgedMin?: number,
  ) {
    this.check = new RecordCheck(cold, checkpoints, index);
    this.marks = marks;
    this.cold = cold;
    this.checkpoints = checkpoints;
    this.cleaner = new HistoryCleaner({ records: cold, index, marks }, checkpoints);
    this.purger = new DeletionPurger(cold, checkpoints, index, purgedMin);
    this.shrinker = new FileShrinker(records, cold, checkpoints);
    this.onRemoved = onRemoved;
  }

  /** The memory for the lists of the passes in progress. */
  get memoryBytes(): number {
    return this.cleaner.memoryBytes + this.purger.memoryBytes;
  }

  /** Whether purging should wait: for the end of a pass of cleaning, or for the removal of strays. */
  get cleansFirst(): boolean {
    return this.cleaner.isInPass || this.check.strays.size > 0;
  }

  /** Discards the plans of cleaning and purging, because a snapshot has replaced the store. */
  abandonPasses(): void {
    this.cleaner.abandonPass();
    this.purger.abandonPass();
  }

  /** The revision up to which the records that were superseded by then have been removed from the disk. */
  get cleanedRevision(): number {
    return this.checkpoints.history.cleaned;
  }

  /** Compacted history is still on disk, and a checkpoint has recorded that it is not needed. */
  get isToBeCleaned(): boolean {
    return this.cleaner.isDue || (this.check.strays.size > 0 && !this.checkpoints.isForeign);
  }

  /** Takes one step in removing compacted history. See `HistoryCleaner.step`. */
  async clean(terms: StepTerms = AT_FULL_SPEED): Promise<StepResult> {
    // Cleaning removes the deletions of keys that were written again, and an interrupted purge may have listed them.
    if (this.purger.isInPass) this.purger.abandonPass();
    const step = this.check.strays.size > 0 ? this.removeStrays(terms) : this.cleaner.step(terms);
    return this.noteStep(await step);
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

  /** Takes one step in purging deleted keys. See `DeletionPurger.step`. */
  async purge(known: number, terms: StepTerms = AT_FULL_SPEED): Promise<StepResult> {
    return this.noteStep(await this.purger.step(known, terms));
  }

  /** The file is much larger than its contents need. */
  get isLoose(): boolean {
    return this.shrinker.isDue;
  }

  /** Rewrites the store's file without its free space, while checkpoints continue. See `FileShrinker.run`. */
  shrink(pause: () => Promise<void>): Promise<boolean> {
    return this.shrinker.run(pause);
  }

  private async removeStrays({ scale, mayRemove }: StepTerms): Promise<StepResult> {
    const { strays } = this.check;
    const listed = [...strays];
    const list = new RemovalList(this.cold, Number.POSITIVE_INFINITY);
    for (const stray of listed) list.add(stray);
    const batch = await list.nextBatch(scale, ALWAYS);
    if (!mayRemove()) return { listedBytes: 0, removedBytes: 0 };
    await this.checkpoints.remove(batch, {});
    for (const stray of listed) if (stray < batch.next) strays.delete(stray);
    this.straysRemoved += batch.removed.length;
    return { listedBytes: 0, removedBytes: batch.removedBytes };
  }

  private noteStep(result: StepResult): StepResult {
    this.steps += 1;
    this.onRemoved(result.removedBytes);
    return result;
  }
}
