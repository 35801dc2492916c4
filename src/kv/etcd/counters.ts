import type { Compare, RequestOp } from "../gen/etcd.ts";
import type { KvPair } from "../gen/kv.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { isAt } from "./compares.ts";
import { NO_KEY } from "./keys.ts";
import { pairsIn } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";

/** Shorter than any restore. Within one step, numbers are consecutive, which makes a predecessor cheap to find. */
const CLOCK_STEP_MS = 250;
/** Leaves room to count even if a clock is centuries ahead. */
const CLOCK_NUMBER_MAX = 2 ** 52;

/**
 * Numbers for numbered keys and for places in queues. Sundial's own store takes the revision of the write;
 * etcd tells that only afterwards, so counters keep a number from being given twice.
 */
export class Counters {
  /**
   * At least the revision that was read, and about the time in microseconds. A restore takes counters and revisions
   * back, but not the time, so a new place does not get the key of a lost place that a client still renews.
   */
  readonly last: number;
  readonly compares: readonly Compare[];
  private readonly keys: readonly Uint8Array[];

  /** @param keys  see `counterKey` */
  static async read(reader: EtcdReader, keys: readonly Uint8Array[]): Promise<Counters> {
    const distinct = [...new Map(keys.map((key) => [toLatin1(key), key])).values()];
    const responses = distinct.length === 0 ? [] : await reader.read(distinct.map((key) => ({ key })));
    return new Counters(
      distinct,
      responses.map((response) => pairsIn(response)[0]),
      reader,
    );
  }

  /** @param pairs  the counters as they were read by `reader` */
  constructor(
    keys: readonly Uint8Array[],
    pairs: readonly (KvPair | undefined)[],
    { revision, clock }: EtcdReader,
  ) {
    this.keys = keys;
    const steppedMs = Math.floor(clock.timeOfDayMs() / CLOCK_STEP_MS) * CLOCK_STEP_MS;
    this.last = Math.max(
      revision,
      Math.min(steppedMs * 1_000, CLOCK_NUMBER_MAX),
      ...pairs.map((pair) => Number(toLatin1(pair?.value ?? NO_KEY)) || 0),
    );
    this.compares = keys.map((key, at) => isAt(key, pairs[at]?.modRevision ?? 0));
  }

  /** What to write when `count` numbers after `last` are given. */
  advance(count: number): RequestOp[] {
    return this.keys.map((key) => ({ put: { key, value: Buffer.from(String(this.last + count)) } }));
  }
}
