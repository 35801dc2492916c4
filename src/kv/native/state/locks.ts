/** The writes that add an entry to a lock's queue, and that renew it. */
import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { type KvLockArgs, type KvLockRes, type KvLockWaitArgs, KvStatus } from "../../gen/kv.ts";
import { StoreLeaseKind, storeTxnCodec } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import { OWN_QUEUE_LEVEL } from "../../protocol/feature-level.ts";
import { OTHER_CALL } from "../../protocol/frozen-texts.ts";
import { type LockArgs, PLACE_SERIES, placeOf, placesOf, seriesOf } from "../../protocol/lease.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import { NAMES_TAKEN, PLACE_LOST, refusalUnlessFree } from "../../protocol/model/locks.ts";
import type { LocatedKey } from "../../protocol/model/pairs.ts";
import { refusal } from "../../protocol/refusal.ts";
import { TOO_MANY_LEASES } from "./lease-writes.ts";
import type { LeasedState } from "./leases.ts";
import { lockEntriesLimit } from "./limits.ts";
import {
  FIRST,
  firstLimitOf,
  hasRoomBehind,
  idOfPlace,
  limitOf,
  placeAt,
  type Queues,
  queueKeys,
  type Standing,
  standing,
  ticketOf,
} from "./lock-queue.ts";
import { refusalByFirstKey } from "./shared-queue-range.ts";
import { checksumOf, isSameCall } from "./transactions.ts";

type Result = KvLockRes["result"];

/** Adds an entry at the end of a lock's queue. */
export function takePlace(state: LeasedState, args: LockArgs): Decision<Result> {
  const { store, leases, logTimeMs, featureLevel } = state;
  const { name, limit = 1 } = args;
  const queue = placesOf(name);
  const [last] = queueKeys(state, name, queue, 1, true);
  const obstacle = featureLevel < OWN_QUEUE_LEVEL ? refusalByFirstKey(state, args) : undefined;
  if (obstacle !== undefined) return obstacle;
  if (args.onlyIfFree && last !== undefined) {
    const refused = refusalUnlessFree(
      limit,
      firstLimitOf(state, name),
      hasRoomBehind(state, name, queue, limit),
    );
    if (refused !== undefined) return refused;
  }
  if (leases.lockEntryCount >= lockEntriesLimit(state)) return refusal(KvStatus.KV_BUSY, TOO_MANY_LEASES);
  const ticket = store.revision + 1;
  const at = keyOfNewPlace(state, name, ticket, last);
  if (at === undefined) return refusal(KvStatus.KV_INVALID, NAMES_TAKEN);
  const place = at.key;
  const position = positionOfNewPlace(state, place, limit, last);
  const ok = { ...position, ticket, validMs: args.ttlMs, revision: ticket };
  return new Effect({ status: KvStatus.KV_OK, ok }, () => {
    const revision = store.putLockEntry(at, args.value);
    if (revision !== ticket)
      violated("a fencing token is the revision of its lock entry", { ticket, revision });
    const id = idOfPlace(ticket, limit);
    leases.bind(leases.begin(id, StoreLeaseKind.STORE_PLACE, args.ttlMs, logTimeMs), ticket);
  });
}

/**
 * Chooses the key of a new entry. It stays in the series of the queue's last entry, and moves to a later one if a data key
 * has its name. The key always contains the ticket, so no two entries ever have the same key. A caller whose entry has
 * expired could otherwise renew or delete that of another holder.
 */
function keyOfNewPlace(
  { store, featureLevel }: Queues,
  name: Uint8Array,
  ticket: number,
  last: Uint8Array | undefined,
): LocatedKey | undefined {
  if (featureLevel < OWN_QUEUE_LEVEL) return store.locate(placeOf(name, ticket));
  for (let series = last === undefined ? 0 : seriesOf(last); series < PLACE_SERIES; series++) {
    const at = store.locate(placeOf(name, ticket, series));
    if (at.modRevision === 0) return at;
  }
  return undefined;
}

/** @param last  the last key of the queue so far */
function positionOfNewPlace(
  state: Queues,
  place: Uint8Array,
  limit: number,
  last: Uint8Array | undefined,
): Standing {
  if (last === undefined) return { place, held: true, behind: FIRST };
  // Below this level, the last key can be data that sorts after the new entry.
  if (limit > 1 || state.featureLevel < OWN_QUEUE_LEVEL) return standing(state, place, limit);
  return { place, held: false, behind: Uint8Array.from(last) };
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
 * Encodes what a session saves of a KV_LOCK result: only the fencing token and the key's series, since a retry should
 * get the lock's current state.
 */
export function rememberedPlace(argBytes: Uint8Array, before: number, result: Result): Uint8Array {
  return encodeXdr(storeTxnCodec, {
    status: result.status,
    revision: "ok" in result ? result.ok.ticket : 0,
    before,
    branch: "ok" in result ? seriesOf(result.ok.place) : 0,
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
  const { revision: ticket, branch: series, message, ...done } = decodeXdr(storeTxnCodec, remembered);
  const status = done.status as KvStatus;
  if (status !== KvStatus.KV_OK) return refusal(status, message);
  return keepPlace(state, { place: placeOf(name, ticket, series), waitMs: 0 });
}
