import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import type { KvTxnArgs } from "../../gen/kv.ts";
import {
  KV_LOCK_LIMIT_MAX,
  type KvLockArgs,
  type KvLockHoldersOk,
  type KvLockOk,
  type KvLockRes,
  type KvLockWaitArgs,
  KvStatus,
} from "../../gen/kv.ts";
import { StoreLeaseKind, storeTxnCodec } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import type { KeySpan, Problem } from "../../protocol/arguments.ts";
import { MIXED_LIMITS_LEVEL } from "../../protocol/feature-level.ts";
import { OTHER_CALL } from "../../protocol/frozen-texts.ts";
import {
  amongPlaces,
  belongsToQueue,
  insideQueue,
  type LockArgs,
  lockOf,
  placeOf,
  placesOf,
  queueOf,
  queuesAround,
  queuesMetBy,
  startOfPlaces,
} from "../../protocol/lease.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import { holderCount, holdsBehind, PLACE_LOST, refusalOfPlace } from "../../protocol/model/locks.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Lease } from "./lease.ts";
import { TOO_MANY_LEASES } from "./lease-writes.ts";
import type { LeasedState } from "./leases.ts";
import { lockEntriesLimit } from "./limits.ts";
import { checksumOf, isSameCall } from "./transactions.ts";

type Result = KvLockRes["result"];

type Queues = Pick<LeasedState, "store" | "leases">;

const FIRST = new Uint8Array(0);

/** Adds an entry at the end of a lock's queue. */
export function takePlace(
  state: LeasedState & { readonly featureLevel: number },
  args: LockArgs,
): Decision<Result> {
  const { store, leases, logTimeMs } = state;
  const { limit = 1 } = args;
  const { start, end } = queueOf(args.name);
  const key = nearest(store, start, end, false);
  const firstLimit = key && limitAt(state, key);
  const hasRoom = limit > 1 && hasRoomBehind(state, args.name, end, limit);
  const needsSameLimit = args.onlyIfFree || state.featureLevel < MIXED_LIMITS_LEVEL;
  const refused = refusalOfPlace(
    args,
    key && { key, isPlace: firstLimit !== undefined, limit: needsSameLimit ? firstLimit : undefined },
    hasRoom,
  );
  if (refused !== undefined) return refused;
  if (leases.lockEntryCount >= lockEntriesLimit(state)) return refusal(KvStatus.KV_BUSY, TOO_MANY_LEASES);
  const ticket = store.revision + 1;
  const place = placeOf(args.name, ticket);
  const position = key === undefined ? { place, held: true, behind: FIRST } : standing(state, place, limit);
  const ok = { ...position, ticket, validMs: args.ttlMs, revision: ticket };
  return new Effect({ status: KvStatus.KV_OK, ok }, () => {
    const { revision } = store.put(place, args.value);
    if (revision !== ticket)
      violated("a fencing token is the revision of its lock entry", { ticket, revision });
    const id = idOfPlace(ticket, limit);
    leases.bind(leases.begin(id, StoreLeaseKind.STORE_PLACE, args.ttlMs, logTimeMs), ticket);
  });
}

/**
 * Whether this queue entry holds its lock. If so, it does for as long as it exists, since new entries join at the end.
 */
export function holdsLock(state: Queues, place: Uint8Array): boolean {
  const limit = limitAt(state, place);
  return limit !== undefined && standing(state, place, limit).held;
}

/** Returns the limit of the entry at `key`, or undefined if it is no lock entry. */
export function limitAt(state: Queues, key: Uint8Array): number | undefined {
  const lease = placeAt(state, key);
  return lease && limitOf(lease);
}

/** Returns the first keys of a lock's queue, as views that are valid until the store changes. */
function frontOfQueue({ store }: Queues, name: Uint8Array, limit: number): Uint8Array[] {
  const search = store.search({ ...placesOf(name), limit, revision: store.revision });
  search.advance(Number.POSITIVE_INFINITY);
  return search.keys().items;
}

/** Returns the limit of the first key in a lock's queue, or undefined if that is missing or no lock entry. */
function firstLimitOf(state: Queues, name: Uint8Array): number | undefined {
  const [first] = frontOfQueue(state, name, 1);
  return first && limitAt(state, first);
}

/** Returns the keys that fill a lock's slots, as views that are valid until the store changes. */
export function holdingKeys(state: Queues, name: Uint8Array): Uint8Array[] {
  const keys = frontOfQueue(state, name, firstLimitOf(state, name) ?? KV_LOCK_LIMIT_MAX);
  return keys.slice(0, holderCount(limitsOf(state, name, keys)));
}

export function holdersOf(state: Queues, name: Uint8Array): KvLockHoldersOk {
  if (firstLimitOf(state, name) === undefined) return { limit: 0, tickets: [] };
  const leases = holdingKeys(state, name)
    .map((key) => placeAt(state, key))
    .filter((lease) => lease !== undefined);
  return { limit: Math.min(...leases.map(limitOf)), tickets: leases.map(ticketOf) };
}

/**
 * Returns the limits of keys in a lock's queue. A key that is no entry of this lock fills a slot, but sets no limit.
 * Below `MIXED_LIMITS_LEVEL`, every result is therefore the same as on a server that only counts the keys.
 */
function limitsOf(state: Queues, name: Uint8Array, keys: readonly Uint8Array[]): number[] {
  const queue = queueOf(name);
  return keys.map(
    (key) => (belongsToQueue(key, queue) ? limitAt(state, key) : undefined) ?? KV_LOCK_LIMIT_MAX,
  );
}

