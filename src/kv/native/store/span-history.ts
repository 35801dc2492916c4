import { keyOrSpan } from "../../protocol/key-prefix.ts";
import { spanMatcher } from "../../protocol/model/span-index.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { isLeap } from "../../record-format/leap.ts";
import {
  COLD_BATCH_RECORDS,
  HISTORY_LOOKUP_GROWTH,
  HISTORY_WALK_BYTES_MAX,
  HISTORY_WALK_CHANGES_MAX,
  HISTORY_WASTE_SHARE,
} from "../policy.ts";
import type { ChangeReader } from "./change-reader.ts";
import { StoreDamagedError } from "./format/errors.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { type KeyRange, NewestRecords } from "./newest-records.ts";

/** Reading a record costs `READ_COST`, plus 1 for every `COST_BYTES` of data, in the units of `Searches`. */
const READ_COST = 4;
const COST_BYTES = 1024;
const SKIP_COST = 2;

export interface HistoryRange {
  /** The selected keys, as in KV_LOG. */
  readonly spans: readonly KeySpan[];
  /** The walk covers the records after `after`, up to `newest`. */
  readonly after: number;
  readonly newest: number;
  /** The number of changes that the caller expects to need. It may take more. */
  readonly expected: number;
}

/**
 * Walks backwards through the changes of some key ranges, at a cost that does not grow with the changes of other keys.
 *
 * Reading consecutive records is cheapest if most of them are selected, and a lookup in the key index is cheapest
 * otherwise. So the walk reads consecutive records until those of other keys have cost a share of a lookup. It then does
 * the lookup, reads only the records that were found, and starts again. For a few keys, the lookup comes first.
 *
 * The store may change between steps, but the caller must stop before the walk reaches compacted history.
 */
export class SpanHistory {
  /** The newest record that has not been passed. */
  at: number;
  /** The amount of work done so far. */
  spent = 0;
  private readonly index: KeyIndex;
  private readonly changes: ChangeReader;
  private readonly after: number;
  private readonly ranges: readonly KeyRange[];
  private readonly isInSpans: (key: Uint8Array) => boolean;
  private readonly selectsAllKeys: boolean;
  /** The work that may go into the records of other keys before the next lookup, once its cost is known. */
  private wasteLeft: number | undefined;
  /** The lookup that is running, or whose records are being read. */
  private lookup: NewestRecords | undefined;
  /** The number of records that the next lookup seeks. */
  private lookupCount: number;
  private examined = 0;
  private readBytes = 0;

  constructor(index: KeyIndex, changes: ChangeReader, { spans, after, newest, expected }: HistoryRange) {
    this.index = index;
    this.changes = changes;
    this.after = after;
    this.ranges = disjointRanges(spans);
    this.at = this.ranges.length === 0 ? 0 : newest;
    this.isInSpans = spanMatcher(spans);
    this.selectsAllKeys = this.ranges.some(({ start, end }) => start.length === 0 && end === undefined);
    this.lookupCount = Math.min(expected, HISTORY_WALK_CHANGES_MAX);
  }

  /** Whether the walk has covered as much as one call should. */
  get hasDoneEnough(): boolean {
    return this.examined >= HISTORY_WALK_CHANGES_MAX || this.readBytes >= HISTORY_WALK_BYTES_MAX;
  }

  /** Whether the next step must be `lookUp`. */
  get needsLookup(): boolean {
    if (this.lookup !== undefined) return !this.lookup.isDone;
    return !this.selectsAllKeys && (this.wasteLeft ?? 0) < READ_COST;
  }

  /** Returns the records that `take` will probably read next. */
  nextRecords(): number[] {
    const { lookup, at, after } = this;
    if (lookup !== undefined) return lookup.records.slice(-COLD_BATCH_RECORDS).reverse();
    return Array.from({ length: Math.min(COLD_BATCH_RECORDS, at - after) }, (_, passed) => at - passed);
  }

  /** Plans, starts or continues a lookup in the key index, for about this amount of work. */
  lookUp(cost: number): void {
    if (this.lookup !== undefined) {
      this.spent += this.lookup.advance(cost);
      if (this.lookup.isDone) this.moveTo(this.at);
      return;
    }
    const { index, ranges, after, at: newest, lookupCount: count } = this;
    const lookup = new NewestRecords(index, { ranges, after, newest, count });
    this.spent += lookup.planningCost;
    this.wasteLeft ??= lookup.expectedCost * HISTORY_WASTE_SHARE;
    if (this.wasteLeft < READ_COST) this.lookup = lookup;
  }

  /**
   * Passes one record, and returns its change if its key is selected.
   * @throws StoreDamagedError
   */
  take(): Change | undefined {
    const { changes, at } = this;
    const change = changes.at(at);
    if (change === undefined && changes.leapOver(at) === undefined)
      throw new StoreDamagedError(changes.path, at, "the record is missing");
    this.moveTo(change === undefined ? changes.lastBeforeGap(at) : at - 1);
    const bytes = change === undefined ? 0 : change.key.length + change.value.length;
    const isSelected = change !== undefined && !isLeap(change) && this.isInSpans(change.key);
    this.charge(READ_COST + bytes / COST_BYTES, isSelected);
    return isSelected ? change : undefined;
  }

  /** Counts a change of this size towards `hasDoneEnough`. */
  count(bytes: number): void {
    this.examined += 1;
    this.readBytes += bytes;
  }

  /** Passes all records after this one, without reading them. */
  skipTo(record: number): void {
    this.charge(SKIP_COST, this.selectsAllKeys || this.lookup !== undefined);
    this.moveTo(record);
  }

  /** @param isSelected whether the work went into a record that is known to be selected */
  private charge(cost: number, isSelected: boolean): void {
    this.spent += cost;
    if (!isSelected && this.wasteLeft !== undefined) this.wasteLeft -= cost;
  }

  /** Moves to the newest record up to `record` that may be selected. */
  private moveTo(record: number): void {
    this.at = record;
    if (this.lookup === undefined) return;
    const { records, floor, sought } = this.lookup;
    while ((records.at(-1) ?? 0) > record) records.pop();
    this.at = records.at(-1) ?? Math.min(record, floor);
    if (records.length > 0) return;
    this.lookup = undefined;
    this.wasteLeft = undefined;
    this.lookupCount = Math.min(sought.count * HISTORY_LOOKUP_GROWTH, HISTORY_WALK_CHANGES_MAX);
  }
}

/** Converts the spans of a call to sorted key ranges that are not empty and do not overlap. */
function disjointRanges(spans: readonly KeySpan[]): KeyRange[] {
  const ranges: { start: Uint8Array; end: Uint8Array | undefined }[] = [];
  for (const span of spans.map(keyOrSpan).sort((a, b) => Buffer.compare(a.start, b.start))) {
    const { start } = span;
    const end = span.end.length === 0 ? undefined : span.end;
    if (!isBefore(start, end)) continue;
    const last = ranges.at(-1);
    if (last === undefined || !isBefore(start, last.end)) ranges.push({ start, end });
    else if (last.end !== undefined && isBefore(last.end, end)) last.end = end;
  }
  return ranges;
}

function isBefore(key: Uint8Array, end: Uint8Array | undefined): boolean {
  return end === undefined || Buffer.compare(key, end) < 0;
}
