import type { Compare, RequestOp } from "../gen/etcd.ts";
import type { KvPair } from "../gen/kv.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { isAt } from "./compares.ts";
import { UNINDEXED_KEY } from "./keys.ts";
import { pairsIn } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";

/**
 * The resolution of the clock that seeds the counters. It is shorter than any restore of etcd. Within one step, numbers
 * are consecutive, which makes a lock waiter's predecessor cheap to find.
 */
const CLOCK_STEP_MS = 250;
/** The cap on a number derived from the clock. It leaves room to count even if the clock is centuries ahead. */
const CLOCK_NUMBER_MAX = 2 ** 52;

const LINE_FEED = 0x0a;

/**
 * Encodes a counter. Every new lock entry advances a counter, and the line feed shows that the writer keeps the index of
 * lock entries. Gateways up to release 2.0 ignore it, and write none.
 */
export function counterValue(number: number): Buffer {
  return Buffer.from(`${number}\n`);
}

export function numberInCounter({ value }: Pick<KvPair, "value">): number {
  return Number(toLatin1(value)) || 0;
}

/** Whether a key in `COUNTERS` shows that the index may lack lock entries. */
export function isUnindexed({ value }: Pick<KvPair, "value">): boolean {
  return value.at(-1) !== LINE_FEED;
}

/**
 * Allocates unique numbers for numbered keys and for places in lock queues, from counters stored in etcd. The native
 * engine uses the revision of the write instead, but etcd reveals that revision only after the write.
 */
export class Counters {
  /**
   * The number after which allocation starts. It is at least the revision that was read, and about the time in
   * microseconds. A restore rolls back counters and revisions, but not the time, so a new lock waiter does not get the
   * key of a lost waiter whose client still renews it.
   */
  readonly last: number;
  readonly compares: readonly Compare[];
  private readonly keys: readonly Uint8Array[];
  private readonly replacesUnindexed: boolean;

  /** Reads the counters stored under `keys`, which come from `counterKey`. */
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
    this.replacesUnindexed = pairs.some((pair) => pair !== undefined && isUnindexed(pair));
    const steppedMs = Math.floor(clock.timeOfDayMs() / CLOCK_STEP_MS) * CLOCK_STEP_MS;
    this.last = Math.max(
      revision,
      Math.min(steppedMs * 1_000, CLOCK_NUMBER_MAX),
      ...pairs.map((pair) => (pair === undefined ? 0 : numberInCounter(pair))),
    );
    this.compares = keys.map((key, at) => isAt(key, pairs[at]?.modRevision ?? 0));
  }

  /** Returns the etcd operations that allocate the next `count` numbers after `last`. */
  advance(count: number): RequestOp[] {
    const ops = this.keys.map((key): RequestOp => ({ put: { key, value: counterValue(this.last + count) } }));
    return this.replacesUnindexed ? [...ops, { put: { key: UNINDEXED_KEY } }] : ops;
  }
}