/** Whether an entry with this limit holds the lock behind the queue's keys that sort before `end`. */
function hasRoomBehind(state: Queues, name: Uint8Array, end: Uint8Array, limit: number): boolean {
  const ahead = state.store.count({ start: startOfPlaces(name), end });
  if (ahead === 0) return true;
  // Most waiters of a long queue need no look at the other limits.
  if (ahead >= limit) return false;
  return holdsBehind(limitsOf(state, name, frontOfQueue(state, name, ahead)), limit);
}

/** Renews the caller's entry in a lock's queue, and reports whether it holds the lock. */
export function keepPlace(state: LeasedState, { place }: KvLockWaitArgs): Decision<Result> {
  const lease = placeAt(state, place);
  if (lease === undefined) return refusal(KvStatus.KV_GONE, PLACE_LOST);
  const { store, leases, logTimeMs } = state;
  const times = { ticket: ticketOf(lease), validMs: lease.ttlMs, revision: store.revision };
  const ok = { ...standing(state, Uint8Array.from(place), limitOf(lease)), ...times };
  return new Effect({ status: KvStatus.KV_OK, ok }, () => leases.renew(lease, logTimeMs));
}

/**
 * Encodes what a session saves of a KV_LOCK result: only the fencing token, since a retry should get the lock's current
 * state.
 */
export function rememberedPlace(argBytes: Uint8Array, before: number, result: Result): Uint8Array {
  return encodeXdr(storeTxnCodec, {
    status: result.status,
    revision: "ok" in result ? result.ok.ticket : 0,
    before,
    branch: 0,
    checksum: checksumOf(argBytes),
    failed: [],
    message: "message" in result ? result.message : "",
  });
}

/** Builds the response to a retried KV_LOCK request. */
export function retriedLockResult(
  state: LeasedState,
  { name }: KvLockArgs,
  argBytes: Uint8Array,
  remembered: Uint8Array,
): Decision<Result> {
  if (!isSameCall(argBytes, remembered)) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
  const { revision: ticket, message, ...done } = decodeXdr(storeTxnCodec, remembered);
  const status = done.status as KvStatus;
  if (status !== KvStatus.KV_OK) return refusal(status, message);
  return keepPlace(state, { place: placeOf(name, ticket), waitMs: 0 });
}

/**
 * Returns a problem if a transaction would put numbered keys into a range that currently holds a lock's queue. A worker
 * that consumes the numbered keys would mistake the lock's keys for jobs.
 */
export function numberedAmongPlaces(state: LeasedState, args: KvTxnArgs): Problem | undefined {
  const holder = holderOfAny(state, queuesMetBy(args));
  return holder && amongPlaces(holder);
}

/** Returns a refusal if the entries of the requested lock would lie in the queue of another lock that is in use. */
export function lockAmongPlaces(state: LeasedState, { name }: KvLockArgs): Problem | undefined {
  const holder = holderOfAny(state, queuesAround(name));
  return holder && insideQueue(holder);
}

/** Returns the entry of a client that holds one of these locks, or undefined if all are free. */
function holderOfAny(state: LeasedState, queues: readonly KeySpan[]): Uint8Array | undefined {
  for (const queue of queues) {
    const first = nearest(state.store, queue.start, queue.end, false);
    if (first !== undefined && belongsToQueue(first, queue) && placeAt(state, first) !== undefined)
      return first;
  }
  return undefined;
}

function placeAt({ store, leases }: Queues, key: Uint8Array): Lease | undefined {
  const lease = leases.ownerOf(store.recordAt(store.locate(key)));
  return lease?.kind === StoreLeaseKind.STORE_PLACE ? lease : undefined;
}

function standing(
  state: Queues,
  place: Uint8Array,
  limit: number,
): Pick<KvLockOk, "place" | "held" | "behind"> {
  if (limit > 1) return { place, held: hasRoomBehind(state, lockOf(place), place, limit), behind: FIRST };
  const behind = placeBefore(state.store, place);
  return { place, held: behind === undefined, behind: behind ?? FIRST };
}

function placeBefore(store: MvccStore, place: Uint8Array): Uint8Array | undefined {
  return nearest(store, startOfPlaces(lockOf(place)), place, true);
}

/** Returns the first key in the range (the last if `isBackwards`), or undefined if the range is empty. */
function nearest(
  store: MvccStore,
  start: Uint8Array,
  end: Uint8Array,
  isBackwards: boolean,
): Uint8Array | undefined {
  const search = store.search({ start, end, isBackwards, limit: 1, revision: store.revision });
  search.advance(Number.POSITIVE_INFINITY);
  const [key] = search.keys().items;
  return key === undefined ? undefined : Uint8Array.from(key);
}

/**
 * Returns the lease id for a lock holder or waiter: the revision that created its key. Clients use random ids. A
 * revision never needs the first byte, which holds the entry's limit minus 1.
 */
function idOfPlace(ticket: number, limit: number): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(ticket));
  bytes.writeUInt8(limit - 1);
  return bytes.toString("latin1");
}

function ticketOf({ idHigh, idLow }: Lease): number {
  return (idHigh & 0xff_ffff) * 2 ** 32 + idLow;
}

function limitOf({ idHigh }: Lease): number {
  return (idHigh >>> 24) + 1;
}
