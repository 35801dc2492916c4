import { keyOrSpan } from "../../protocol/key-prefix.ts";
import { spanMatcher } from "../../protocol/model/span-index.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import type { Change } from "./change.ts";
import type { ChangeReader } from "./change-reader.ts";
import { StoreDamagedError } from "./format/errors.ts";
import { isLeap } from "./format/leap.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { KEY_COST, NewestRecords } from "./newest-records.ts";

/** Reading a record costs `READ_COST`, plus 1 for every `COST_BYTES` of data, in the units of `Searches`. */
const READ_COST = 4;
const COST_BYTES = 1024;
const SKIP_COST = 2;
/** The work that may go into other keys' records, as a share of the cost of a lookup in the key index. */
const WASTE_SHARE = 1 / 4;
/** One walk covers this many changes of the selected keys, or this many bytes of them. */
const EXAMINED_MAX = 2_000;
const READ_BYTES_MAX = 4 << 20;

export interface HistoryRange {
  /** The selected keys, as in KV_LOG. */
  readonly spans: readonly KeySpan[];
  /** The walk covers the records after `after`, up to `newest`. */
  readonly after: number;
  readonly newest: number;
}

/**
 * Walks backwards through the changes of some key ranges, at a cost that does not grow with the changes of other keys.
 *
 * Reading consecutive records is cheapest if most of them are selected, and a lookup in the key index is cheapest
 * otherwise. So the walk reads consecutive records until those of other keys have cost a share of a lookup. It then does
 * the lookup, and reads only the records that were found. For a few keys, the lookup comes first.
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
  private readonly spans: readonly KeySpan[];
  private readonly isInSpans: (key: Uint8Array) => boolean;
  private readonly selectsAllKeys: boolean;
  /** The work that may still go into the records of other keys before the lookup. */
  private wasteLeft: number;
  private lookup: NewestRecords | undefined;
  private examined = 0;
  private readBytes = 0;

  constructor(index: KeyIndex, changes: ChangeReader, { spans, after, newest }: HistoryRange) {
    this.index = index;
    this.changes = changes;
    this.after = after;
    this.at = newest;
    this.spans = spans.map(keyOrSpan);
    this.isInSpans = spanMatcher(spans);
    this.selectsAllKeys = spans.some(({ start, end }) => start.length === 0 && end.length === 0);
    const keys = this.spans.reduce(
      (sum, { start, end }) => sum + index.countAll(start, end.length === 0 ? undefined : end),
      0,
    );
    this.wasteLeft = keys * KEY_COST * WASTE_SHARE;
  }

  /** Whether the walk has covered as much as one call should. */
  get hasDoneEnough(): boolean {
    const isPastLookup = this.lookup?.isDone === true && this.at <= this.lookup.floor;
    return isPastLookup || this.examined >= EXAMINED_MAX || this.readBytes >= READ_BYTES_MAX;
  }

  /** Whether the next step must be `lookUp`. */
  get needsLookup(): boolean {
    return !this.selectsAllKeys && this.wasteLeft < READ_COST && this.lookup?.isDone !== true;
  }

  /** Continues the lookup in the key index, for about this amount of work. */
  lookUp(cost: number): void {
    const { index, spans, after, at: newest } = this;
    this.lookup ??= new NewestRecords(index, { spans, after, newest, count: EXAMINED_MAX });
    this.spent += this.lookup.advance(cost);
    if (this.lookup.isDone) this.moveTo(newest);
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
    if (!isSelected) return undefined;
    this.readBytes += bytes;
    return change;
  }

  /** Passes all records after this one, without reading them. */
  skipTo(record: number): void {
    this.charge(SKIP_COST, this.selectsAllKeys || this.lookup !== undefined);
    this.moveTo(record);
  }

  /** @param isSelected whether the work went into a record that is known to be selected */
  private charge(cost: number, isSelected: boolean): void {
    this.spent += cost;
    if (isSelected) this.examined += 1;
    else this.wasteLeft -= cost;
  }

  /** Moves to the newest record up to `record` that may be selected. */
  private moveTo(record: number): void {
    this.at = record;
    if (this.lookup === undefined || record <= this.lookup.floor) return;
    const { records, floor } = this.lookup;
    while ((records.at(-1) ?? 0) > record) records.pop();
    this.at = records.at(-1) ?? floor;
  }
}
