import { crc32 } from "node:zlib";
import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { KV_KEY_MAX, KV_RANGE_MAX, KV_VALUE_MAX } from "../gen/kv.ts";
import { ESTIMATE_DOUBLING_MS, LARGE_RESULT_BYTES } from "./policy.ts";

/** The memory of a decoded pair, without its key and value. */
const PAIR_OVERHEAD_BYTES = 128;
/** The weight of the previous estimate against a new result, in pairs. */
const ESTIMATE_WEIGHT = 16;
/** The factor by which an estimate exceeds the sizes that were seen. */
const ESTIMATE_MARGIN = 2;

const SMALL_KEYS_MAX = 1 << 16;

/** What a read returns: single pairs, pages of pairs, or keys without values. */
export type ReadKind = "pair" | "page" | "keys";

/** The largest pair that Sundial's clients can write, for each kind of read. */
export const LARGEST_BYTES: Readonly<Record<ReadKind, number>> = {
  pair: KV_KEY_MAX + KV_VALUE_MAX,
  page: KV_KEY_MAX + KV_VALUE_MAX,
  keys: KV_KEY_MAX,
};

/** What a read asks etcd for. */
export interface Demand {
  readonly kind: ReadKind;
  /** The most pairs that the result can have. */
  readonly pairs: number;
  /** The size of the result, if it is known. */
  readonly bytes?: number;
  /** The key, if the read returns the value of one key. */
  readonly key?: Uint8Array | undefined;
}

/** Returns the demand of one request, or undefined if it returns no pairs. Keys are negligible beside values. */
export function demandOf(ranges: readonly RangeRequest[]): Demand | undefined {
  let kind: ReadKind = "pair";
  let values = 0;
  let keys = 0;
  for (const { countOnly, keysOnly, rangeEnd, limit } of ranges) {
    if (countOnly === true) continue;
    const pairs = rangeEnd === undefined ? 1 : Number(limit) || KV_RANGE_MAX;
    if (keysOnly === true) keys += pairs;
    else values += pairs;
    if (keysOnly !== true && rangeEnd !== undefined) kind = "page";
  }
  if (values > 0)
    return { kind, pairs: values, key: kind === "pair" && ranges.length === 1 ? ranges[0]!.key : undefined };
  return keys > 0 ? { kind: "keys", pairs: keys } : undefined;
}

/** Returns the memory of the pairs in etcd's responses. */
export function bytesIn(responses: readonly ResponseOp__Output[]): number {
  let bytes = 0;
  for (const { range } of responses)
    for (const pair of range?.kvs ?? []) bytes += PAIR_OVERHEAD_BYTES + pair.length;
  return bytes;
}

/**
 * The size to reserve for each pair that a read asks for. It starts at the worst case, and falls only while reads compete
 * for room and turn out to be small. It then rises again with time. Like TCP's congestion window, it therefore admits only
 * about as many reads of unknown size as the current load needs.
 */
export class SizeEstimate {
  private readonly largestBytes: number;
  private pairBytes: number;
  private sinceMs = 0;

  constructor(kind: ReadKind) {
    this.largestBytes = LARGEST_BYTES[kind];
    this.pairBytes = this.largestBytes;
  }

  bytesAt(nowMs: number): number {
    const doublings = Math.floor((nowMs - this.sinceMs) / ESTIMATE_DOUBLING_MS);
    return Math.min(this.largestBytes, this.pairBytes * 2 ** doublings);
  }

  /** Moves the estimate towards the size of a result. */
  note(nowMs: number, pairs: number, bytes: number, mayFall: boolean): void {
    const before = this.bytesAt(nowMs);
    const seen = Math.max(1, (ESTIMATE_MARGIN * bytes) / pairs);
    if (seen < before && !mayFall) return;
    this.pairBytes = (ESTIMATE_WEIGHT * before + pairs * seen) / (ESTIMATE_WEIGHT + pairs);
    this.sinceMs = nowMs;
  }
}

/** Remembers the checksums of keys that had small values when they were last read. It only affects the order of reads. */
export class SmallKeys {
  private readonly checksums = new Uint32Array(SMALL_KEYS_MAX);

  has(key: Uint8Array): boolean {
    const checksum = crc32(key);
    return this.checksums[checksum % SMALL_KEYS_MAX] === checksum;
  }

  note(key: Uint8Array, bytes: number): void {
    const checksum = crc32(key);
    this.checksums[checksum % SMALL_KEYS_MAX] = bytes < LARGE_RESULT_BYTES ? checksum : 0;
  }
}
