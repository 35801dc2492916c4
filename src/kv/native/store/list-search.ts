import type { XdrWriter } from "../../../xdr/index.ts";
import type { KvEntry } from "../../gen/kv.ts";
import { endOfPrefix } from "../../protocol/key-prefix.ts";
import { levelEntry, weightOf } from "../../protocol/model/entries.ts";
import { type KeysLeft, keysLeft, type ListQuery, levelOf } from "../../protocol/model/list-query.ts";
import { bytesOf, type Pair } from "../../protocol/model/pairs.ts";
import type { ChangeReader } from "./change-reader.ts";
import type { KeyIndex } from "./index/key-index.ts";

/**
 * Finding the end of a level takes about as long as looking at this many keys, since the keys on the way are
 * all over the memory.
 */
const LEVEL_KEYS = 20;

/** The part of a search's result that fits into an answer. */
export interface Fitting<Item> {
  readonly items: Item[];
  /** The key to continue with; undefined: there are no more. */
  readonly next: Uint8Array | undefined;
}

/**
 * Finds keys without reading any value. At the current revision the cost follows the result, and a level costs the
 * same however many keys are in it. As of an old revision it may have to look at any number of keys that did not
 * exist then, so it can be done in steps, with other things in between: what existed at a revision never changes.
 */
export class ListSearch {
  readonly revision: number;
  /** The keys' refs in the index. Valid while `revision` is readable, since none is purged before then. */
  private readonly refs: number[] = [];
  /** For each of them, the record that gave it its value. */
  private readonly records: number[] = [];
  private readonly changes: ChangeReader;
  private readonly index: KeyIndex;
  private readonly query: ListQuery;
  private left: KeysLeft;
  private looked = 0;
  private found = 0;
  private passed = 0;
  private done = false;
  private nextKey: Uint8Array | undefined;

  constructor(index: KeyIndex, changes: ChangeReader, query: ListQuery) {
    const { start, end, from } = query;
    this.index = index;
    this.changes = changes;
    // Copied, since the search may take many turns. `slice` of a Buffer would be a view.
    this.query = {
      ...query,
      start: new Uint8Array(start),
      end: new Uint8Array(end),
      from: from && new Uint8Array(from),
    };
    this.revision = query.revision;
    this.left = keysLeft(this.query);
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

  /** Estimates the size of the encoded pairs. At the current revision, the estimate is an upper bound. */
  get pairsBytes(): number {
    const { entries } = this.index;
    return this.refs.reduce((sum, ref) => sum + entries.recordBytes(ref), 0);
  }

  /** The key to continue with; undefined: there are no more. */
  get next(): Uint8Array | undefined {
    return this.nextKey;
  }

  /**
   * Views of the entries that were found, valid until the next change of the store.
   * @param limitBytes  their maximum total size; the first one is always included
   */
  keys(limitBytes: number = Number.POSITIVE_INFINITY): Fitting<Uint8Array> {
    const entryAt = (at: number): Uint8Array => {
      const key = this.index.entries.key(this.refs[at]!);
      return key.subarray(0, levelOf(key, this.query) || key.length);
    };
    return this.fitting(limitBytes, entryAt, ({ length }) => length);
  }

  /**
   * The pairs that were found.
   * @param limitBytes  the maximum size of keys and values; the first pair is always included
   * @throws StoreDamagedError
   */
  pairs(limitBytes: number): Fitting<Pair> {
    return this.fitting(limitBytes, (at) => this.changes.pairAt(this.records[at]!), bytesOf);
  }

  /**
   * Levels and pairs.
   * @param needsValues  if false, `entryOf` may use only the length of the value
   * @param entryOf  makes the entry of a pair, which this record has made
   * @throws StoreDamagedError
   */
  entries(
    limitBytes: number,
    needsValues: boolean,
    entryOf: (pair: Pair, record: number) => KvEntry,
  ): Fitting<KvEntry> {
    const entryAt = (at: number): KvEntry => {
      const key = this.index.entries.key(this.refs[at]!);
      const level = levelOf(key, this.query);
      const record = this.records[at]!;
      if (level > 0) return levelEntry(key.subarray(0, level));
      return entryOf(
        needsValues ? this.changes.pairAt(record) : this.changes.metadataAt(record, key),
        record,
      );
    };
    return this.fitting(limitBytes, entryAt, weightOf);
  }

  /**
   * Writes the same pairs as an array of kv_pair.
   * @returns whether there are more
   * @throws StoreDamagedError
   */
  writePairs(writer: XdrWriter, limitBytes: number): boolean {
    const { records, changes } = this;
    const countAt = writer.position;
    writer.uint32(records.length);
    for (let at = 0, bytes = 0; at < records.length; at++) {
      const { position } = writer;
      bytes += changes.writePairAt(writer, records[at]!);
      if (at === 0 || bytes <= limitBytes) continue;
      writer.truncate(position);
      writer.patchUint32(countAt, at);
      return true;
    }
    return this.nextKey !== undefined;
  }

  /**
   * Continues, and looks at about this many keys at most.
   * @returns how many it has looked at
   */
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
    const visit = (ref: number): boolean => {
      if (this.looked >= lookedMax) {
        this.done = false;
        return this.stopAt(ref);
      }
      this.looked += 1;
      if (this.passed < hidden.length && ref === hidden[this.passed]!.ref) {
        this.passed += 1;
        return true;
      }
      const record = index.valueAt(ref, query.revision);
      if (record === 0) return true;
      if (this.found === query.limit) return this.stopAt(ref);
      this.found += 1;
      if (!query.isCount) {
        this.refs.push(ref);
        this.records.push(record);
      }
      if (query.separator === undefined) return true;
      const key = index.entries.key(ref);
      const level = levelOf(key, query);
      return level === 0 || this.skip(key.slice(0, level));
    };
    if (query.isBackwards) index.walkBack(left.start, left.end, query.revision, visit);
    else index.walk(left.start, left.end, query.revision, visit);
  }

  private fitting<Item>(
    limitBytes: number,
    read: (at: number) => Item,
    sizeOf: (item: Item) => number,
  ): Fitting<Item> {
    const items: Item[] = [];
    let bytes = 0;
    for (let at = 0; at < this.refs.length; at++) {
      const item = read(at);
      bytes += sizeOf(item);
      if (at > 0 && bytes > limitBytes) return { items, next: this.index.entries.key(this.refs[at]!) };
      items.push(item);
    }
    return { items, next: this.nextKey };
  }

  private stopAt(ref: number): false {
    const key = this.index.entries.key(ref).slice();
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
