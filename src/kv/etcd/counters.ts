import type { Compare, RequestOp } from "../gen/etcd.ts";
import type { KvPair } from "../gen/kv.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { isAt } from "./compares.ts";
import { NO_KEY } from "./keys.ts";
import { pairsIn } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";

/**
 * The resolution of the clock that seeds the counters. It is shorter than any restore of etcd. Within one step, numbers
 * are consecutive, which makes a lock waiter's predecessor cheap to find.
 */
const CLOCK_STEP_MS = 250;
/** The cap on a number derived from the clock. It leaves room to count even if the clock is centuries ahead. */
const CLOCK_NUMBER_MAX = 2 ** 52;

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
    const steppedMs = Math.floor(clock.timeOfDayMs() / CLOCK_STEP_MS) * CLOCK_STEP_MS;
    this.last = Math.max(
      revision,
      Math.min(steppedMs * 1_000, CLOCK_NUMBER_MAX),
      ...pairs.map((pair) => Number(toLatin1(pair?.value ?? NO_KEY)) || 0),
    );
    this.compares = keys.map((key, at) => isAt(key, pairs[at]?.modRevision ?? 0));
  }

  /** Returns the etcd operations that allocate the next `count` numbers after `last`. */
  advance(count: number): RequestOp[] {
    return this.keys.map((key) => ({ put: { key, value: Buffer.from(String(this.last + count)) } }));
  }
}
