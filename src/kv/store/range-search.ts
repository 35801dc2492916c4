import type { KeyIndex } from "./index/key-index.ts";

/** The keys with start <= key < end, as of some revision. */
export interface SearchedRange {
  readonly start: Uint8Array;
  /** undefined: no upper bound. */
  readonly end: Uint8Array | undefined;
  /** Keys at most. */
  readonly limit: number;
  readonly revision: number;
}

/**
 * Finds the pairs of a range. At the current revision the cost is proportional to the result. As of an old
 * revision it may have to look at any number of keys that did not exist then, and so it can be done in steps,
 * with other things in between: what existed at a revision never changes.
 */
export class RangeSearch {
  readonly revision: number;
  /** The revisions that made the pairs, in the order of the keys. */
  readonly found: number[] = [];
  private readonly index: KeyIndex;
  private readonly range: SearchedRange;
  /** The first key that was not looked at. */
  private next: Uint8Array;
  private done = false;
  private hasMore = false;

  constructor(index: KeyIndex, range: SearchedRange) {
    this.index = index;
    this.range = range;
    this.revision = range.revision;
    this.next = range.start;
  }

  get isDone(): boolean {
    return this.done;
  }

  /** There are further pairs in the range than the limit allows. */
  get more(): boolean {
    return this.hasMore;
  }

  /**
   * Goes on.
   * @param keys  how many keys to look at, at most
   * @returns how many it has looked at
   */
  advance(keys: number): number {
    const { revision, found, range } = this;
    let looked = 0;
    this.done = true;
    this.index.walk(this.next, range.end, revision, (place) => {
      if (looked === keys) {
        this.next = this.index.entries.key(place).slice();
        this.done = false;
        return false;
      }
      looked += 1;
      const change = this.index.valueAt(place, revision);
      if (change === 0) return true;
      this.hasMore = found.length === range.limit;
      if (!this.hasMore) found.push(change);
      return !this.hasMore;
    });
    return looked;
  }
}
