import { endOfPrefix } from "../key-prefix.ts";
import { type KeysLeft, keysLeft, type ListQuery, levelOf } from "../model/list-query.ts";
import type { KeyIndex } from "./index/key-index.ts";

/**
 * Finding the end of a level takes about as long as looking at this many keys, since the keys on the way are
 * all over the memory.
 */
const LEVEL_KEYS = 20;

/**
 * Finds keys without reading any value, in steps, as `RangeSearch` does. A level costs the same however many
 * keys are in it.
 */
export class ListSearch {
  readonly revision: number;
  /** The keys' places in the index. Valid while `revision` is readable, since none is purged before then. */
  readonly places: number[] = [];
  private readonly index: KeyIndex;
  private readonly query: ListQuery;
  private left: KeysLeft;
  private looked = 0;
  private found = 0;
  private passed = 0;
  private done = false;
  private nextKey: Uint8Array | undefined;

  /** @param query  its bytes must not change */
  constructor(index: KeyIndex, query: ListQuery) {
    this.index = index;
    this.query = query;
    this.revision = query.revision;
    this.left = keysLeft(query);
  }

  get isDone(): boolean {
    return this.done;
  }

  /** Some keys were looked at. */
  get hasBegun(): boolean {
    return this.looked > 0;
  }

  /** Entries that were found. */
  get count(): number {
    return this.found;
  }

  /** The key to continue with; undefined: there are no more. */
  get next(): Uint8Array | undefined {
    return this.nextKey;
  }

  /** The entry that a key makes: a view that is valid until the next change of the store. */
  entryAt(place: number): Uint8Array {
    const key = this.index.entries.key(place);
    return key.subarray(0, levelOf(key, this.query) || key.length);
  }

  /** See `RangeSearch.advance`. */
  advance(keys: number): number {
    const before = this.looked;
    // After a level it is not known yet which key is next.
    while (!this.done && (this.looked < before + keys || this.nextKey === undefined))
      this.walk(before + keys);
    return this.looked - before;
  }

  /** Goes on until this many keys were looked at in all, or to the end of a level. */
  private walk(lookedMax: number): void {
    const { index, query, left } = this;
    const { hidden = [] } = query;
    this.done = true;
    this.nextKey = undefined;
    const visit = (place: number): boolean => {
      if (this.looked >= lookedMax) {
        this.done = false;
        return this.stopAt(place);
      }
      this.looked += 1;
      if (this.passed < hidden.length && place === hidden[this.passed]!.place) {
        this.passed += 1;
        return true;
      }
      if (index.valueAt(place, query.revision) === 0) return true;
      if (this.found === query.limit) return this.stopAt(place);
      this.found += 1;
      const key = index.entries.key(place);
      const level = levelOf(key, query);
      if (!query.isCount) this.places.push(place);
      return level === 0 || this.skip(key.slice(0, level));
    };
    if (query.isBackwards) index.walkBack(left.start, left.end, query.revision, visit);
    else index.walk(left.start, left.end, query.revision, visit);
  }

  private stopAt(place: number): false {
    const key = this.index.entries.key(place).slice();
    this.nextKey = key;
    this.left = keysLeft({ ...this.query, from: key });
    return false;
  }

  private skip(level: Uint8Array): false {
    this.looked += LEVEL_KEYS;
    const { start, end } = this.left;
    const behind = endOfPrefix(level);
    this.left = this.query.isBackwards ? { start, end: level } : { start: behind, end };
    this.done = !this.query.isBackwards && behind.length === 0;
    return false;
  }
}
