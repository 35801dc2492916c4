import type { KeyEntries } from "./key-entries.ts";
import { headOf } from "./key-head.ts";

/**
 * Refs of keys in the order of the keys' bytes.
 *
 * All keys here share a prefix. Beside each ref are the next four bytes of its key, so that a search seldom
 * has to look at the keys themselves, which lie all over the memory.
 */
export class SortedRefs {
  count = 0;
  /** The highest client-visible mod_revision of these keys. It stays 0 unless `tracksNewest` is set. */
  newest = 0;
  /** No record of these keys is newer than this one. Removing a key does not lower it. */
  lastRecord = 0;
  /** The id that a `BlockLocator` has given to this block, or 0. */
  id = 0;
  private readonly tracksNewest: boolean;
  private readonly entries: KeyEntries;
  private refs: Uint32Array;
  private heads: Uint32Array;
  /** All keys share at least this many leading bytes. */
  private shared = 0;
  /** The index of the last insertion. Later changes do not adjust it, because it only guides the search. */
  private inserted = 0;

  constructor(entries: KeyEntries, capacity: number, tracksNewest: boolean = false) {
    this.tracksNewest = tracksNewest;
    this.entries = entries;
    this.refs = new Uint32Array(capacity);
    this.heads = new Uint32Array(capacity);
  }

  at(index: number): number {
    return this.refs[index]!;
  }

  /** Returns the index of a ref, or -1. Unlike `search`, it compares no keys. */
  indexOf(ref: number): number {
    return this.refs.lastIndexOf(ref, this.count - 1);
  }

  /** Returns the index of the first key that is >= `key`. */
  search(key: Uint8Array): number {
    const { entries, refs, heads, shared, count, inserted } = this;
    if (count === 0) return 0;
    const beginning = entries.compareFirst(refs[0]!, key, shared);
    if (beginning !== 0) return beginning < 0 ? count : 0;
    const head = headOf(key, shared, key.length);
    let low = 0;
    let high = count;
    while (low < high) {
      // Look beside the last insertion first. Under each prefix, keys often arrive in ascending order, and differ too
      // late for their heads to help.
      const beside = low > inserted ? inserted + 1 : inserted;
      const middle = beside >= low && beside < high ? beside : (low + high) >>> 1;
      const difference = heads[middle]! - head || entries.compare(refs[middle]!, key);
      if (difference < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Adds a key where `search` says that it belongs. */
  insert(index: number, ref: number): void {
    if (this.count === this.refs.length) this.enlarge();
    const { entries, refs, heads, count } = this;
    if (index < count) {
      refs.copyWithin(index + 1, index, count);
      heads.copyWithin(index + 1, index, count);
    }
    refs[index] = ref;
    this.inserted = index;
    this.count = count + 1;
    this.noteRecord(entries.recordRevision(ref));
    if (this.tracksNewest) this.newest = Math.max(this.newest, entries.modRevision(ref));
    const shared = count === 0 ? entries.length(ref) : entries.common(ref, refs[index === 0 ? 1 : 0]!);
    if (count === 0 || shared < this.shared) this.share(shared);
    else heads[index] = entries.head(ref, this.shared);
  }

  /** Raises `lastRecord` for a change of one of these keys. */
  noteRecord(record: number): void {
    if (record > this.lastRecord) this.lastRecord = record;
  }

  /**
   * Returns the first index at or after `index` whose key has changed after `revision`, or `count` if there is none.
   */
  firstNewer(index: number, revision: number): number {
    const { entries, refs, count } = this;
    let at = index;
    while (at < count && entries.modRevision(refs[at]!) <= revision) at++;
    return at;
  }

  /** The last index up to `index` whose key has changed after `revision`, or -1 if there is none. */
  lastNewer(index: number, revision: number): number {
    const { entries, refs } = this;
    let at = index;
    while (at >= 0 && entries.modRevision(refs[at]!) <= revision) at--;
    return at;
  }

  /** Recomputes the highest mod_revision of these keys. `most` is a known upper bound, at which the scan can stop early. */
  updateNewest(most: number = Number.POSITIVE_INFINITY): void {
    if (!this.tracksNewest) return;
    const { entries, refs, count } = this;
    let newest = 0;
    for (let at = 0; at < count && newest < most; at++)
      newest = Math.max(newest, entries.modRevision(refs[at]!));
    this.newest = newest;
  }

  remove(index: number): void {
    const wasNewest = this.tracksNewest && this.entries.modRevision(this.at(index)) === this.newest;
    this.refs.copyWithin(index, index + 1, this.count);
    this.heads.copyWithin(index, index + 1, this.count);
    this.count -= 1;
    if (wasNewest) this.updateNewest(this.newest);
  }

  /** Replaces the key at `index`. The new key must sort between the same neighbours. */
  replace(index: number, ref: number): void {
    this.remove(index);
    this.insert(index, ref);
  }

  /** Moves the refs from `index` on into a new block of the same capacity. */
  split(index: number): SortedRefs {
    const upper = new SortedRefs(this.entries, this.refs.length, this.tracksNewest);
    upper.refs.set(this.refs.subarray(index, this.count));
    upper.count = this.count - index;
    this.count = index;
    this.review();
    upper.review();
    return upper;
  }

  /** Appends the refs of `next`, whose keys all sort after these. */
  join(next: SortedRefs): void {
    this.append(next.refs.subarray(0, next.count));
  }

  /** Appends sorted refs, whose keys all come after these. */
  append(refs: ArrayLike<number>): void {
    while (this.count + refs.length > this.refs.length) this.enlarge();
    this.refs.set(refs, this.count);
    this.count += refs.length;
    this.review();
  }

  /** Recomputes the newest revision, the last record and the common prefix after a split or an append. */
  private review(): void {
    this.updateNewest();
    this.lastRecord = 0;
    for (let at = 0; at < this.count; at++) this.noteRecord(this.entries.recordRevision(this.refs[at]!));
    if (this.count > 0) this.share(this.entries.common(this.refs[0]!, this.refs[this.count - 1]!));
  }

  private share(bytes: number): void {
    const { entries, refs, heads, count } = this;
    this.shared = bytes;
    for (let index = 0; index < count; index++) heads[index] = entries.head(refs[index]!, bytes);
  }

  private enlarge(): void {
    const refs = new Uint32Array(this.refs.length * 2);
    const heads = new Uint32Array(refs.length);
    refs.set(this.refs);
    heads.set(this.heads);
    this.refs = refs;
    this.heads = heads;
  }
}
