import { stepByStep } from "../../../../base/steps.ts";
import type { ColdReads } from "../cold/cold-reads.ts";
import { BACKGROUND } from "../cold/disk-queue.ts";
import { keyOfRecord } from "../format/wire-pair.ts";
import { visitChangedKeys } from "../index/changed-keys.ts";
import type { KeyIndex } from "../index/key-index.ts";
import { requireRecord } from "../recover-store.ts";

/** The records that one step of a search reads. The first of them is usually the result. */
const SLICE_RECORDS = 64;
const SLICE_BYTES = 1 << 20;
/** A search reads one more slice for this many keys, before it asks the index. That takes about as long. */
const KEYS_PER_SLICE = 20_000;

export type RecordFilter = (revision: number, item: Uint8Array) => boolean;

/**
 * Selects the records that will remain when the store has been cleaned up to a horizon. The index must have reached
 * that revision, and no later history may be removed while this object is in use.
 */
export class KeptRecords {
  private readonly records: ColdReads;
  private readonly index: KeyIndex;
  private readonly horizon: number;

  constructor(records: ColdReads, index: KeyIndex, horizon: number) {
    this.records = records;
    this.index = index;
    this.horizon = horizon;
  }

  /** Returns a function that accepts the kept records of one slice, and throws StoreDamagedError for a damaged record. */
  filter(): RecordFilter {
    const { records, index, horizon } = this;
    // The lookup is remembered, because it is slow for a key with millions of versions.
    const keptByRef = new Map<number, number>();
    return (revision, item) => {
      if (revision >= horizon) return true;
      requireRecord(item, records.path, revision);
      const ref = index.find(keyOfRecord(item));
      const kept = keptByRef.get(ref) ?? Math.abs(index.changeAt(ref, horizon));
      if (revision >= kept) return true;
      keptByRef.set(ref, kept);
      return false;
    };
  }

  /**
   * Skips the superseded records from `first` on, and returns the revision after them. The time for that depends on the
   * number of keys, and not on the size of those records. Rejects with StoreDamagedError.
   * @param pause yields to other work
   */
  async seek(first: number, pause: () => Promise<void>): Promise<number> {
    let next = first;
    for (let keys = 0; keys <= this.index.size; keys += KEYS_PER_SLICE) {
      const slice = await this.records.read(BACKGROUND, () => this.seekInSlice(next));
      next = slice.next;
      if (slice.isFound) return next;
      await pause();
    }
    return this.seekInIndex(next, pause);
  }

  private seekInSlice(first: number): { readonly next: number; readonly isFound: boolean } {
    const isKept = this.filter();
    let next = first;
    let count = 0;
    let bytes = 0;
    let isFull = false;
    const skip = (revision: number, item: Uint8Array): boolean => {
      if (isKept(revision, item)) return false;
      next = revision + 1;
      count += 1;
      bytes += item.length;
      isFull = count >= SLICE_RECORDS || bytes >= SLICE_BYTES;
      return !isFull;
    };
    this.records.scan(first, this.horizon, skip, SLICE_RECORDS);
    return { next, isFound: !isFull };
  }

  private async seekInIndex(first: number, pause: () => Promise<void>): Promise<number> {
    const { index, horizon } = this;
    let found = horizon;
    const consider = (ref: number): void => {
      const kept = Math.abs(index.changeAt(ref, horizon));
      if (kept >= first) found = Math.min(found, kept);
    };
    await stepByStep(visitChangedKeys(index, first - 1, consider), pause);
    return found;
  }
}
