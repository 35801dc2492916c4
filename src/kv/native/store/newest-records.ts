import type { KeyIndex } from "./index/key-index.ts";

/** The costs of checking a block, visiting a key and keeping a record, in the units of `Searches`. */
const BLOCK_COST = 1 / 8;
const KEY_COST = 1 / 4;
const RECORD_COST = 1 / 4;

/** The keys from `start` up to but not including `end`, which is undefined if there is no upper bound. */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

export interface SoughtRecords {
  /** At least one key range. They must not overlap. */
  readonly ranges: readonly KeyRange[];
  /** Only the records after `after`, up to `newest`, are sought. */
  readonly after: number;
  readonly newest: number;
  /** The number of records to find. */
  readonly count: number;
}

/**
 * Finds the newest records of some key ranges in the key index, without reading the disk. It runs in steps, and the
 * store may change between them.
 *
 * Each block of keys knows its last record. If `count` blocks have their last record after some revision, no older
 * record is needed, so the search visits only the keys of these blocks and of the blocks that have changed after
 * `newest`.
 */
export class NewestRecords {
  /** All sought records after this revision are in `records`. It rises as newer records displace older ones. */
  floor: number;
  /** The records' revisions. When the search is done, they are in ascending order. */
  readonly records: number[] = [];
  readonly sought: SoughtRecords;
  /** The work that the constructor has done, and the work that visiting the keys will take at most. */
  readonly planningCost: number;
  readonly expectedCost: number;
  private readonly index: KeyIndex;
  /** The keys that have not been visited. */
  private readonly ranges: KeyRange[];
  private spent = 0;

  constructor(index: KeyIndex, sought: SoughtRecords) {
    const { ranges, after, newest, count } = sought;
    this.index = index;
    this.sought = sought;
    this.ranges = [...ranges];
    const blocks = ranges.flatMap(({ start, end }) => index.blocksWithin(start, end));
    const lastRecords = blocks.map(({ lastRecord }) => lastRecord).filter((record) => record <= newest);
    const oldestNeeded = new Float64Array(lastRecords).sort().at(-count) ?? 0;
    this.floor = Math.max(after, oldestNeeded - 1);
    let keys = 0;
    for (const { start, end } of ranges) keys += index.countAll(start, end);
    for (const block of blocks) if (block.lastRecord <= this.floor) keys -= block.count;
    this.planningCost = ranges.length + blocks.length * BLOCK_COST;
    this.expectedCost = keys * KEY_COST;
  }

  get isDone(): boolean {
    return this.ranges.length === 0;
  }

  /**
   * Continues the search.
   * @param cost the work budget, which the records of one key may exceed
   * @returns the amount of work done
   */
  advance(cost: number): number {
    const { index, ranges, sought } = this;
    const { start, end } = ranges.pop()!;
    this.spent = 1;
    // Walk backwards, because keys are often written in ascending order, and the floor then rises at once.
    index.walkChangedBack(start, end, this.floor, (ref) => {
      this.spent += KEY_COST;
      if (index.entries.recordRevision(ref) > this.floor)
        index.walkRecordsBack(ref, sought.newest, this.keep);
      if (this.spent < cost) return true;
      ranges.push({ start, end: index.entries.key(ref).slice() });
      return false;
    });
    if (this.isDone) this.dropOldest();
    return this.spent;
  }

  /** Keeps a record if it may be among the newest, and returns whether it did. */
  private readonly keep = (record: number): boolean => {
    if (record <= this.floor) return false;
    this.spent += RECORD_COST;
    this.records.push(record);
    if (this.records.length === 2 * this.sought.count) this.dropOldest();
    return true;
  };

  /** Sorts the records, and drops all but the newest. */
  private dropOldest(): void {
    const sorted = new Float64Array(this.records).sort();
    const dropped = Math.max(0, sorted.length - this.sought.count);
    if (dropped > 0) this.floor = sorted[dropped - 1]!;
    this.records.length -= dropped;
    for (let at = dropped; at < sorted.length; at++) this.records[at - dropped] = sorted[at]!;
  }
}
