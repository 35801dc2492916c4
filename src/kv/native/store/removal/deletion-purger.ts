import { StoreRecordKind } from "../../../gen/store.ts";
import { violated } from "../../../platform/invariant.ts";
import { changeCodec } from "../../../record-format/change-codec.ts";
import { decodeVerified } from "../../../record-format/record-codec.ts";
import type { CheckpointWriter } from "../checkpoint-writer.ts";
import type { ColdReads } from "../cold/cold-reads.ts";
import type { KeyIndex } from "../index/key-index.ts";
import { RemovalList } from "./removal-list.ts";
import type { StepResult, StepTerms } from "./removal-step.ts";

/** The deleted keys that a short step examines, which takes about a millisecond. */
const SLICE_KEYS = 2_000;
/** The minimum number of deleted keys that justifies a purge pass. */
const KEYS_MIN = 1000;
const FIRST_KEY = new Uint8Array(0);

/** A pass lists deletions from the index, and removes them whenever its list is full or the index has no more. */
interface Pass {
  /** The pass purges deletions up to this revision. */
  readonly end: number;
  readonly list: RemovalList;
  /** The key at which the listing continues, or null if it has ended. */
  nextKey: Uint8Array | null;
  isRemoving: boolean;
}

/**
 * Purges deleted keys. Cleaning history keeps a key's deletion record, so that a returning server learns of
 * the deletion from a snapshot. The record can go once every member has it in a checkpoint.
 */
export class DeletionPurger {
  private readonly records: ColdReads;
  private readonly checkpoints: CheckpointWriter;
  private readonly index: KeyIndex;
  private readonly keysMin: number;
  private pass: Pass | undefined;
  private hasCompletedPass = false;

  /** @param keysMin the minimum number of deleted keys that justifies a pass */
  constructor(
    records: ColdReads,
    checkpoints: CheckpointWriter,
    index: KeyIndex,
    keysMin: number = KEYS_MIN,
  ) {
    this.records = records;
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
    const mayBeUnfinished = !this.hasCompletedPass && purgedUntil > 0;
    return (
      this.pass !== undefined || this.endFor(known) >= purgedUntil + (mayBeUnfinished ? 0 : this.keysMin)
    );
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

  get isInPass(): boolean {
    return this.pass !== undefined;
  }

  get memoryBytes(): number {
    return this.pass?.list.memoryBytes ?? 0;
  }

  abandonPass(): void {
    this.pass = undefined;
    this.hasCompletedPass = false;
  }

  /**
   * Continues to list deleted keys, or purges a batch of them, atomically and durably. Rejects with StoreDamagedError or
   * CheckpointError.
   */
  async step(known: number, terms: StepTerms): Promise<StepResult> {
    this.pass ??= {
      end: this.endFor(known),
      list: new RemovalList(this.records, this.checkpoints.history.purgedUntil),
      nextKey: FIRST_KEY,
      isRemoving: false,
    };
    const { pass } = this;
    if (!pass.isRemoving) this.listSlice(pass, terms.scale * SLICE_KEYS);
    return { listedBytes: 0, removedBytes: pass.isRemoving ? await this.removeBatch(pass, terms) : 0 };
  }

  /** Returns the last revision that may be purged. The newest record is kept, since it marks the store's revision. */
  private endFor(known: number): number {
    const { history, saved } = this.checkpoints;
    return !this.hasEnough ? 0 : Math.min(known, history.cleaned, saved.revision - 1);
  }

  private listSlice(pass: Pass, keysMax: number): void {
    const { index } = this;
    const from = pass.nextKey!;
    let looked = 0;
    pass.nextKey = null;
    index.walkDeleted(from, (ref) => {
      if (looked++ === keysMax) {
        pass.nextKey = index.entries.key(ref).slice();
        return false;
      }
      const revision = index.entries.recordRevision(ref);
      if (revision <= pass.end) pass.list.add(revision);
      return true;
    });
    pass.isRemoving = pass.nextKey === null || pass.list.isFull;
  }

  private async removeBatch(pass: Pass, { scale, mayRemove }: StepTerms): Promise<number> {
    const { checkpoints, index } = this;
    const { list, end } = pass;
    const { cleaned } = checkpoints.history;
    /** Maps the ref of each key in the batch to the revision of its deletion. */
    const deletions = new Map<number, number>();
    const batch = await list.nextBatch(scale, (record, item) => {
      const { kind, key } = decodeVerified(changeCodec, item, 0, item.length);
      if (kind !== StoreRecordKind.STORE_DELETE) violated("only deletions are purged", { record });
      if (record > cleaned)
        violated("a deletion is purged only after the values before it", { record, cleaned });
      const ref = index.find(key);
      // If the key has been written again since it was listed, a later compaction removes the deletion.
      if (index.entries.recordRevision(ref) !== record) return false;
      deletions.set(ref, record);
      return true;
    });
    if (!mayRemove()) return 0;
    await checkpoints.remove(batch, { purgedUntil: end });
    for (const [ref, record] of deletions) index.remove(ref, record);
    list.drop(batch);
    pass.isRemoving = !list.isEmpty;
    if (list.isEmpty && pass.nextKey === null) {
      this.pass = undefined;
      this.hasCompletedPass = true;
    }
    return batch.removedBytes;
  }
}
