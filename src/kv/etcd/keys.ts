import { crc32 } from "node:zlib";
import { KV_KEY_MAX, KvStatus } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { endOfPrefix } from "../protocol/key-prefix.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { Refused } from "./errors.ts";

/**
 * The key layout in etcd. Clients' keys are stored unchanged. One prefix is reserved for the gateways
 * (`idl/gateway.x`), and is excluded from every key range.
 */

const PREFIX = "__sundial/";
const RESERVED = { start: Buffer.from(PREFIX), end: endOfPrefix(Buffer.from(PREFIX)) };
const INDEX_PREFIX = Buffer.from(`${PREFIX}lock/`);
/** etcd's lowest key. As the end of a range, it means that there is no upper bound. */
const ZERO = Buffer.of(0);

export const NO_KEY: Uint8Array = new Uint8Array(0);
export const ACCESS_KEY: Buffer = Buffer.from(`${PREFIX}access`);
export const EPOCH_KEY: Buffer = Buffer.from(`${PREFIX}epoch`);
export const GRACE_KEY: Buffer = Buffer.from(`${PREFIX}grace`);
export const PROGRESS_KEY: Buffer = Buffer.from(`${PREFIX}progress`);
export const SECRET_KEY: Buffer = Buffer.from(`${PREFIX}secret`);

/** A key range in etcd's format. */
export interface EtcdRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/**
 * Returns a range that contains every valid key, and differs from all other ranges. etcd's gRPC proxy merges watches
 * of equal ranges even if one is still catching up, and that watch then loses the rest of its history.
 */
export function uniqueRangeOfAllKeys(random: Random): EtcdRange {
  return { key: ZERO, rangeEnd: Buffer.concat([Buffer.alloc(KV_KEY_MAX, 0xff), random.bytes(16)]) };
}

/** Returns the key that records that a gateway granted a lease. See `recordGrant`. */
export function grantKey(leaseId: string): Buffer {
  return keyOfLease("lease", leaseId);
}

/** Returns the key that records that a lease was granted with `ends_with_keys`. See `KeyLeases`. */
export function endsWithKeysKey(leaseId: string): Buffer {
  return keyOfLease("ends", leaseId);
}

/** The range of all keys that `endsWithKeysKey` returns. */
export const ENDS_WITH_KEYS: EtcdRange = {
  key: Buffer.from(`${PREFIX}ends/`),
  rangeEnd: endOfPrefix(Buffer.from(`${PREFIX}ends/`)),
};

/** Returns the key that closes a lease to new keys before it is revoked. See `KeyLeases`. */
export function endingKey(leaseId: string): Buffer {
  return keyOfLease("ending", leaseId);
}

/** Returns the key that records the limit of a lock entry. These keys have the same order as their entries. */
export function limitKey(place: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`${PREFIX}limit/`), place]);
}

/** Returns the key that lists a lock entry in the index of lock entries. These keys have the same order as their entries. */
export function indexKey(place: Uint8Array): Buffer {
  return Buffer.concat([INDEX_PREFIX, place]);
}

/** Returns the lock entry that a key of the index names. */
export function placeIn(key: Uint8Array): Uint8Array {
  return key.subarray(INDEX_PREFIX.length);
}

/** Returns the part of the index that covers a key range. */
export function indexRange({ start, end }: KeySpan): EtcdRange {
  return { key: indexKey(start), rangeEnd: end.length === 0 ? endOfPrefix(INDEX_PREFIX) : indexKey(end) };
}

/** Returns the key that records a raised cap on a lock's `valid_ms`. See `LockValidity`. */
export function validityKey(validMs: number): Buffer {
  return Buffer.from(`${PREFIX}validity/${validMs}`);
}

/** The range of all keys that `validityKey` returns. */
export const VALIDITIES: EtcdRange = {
  key: Buffer.from(`${PREFIX}validity/`),
  rangeEnd: endOfPrefix(Buffer.from(`${PREFIX}validity/`)),
};

/** Returns the milliseconds in a key of `VALIDITIES`, or undefined if no gateway has written the key. */
export function validityIn(key: Uint8Array): number | undefined {
  const text = toLatin1(key.subarray(VALIDITIES.key.length));
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

function keyOfLease(folder: string, leaseId: string): Buffer {
  return Buffer.from(`${PREFIX}${folder}/${BigInt(leaseId).toString(16).padStart(16, "0")}`);
}

export function sessionKey(session: Uint8Array): Buffer {
  return Buffer.from(`${PREFIX}session/${Buffer.from(session).toString("hex")}`);
}

/**
 * Returns the key of the counter for a lock or prefix. Names are hashed to 256 counters: counters are never deleted, so
 * their number must be bounded, but a single counter would make all queues contend.
 */
export function counterKey(name: Uint8Array): Buffer {
  return Buffer.from(`${PREFIX}number/${Buffer.of(crc32(name) & 0xff).toString("hex")}`);
}

/** The range of all counters, and of `UNINDEXED_KEY`. */
export const COUNTERS: EtcdRange = {
  key: Buffer.from(`${PREFIX}number/`),
  rangeEnd: endOfPrefix(Buffer.from(`${PREFIX}number/`)),
};

/** Exists after a gateway has replaced a counter that one without the index of lock entries had written. */
export const UNINDEXED_KEY: Buffer = Buffer.from(`${PREFIX}number/unindexed`);

/** Returns the marker key that exists while a write has priority on `key`. See `WritePriority`. */
export function priorityKey(key: Uint8Array): Buffer {
  return Buffer.from(`${PREFIX}priority/${crc32(key).toString(16)}`);
}

export function isReserved(key: Uint8Array): boolean {
  return key[0] === RESERVED.start[0] && RESERVED.start.equals(key.subarray(0, PREFIX.length));
}

/** Throws `Refused` if the key is reserved for the gateways. */
export function requireOrdinary(key: Uint8Array): void {
  if (isReserved(key))
    throw new Refused(KvStatus.KV_INVALID, `keys that begin with ${PREFIX} are reserved on etcd`);
}

/** Converts a key range to at most two etcd ranges, in order, that exclude the reserved keys. */
export function rangesOf({ start, end }: KeySpan): EtcdRange[] {
  const key = start.length === 0 ? ZERO : start;
  const isBefore = (one: Uint8Array, bound: Uint8Array): boolean =>
    bound.length === 0 || Buffer.compare(one, bound) < 0;
  return [
    { key, rangeEnd: isBefore(RESERVED.start, end) ? RESERVED.start : end },
    { key: isBefore(key, RESERVED.end) ? RESERVED.end : key, rangeEnd: end },
  ]
    .filter((range) => isBefore(range.key, range.rangeEnd))
    .map((range) => (range.rangeEnd.length === 0 ? { ...range, rangeEnd: ZERO } : range));
}

/** Identifies a span in a map. */
export function spanName({ start, end }: KeySpan): string {
  return `${start.length} ${toLatin1(start)}${toLatin1(end)}`;
}

/** Quotes and truncates a key for an error message. */
export function shownKey(key: Uint8Array): string {
  return JSON.stringify(Buffer.from(key.subarray(0, 100)).toString());
}
