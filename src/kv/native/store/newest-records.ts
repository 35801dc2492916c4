import type { KeySpan } from "../../protocol/procedures.ts";
import type { KeyIndex } from "./index/key-index.ts";

/** The costs of visiting a key and of keeping a record, in the units of `Searches`. */
export const KEY_COST: number = 1 / 16;
const RECORD_COST = 1 / 4;

export interface SoughtRecords {
  /** Ordinary key ranges. They may overlap. */
  readonly spans: readonly KeySpan[];
  /** Only the records after `after`, up to `newest`, are sought. */
  readonly after: number;
  readonly newest: number;
  /** The number of records to find. */
  readonly count: number;
}

/**
 * Finds the newest records of some key ranges in the key index, without reading the disk. It visits each key of the
 * ranges once, including deleted keys. It runs in steps, and the store may change between them.
 */
export class NewestRecords {
  /** All sought records after this revision are in `records`. It rises as newer records displace older ones. */
  floor: number;
  /** The records' revisions. When the search is done, they are in ascending order. */
  records: number[] = [];
  private readonly index: KeyIndex;
  private readonly sought: SoughtRecords;
  /** The keys that have not been visited. */
  private readonly spans: KeySpan[];
  private spent = 0;

  constructor(index: KeyIndex, sought: SoughtRecords) {
    this.index = index;
    this.sought = sought;
    this.floor = sought.after;
    this.spans = [...sought.spans];
  }

  get isDone(): boolean {
    return this.spans.length === 0;
  }

  /**
   * Continues the search.
   * @param cost the work budget, which the records of one key may exceed
   * @returns the amount of work done
   */
  advance(cost: number): number {
    const { index, spans } = this;
    const { start, end } = spans.pop()!;
    this.spent = 1;
    // Walk at revision 0, so that deleted keys are included. Walk backwards, because keys are often written in
    // ascending order, and the floor then rises at once.
    index.walkBack(start, end.length === 0 ? undefined : end, 0, (ref) => {
      this.spent += KEY_COST;
      if (index.entries.modRevision(ref) > this.floor)
        index.walkChangesBack(ref, this.sought.newest, this.keep);
      if (this.spent < cost) return true;
      const key = index.entries.key(ref);
      if (Buffer.compare(key, start) > 0) spans.push({ start, end: key.slice() });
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
