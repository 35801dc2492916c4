import { KV_RANGE_MAX, KvConsistency } from "../gen/kv.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvCallOptions, KvRangeOptions, KvReadOptions } from "./call-options.ts";
import { boundBytes, endOfPrefix } from "./key-value-bytes.ts";

/* What options of reads are on the wire. Those that make no sense are a `RangeError`. */

/** The time-out and the signal alone. */
export function limitsOf({ timeoutMs, signal }: KvCallOptions): KvCallOptions {
  return { ...(timeoutMs !== undefined && { timeoutMs }), ...(signal !== undefined && { signal }) };
}

export function revisionOf({ revision }: KvReadOptions): number {
  return revision === undefined ? 0 : checkedInteger("revision", revision);
}

export function consistencyOf({ serializable }: KvReadOptions): KvConsistency {
  return serializable === true ? KvConsistency.KV_SERIALIZABLE : KvConsistency.KV_LINEARIZABLE;
}

/** As `idl/kv.x` has it, where 0 is as many as fit into an answer. */
export function limitOf({ limit }: KvRangeOptions): number {
  if (limit === undefined) return 0;
  if (limit === 0) throw new ArgumentError("limit must be at least 1; got 0");
  return Math.min(checkedInteger("limit", limit), KV_RANGE_MAX);
}

export function boundsOf({ start, end, prefix }: KvRangeOptions): { start: Uint8Array; end: Uint8Array } {
  if (prefix === undefined)
    return { start: boundBytes("start", start ?? ""), end: boundBytes("end", end ?? "") };
  if (start !== undefined || end !== undefined)
    throw new ArgumentError("prefix cannot be combined with start or end");
  const first = boundBytes("prefix", prefix);
  return { start: first, end: endOfPrefix(first) };
}

export function checkedInteger(name: string, value: number): number {
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new ArgumentError(`${name} must be an integer from 0 to 2^53 - 1; got ${value}`);
}

/** Shorter than `KV_SESSION_MIN_MS`, for which servers remember a write, so that no retry comes too late. */
const TIMEOUT_MAX_MS = 240_000;

export function checkedTimeout(timeoutMs: number): number {
  if (timeoutMs > 0 && timeoutMs <= TIMEOUT_MAX_MS) return timeoutMs;
  throw new ArgumentError(`timeoutMs must be greater than 0 and at most ${TIMEOUT_MAX_MS}; got ${timeoutMs}`);
}
