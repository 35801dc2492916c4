import { kindOf } from "../../../base/options.ts";
import { KV_RANGE_MAX, KvConsistency } from "../../gen/kv.ts";
import { KvCancelledError } from "../errors.ts";
import { TIMEOUT_MAX_MS } from "../policy.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvCallOptions, KvRangeOptions, KvReadOptions } from "./call-options.ts";
import { boundBytes, endOfPrefix } from "./key-value-bytes.ts";

/** Validates call options and converts them to their wire form. An invalid value causes a `RangeError`. */

/** Validates and returns only the options `timeoutMs` and `signal`. */
export function limitsOf(options: KvCallOptions): KvCallOptions {
  const { timeoutMs } = options;
  const signal = signalOf(options);
  return {
    ...(timeoutMs !== undefined && { timeoutMs: checkedTimeout(timeoutMs) }),
    ...(signal !== undefined && { signal }),
  };
}

/**
 * Returns the `signal` option. Accepts null for no signal, as `fetch` does, and signals from other realms.
 * @throws TypeError if the option is not an `AbortSignal`
 */
export function signalOf({ signal }: KvCallOptions): AbortSignal | undefined {
  if (signal === undefined || signal === null) return undefined;
  if (typeof signal.aborted === "boolean" && typeof signal.addEventListener === "function") return signal;
  throw new TypeError(`signal must be an AbortSignal; got ${kindOf(signal)}`);
}

/** Throws a `KvCancelledError` if the caller's signal is aborted. */
export function throwIfAborted({ signal }: KvCallOptions): void {
  if (signal?.aborted) throw new KvCancelledError("ABORTED", false, signal.reason);
}

export function revisionOf({ revision }: KvReadOptions): number {
  return revision === undefined ? 0 : checkedInteger("revision", revision);
}

export function consistencyOf({ serializable }: KvReadOptions): KvConsistency {
  return serializable === true ? KvConsistency.KV_SERIALIZABLE : KvConsistency.KV_LINEARIZABLE;
}

/** Returns the `limit` option in its wire form (`idl/kv.x`), where 0 means as many pairs as fit in one response. */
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

export function checkedTimeout(value: number, name: string = "timeoutMs"): number {
  const timeoutMs = millisecondsOf(name, value);
  if (timeoutMs > 0 && timeoutMs <= TIMEOUT_MAX_MS) return timeoutMs;
  throw new ArgumentError(`${name} must be greater than 0 and at most ${TIMEOUT_MAX_MS}; got ${timeoutMs}`);
}

/** Checks that a TTL can be sent. The servers check its exact limits. */
export function checkedTtl(value: number): number {
  const ttlMs = millisecondsOf("ttlMs", value);
  if (Number.isInteger(ttlMs) && ttlMs >= 0 && ttlMs < 2 ** 32) return ttlMs;
  throw new ArgumentError(`ttlMs must be an integer between 2 seconds and 30 days; got ${ttlMs}`);
}

/** Validates a duration. Numeric strings are accepted, because programs pass durations from environment variables. */
export function millisecondsOf(name: string, value: number | string): number {
  const ms = typeof value === "string" && value.trim() !== "" ? Number(value) : value;
  if (typeof ms === "number" && !Number.isNaN(ms)) return ms;
  const shown = typeof value === "string" ? JSON.stringify(value) : String(value);
  throw new ArgumentError(`${name} must be a number of milliseconds; got ${shown}`);
}

/** Whether a range includes lock entries. */
export function includesLocks({
  withLocks,
  withoutLocks,
}: Pick<KvRangeOptions, "withLocks" | "withoutLocks">): boolean {
  if (withLocks === true && withoutLocks === true)
    throw new ArgumentError("withLocks cannot be combined with withoutLocks");
  return withLocks === true;
}
