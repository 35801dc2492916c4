import {
  KV_KEY_MAX,
  KV_LEASE_MAX_MS,
  KV_LEASE_MIN_MS,
  KV_LOCK_LIMIT_MAX,
  type KvLeaseGrantArgs,
  type KvLeaseRenewArgs,
  type KvLeaseRevokeArgs,
  type KvLockArgs,
  KvStatus,
} from "../gen/kv.ts";
import type { KeySpan, KvLimits, Problem } from "./arguments.ts";
import { endOfPrefix } from "./key-prefix.ts";
import { refusal } from "./refusal.ts";

/* Validates the arguments of lease and lock calls without the store, and finds the keys that they touch. */

/** The hex digits of the number in a place, which is the key `NAME/NUMBER` of an entry in a lock's queue. */
const TICKET_DIGITS = 16;
const LOCK_NAME_MAX = KV_KEY_MAX - 1 - TICKET_DIGITS;
/** Every number starts with these digits, since it has at most 56 bits. This keeps the locks `a` and `a/b` apart. */
const FIRST_DIGITS = "00";
const NUMBER_BITS = 53n;
/** The number of series that fit behind `FIRST_DIGITS`. See `placeOf`. */
export const PLACE_SERIES = 8;
const SLASH = 0x2f;
/** What follows a lock's name in the bounds of its queue. */
const START_OF_QUEUE = Buffer.from(`/${FIRST_DIGITS}`);
const END_OF_QUEUE = endOfPrefix(START_OF_QUEUE);
const START_OF_PLACES = Buffer.from("/".padEnd(TICKET_DIGITS, "0"));

/** The longest time that a response can carry. Only etcd's own clients can grant longer leases. */
export const LEASE_TIME_MAX = 0xffff_ffff;

export function cappedTime(time: number): number {
  return Math.min(time, LEASE_TIME_MAX);
}

export function unfitGrant({ lease, ttlMs }: KvLeaseGrantArgs): Problem | undefined {
  return unfitId(lease) ?? unfitTtl(ttlMs);
}

export function unfitLeases({ leases }: KvLeaseRenewArgs | KvLeaseRevokeArgs): Problem | undefined {
  if (leases.length === 0) return refusal(KvStatus.KV_INVALID, "at least one lease is required");
  for (const lease of leases) {
    const problem = unfitId(lease);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** The arguments of KV_LOCK_WITH_LIMIT, or those of KV_LOCK, whose limit is 1. */
export type LockArgs = KvLockArgs & { readonly limit?: number };

export function unfitLock(args: LockArgs, { valueBytes }: KvLimits): Problem | undefined {
  const { name, value, ttlMs, limit = 1 } = args;
  if (name.length === 0) return refusal(KvStatus.KV_INVALID, "a lock name must not be empty");
  if (name.length > LOCK_NAME_MAX)
    return refusal(KvStatus.KV_INVALID, `a lock name can have at most ${LOCK_NAME_MAX} bytes`);
  if (!isLockLimit(limit)) return refusal(KvStatus.KV_INVALID, badLimitMessage(limit));
  if (value.length > valueBytes)
    return refusal(KvStatus.KV_TOO_LARGE, `the value has ${value.length} bytes; the limit is ${valueBytes}`);
  return unfitTtl(ttlMs);
}

/** Whether a lock can have this maximum number of holders. */
export function isLockLimit(limit: number): boolean {
  return Number.isInteger(limit) && limit >= 1 && limit <= KV_LOCK_LIMIT_MAX;
}

export function badLimitMessage(limit: number): string {
  return `the limit of a lock must be an integer from 1 to ${KV_LOCK_LIMIT_MAX}; got ${limit}`;
}

/** Returns the key range that contains a lock's queue. */
export function queueOf(name: Uint8Array): KeySpan {
  return { start: Buffer.concat([name, START_OF_QUEUE]), end: Buffer.concat([name, END_OF_QUEUE]) };
}

/** A key just below the lowest possible place of a lock. The places of locks such as `NAME/00` sort before it. */
export function startOfPlaces(name: Uint8Array): Buffer {
  return Buffer.concat([name, START_OF_PLACES]);
}

/** Returns the part of `queueOf` in which the lock's own places lie. */
export function placesOf(name: Uint8Array): KeySpan {
  return { start: startOfPlaces(name), end: Buffer.concat([name, END_OF_QUEUE]) };
}

/**
 * Returns the key of an entry (a place) in a lock's queue: `NAME/NUMBER`.
 * @param series  the three bits above the number's own 53. Every key of a series sorts before those of the next one.
 */
export function placeOf(name: Uint8Array, number: number, series: number = 0): Buffer {
  const whole = series === 0 ? number : (BigInt(series) << NUMBER_BITS) + BigInt(number);
  return Buffer.concat([name, Buffer.from(`/${whole.toString(16).padStart(TICKET_DIGITS, "0")}`)]);
}

/** Returns the number in a key of series 0. */
export function numberIn(place: Uint8Array): number {
  return Number.parseInt(String.fromCharCode(...place.subarray(-TICKET_DIGITS)), 16);
}

/** Returns the series that `placeOf` has put into a key. It is in the upper bits of the digit after `FIRST_DIGITS`. */
export function seriesOf(place: Uint8Array): number {
  return Number.parseInt(String.fromCharCode(place.at(FIRST_DIGITS.length - TICKET_DIGITS)!), 16) >> 1;
}

/** Returns the length of the keys of a lock's entries. */
export function placeBytesOf(name: Uint8Array): number {
  return name.length + 1 + TICKET_DIGITS;
}

/** Whether a lock entry in the range of this lock's queue belongs to it, and not to a lock with a longer name. */
export function isPlaceOf(name: Uint8Array, place: Uint8Array): boolean {
  return place.length === placeBytesOf(name);
}

/** Returns the lock's name from the key of one of its queue entries (`NAME/TICKET`). */
export function lockOf(place: Uint8Array): Uint8Array {
  return place.subarray(0, -1 - TICKET_DIGITS);
}

/** Whether the key has the form of an entry in a lock's queue: `NAME/TICKET`. */
export function looksLikePlace(key: Uint8Array): boolean {
  return (
    key.at(-17) === SLASH && /^\/00[0-9a-f]{14}$/.test(Buffer.from(key.subarray(-17)).toString("latin1"))
  );
}

function unfitId(lease: Uint8Array): Problem | undefined {
  if (lease.some((byte) => byte !== 0)) return undefined;
  return refusal(KvStatus.KV_INVALID, "a lease id cannot be all zeros: use eight random bytes");
}

function unfitTtl(ttlMs: number): Problem | undefined {
  if (ttlMs >= KV_LEASE_MIN_MS && ttlMs <= KV_LEASE_MAX_MS) return undefined;
  return refusal(KvStatus.KV_INVALID, "the TTL of a lease or lock must be between 2 seconds and 30 days");
}
