/**
 * Reads the queues of locks. From `OWN_QUEUE_LEVEL` on, a queue consists of its lock's entries. Below it, every key in
 * the queue's range counts, so a data key there blocks the lock.
 */
import { KV_LOCK_LIMIT_MAX, type KvLockHoldersOk, type KvLockOk } from "../../gen/kv.ts";
import { StoreLeaseKind } from "../../gen/store.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { OWN_QUEUE_LEVEL } from "../../protocol/feature-level.ts";
import { isPlaceOf, lockOf, placeBytesOf, placesOf, startOfPlaces } from "../../protocol/lease.ts";
import { holderCount, holdsBehind } from "../../protocol/model/locks.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Lease } from "./lease.ts";
import type { LeasedState } from "./leases.ts";

export type Queues = Pick<LeasedState, "store" | "leases" | "featureLevel">;

/** The position of an entry in its queue. */
export type Standing = Pick<KvLockOk, "place" | "held" | "behind">;

/** The value of `behind` for an entry without a predecessor. */
export const FIRST: Uint8Array = new Uint8Array(0);

/**
 * Whether this queue entry holds its lock. If so, it does for as long as it exists, since new entries join at the end.
 */
export function holdsLock(state: Queues, place: Uint8Array): boolean {
  const limit = limitAt(state, place);
  return limit !== undefined && standing(state, place, limit).held;
}

export function standing(state: Queues, place: Uint8Array, limit: number): Standing {
  const name = lockOf(place);
  const ahead = { start: startOfPlaces(name), end: place };
  if (limit > 1) return { place, held: hasRoomBehind(state, name, ahead, limit), behind: FIRST };
  const [behind] = queueKeys(state, name, ahead, 1, true);
  return {
    place,
    held: behind === undefined,
    behind: behind === undefined ? FIRST : Uint8Array.from(behind),
  };
}

/** Whether an entry with this limit holds the lock behind the part of the queue that lies in `ahead`. */
export function hasRoomBehind(state: Queues, name: Uint8Array, ahead: KeySpan, limit: number): boolean {
  const keys = queueKeys(state, name, ahead, limit);
  // Most waiters of a long queue need no look at the other limits.
  return keys.length < limit && holdsBehind(limitsOf(state, name, keys), limit);
}

/** Returns the keys that fill a lock's slots, as views that are valid until the store changes. */
export function holdingKeys(state: Queues, name: Uint8Array): Uint8Array[] {
  const keys = queueKeys(state, name, placesOf(name), firstLimitOf(state, name) ?? KV_LOCK_LIMIT_MAX);
  return keys.slice(0, holderCount(limitsOf(state, name, keys)));
}

export function holdersOf(state: Queues, name: Uint8Array): KvLockHoldersOk {
  if (firstLimitOf(state, name) === undefined) return { limit: 0, tickets: [] };
  const leases = holdingKeys(state, name)
    .map((key) => placeAt(state, key))
    .filter((lease) => lease !== undefined);
  return { limit: Math.min(...leases.map(limitOf)), tickets: leases.map(ticketOf) };
}

/** Returns the first keys of a lock's queue within `span`, as views that are valid until the store changes. */
export function queueKeys(
  { store, featureLevel }: Queues,
  name: Uint8Array,
  span: KeySpan,
  limit: number,
  isBackwards: boolean = false,
): Uint8Array[] {
  return featureLevel >= OWN_QUEUE_LEVEL
    ? store.lockEntries.withLength(placeBytesOf(name), span, limit, isBackwards)
    : firstKeys(store, span, limit, isBackwards);
}

/** Returns the first keys of a range, whether or not they are lock entries. */
export function firstKeys(
  store: MvccStore,
  span: KeySpan,
  limit: number,
  isBackwards: boolean = false,
): Uint8Array[] {
  const search = store.search({ ...span, isBackwards, limit, revision: store.revision });
  search.advance(Number.POSITIVE_INFINITY);
  return search.keys().items;
}

/** Returns the limit of the first key in a lock's queue, or undefined if that is missing or no lock entry. */
export function firstLimitOf(state: Queues, name: Uint8Array): number | undefined {
  const [first] = queueKeys(state, name, placesOf(name), 1);
  return first && limitAt(state, first);
}

/**
 * Returns the limits of keys in a lock's queue. A key that is no entry of this lock fills a slot, but sets no limit.
 * Below `MIXED_LIMITS_LEVEL`, every result is therefore the same as on a server that only counts the keys.
 */
function limitsOf(state: Queues, name: Uint8Array, keys: readonly Uint8Array[]): number[] {
  return keys.map((key) => (isPlaceOf(name, key) ? limitAt(state, key) : undefined) ?? KV_LOCK_LIMIT_MAX);
}

/** Returns the limit of the entry at `key`, or undefined if it is no lock entry. */
export function limitAt(state: Queues, key: Uint8Array): number | undefined {
  const lease = placeAt(state, key);
  return lease && limitOf(lease);
}

/** Returns the lease of the lock entry at `key`, or undefined if there is no such entry. */
export function placeAt({ store, leases }: Queues, key: Uint8Array): Lease | undefined {
  const lease = leases.ownerOf(store.recordAt(store.locate(key)));
  return lease?.kind === StoreLeaseKind.STORE_PLACE ? lease : undefined;
}

/**
 * Returns the lease id for a lock holder or waiter: the revision that created its key. Clients use random ids. A
 * revision never needs the first byte, which holds the entry's limit minus 1.
 */
export function idOfPlace(ticket: number, limit: number): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(ticket));
  bytes.writeUInt8(limit - 1);
  return bytes.toString("latin1");
}

export function ticketOf({ idHigh, idLow }: Lease): number {
  return (idHigh & 0xff_ffff) * 2 ** 32 + idLow;
}

export function limitOf({ idHigh }: Lease): number {
  return (idHigh >>> 24) + 1;
}
