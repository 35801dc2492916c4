import { violated } from "../../platform/invariant.ts";
import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { KeyIndex } from "./index/key-index.ts";

/** Keys removed in one transaction, which takes a few milliseconds. */
const SLICE_KEYS = 1000;
/** The minimum number of deleted keys that justifies a purge pass. */
const KEYS_MIN = 1000;
const FIRST_KEY = new Uint8Array(0);

/**
 * Purges deleted keys. Cleaning history keeps a key's deletion record, so that a returning server learns of
 * the deletion from a snapshot. The record can go once every member has it in a checkpoint.
 */
export class DeletionPurger {
  private readonly checkpoints: CheckpointWriter;
  private readonly index: KeyIndex;
  private readonly keysMin: number;
  /** The key at which the current pass continues, or null if no pass is in progress. */
  private next: Uint8Array | null = null;
  /** This pass purges deletions up to this revision. */
  private end = 0;

  /** @param keysMin the minimum number of deleted keys that justifies a pass */
  constructor(checkpoints: CheckpointWriter, index: KeyIndex, keysMin: number = KEYS_MIN) {
    this.checkpoints = checkpoints;
    this.index = index;
    this.keysMin = keysMin;
  }

  /** Whether enough keys were deleted to make purging their tombstones worthwhile. */
  get hasEnough(): boolean {
    return this.index.deletedCount >= this.keysMin;
  }

  /**
   * Returns whether a purge pass should start or continue.
   * @param known the revision that every member's checkpoint has reached, as has the saved key index if there is one
   */
  isDue(known: number): boolean {
    if (this.checkpoints.isForeign) return false;
    const { purgedUntil } = this.checkpoints.history;
    // The first purge after a restart needs no minimum of new revisions, because the restart may have interrupted a
    // purge.
    const mayBeUnfinished = this.end === 0 && purgedUntil > 0;
    return this.next !== null || this.endFor(known) >= purgedUntil + (mayBeUnfinished ? 0 : this.keysMin);
  }

  /**
   * Returns the memory of the deleted keys that remain because a checkpoint has reached only `known`. Returns 0 while
   * earlier deletions still await compaction or purging, because the index does not count them separately.
   */
  heldBytes(known: number): number {
    const hasStopped = this.hasEnough && this.checkpoints.history.cleaned > known && !this.isDue(known);
    return hasStopped ? this.index.deletedMemoryBytes : 0;
  }

  /** Returns whether the index has a key that was deleted after `revision`. */
  hasDeletionAfter(revision: number): boolean {
    return this.index.hasDeleted(FIRST_KEY, undefined, revision);
  }

  /**
   * Purges the next batch of deleted keys, atomically and durably. Rejects with StoreDamagedError or CheckpointError.
   * @param coldRemovals see `CheckpointWriter.removalsMax`
   * @returns the size of the removed records
   */
  async step(known: number, coldRemovals?: number): Promise<number> {
    const { checkpoints, index } = this;
    if (this.next === null) {
      this.end = this.endFor(known);
      this.next = FIRST_KEY;
    }
    const { deletions, next } = this.nextSlice(this.next, checkpoints.removalsMax(coldRemovals));
    const { purgedUntil, cleaned } = checkpoints.history;
    if (this.end > cleaned)
      violated("a deletion is purged only after the values before it", { end: this.end, cleaned });
    const removedBytes = await checkpoints.clean(deletions.values(), purgedUntil, { purgedUntil: this.end });
    for (const [ref, revision] of deletions) index.remove(ref, revision);
    this.next = next;
    return removedBytes;
  }

  /** Returns the last revision that may be purged. The newest record is kept, since it marks the store's revision. */
  private endFor(known: number): number {
    const { history, saved } = this.checkpoints;
    return !this.hasEnough ? 0 : Math.min(known, history.cleaned, saved.revision - 1);
  }

  /** Returns the next batch to purge, as a map from key ref to deletion revision, and the key to continue from. */
  private nextSlice(
    from: Uint8Array,
    removalsMax: number,
  ): {
    readonly deletions: ReadonlyMap<number, number>;
    readonly next: Uint8Array | null;
  } {
    const { index, end } = this;
    const deletions = new Map<number, number>();
    let next: Uint8Array | null = null;
    let looked = 0;
    index.walkDeleted(from, (ref) => {
      if (looked === SLICE_KEYS || deletions.size >= removalsMax) {
        next = index.entries.key(ref).slice();
        return false;
      }
      looked += 1;
      const revision = index.entries.recordRevision(ref);
      if (revision <= end) deletions.set(ref, revision);
      return true;
    });
    return { deletions, next };
  }
}
