import { endOfPrefix } from "../key-prefix.ts";
import type { KeyIndex } from "./key-index.ts";
import type { KeyPlace } from "./pairs.ts";

/** Which keys are to be found: those with start <= key < end, as of some revision. */
export interface ListQuery {
  readonly start: Uint8Array;
  /** Empty: no upper bound. */
  readonly end: Uint8Array;
  /** The key to begin with, if it is in the range; empty: the first one, or backwards the last one. */
  readonly from: Uint8Array;
  readonly isBackwards: boolean;
  /**
   * Keys that contain this byte after their common prefix with `start` collapse into one entry, which ends
   * there; undefined: each key is its own entry.
   */
  readonly separator: number | undefined;
  /** Entries at most. */
  readonly limit: number;
  /** Only count the keys. */
  readonly isCount: boolean;
  readonly revision: number;
  /** Keys of the range that exist and are left out, in the order of the search. Default: none. */
  readonly hidden?: readonly KeyPlace[];
}

/** A range of keys; an undefined `end` means no upper bound. */
export interface KeysLeft {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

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

/** The part of a range that remains to be searched. */
export function keysLeft({
  start,
  end,
  from,
  isBackwards,
}: Pick<ListQuery, "start" | "end" | "from" | "isBackwards">): KeysLeft {
  const bound = end.length === 0 ? undefined : end;
  if (from.length === 0) return { start, end: bound };
  if (!isBackwards) return { start: Buffer.compare(from, start) > 0 ? from : start, end: bound };
  // Up to and including `from`.
  const behind = Buffer.concat([from, Buffer.alloc(1)]);
  return { start, end: bound === undefined || Buffer.compare(behind, bound) < 0 ? behind : bound };
}

/** How much of the key is the name of its level; 0: it is in none. */
export function levelOf(
  key: Uint8Array,
  { start, separator }: Pick<ListQuery, "start" | "separator">,
): number {
  if (separator === undefined) return 0;
  let common = 0;
  while (common < start.length && key[common] === start[common]) common += 1;
  return key.indexOf(separator, common) + 1;
}
