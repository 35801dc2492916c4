/*
 * Locks with several holders. An entry with a limit above 1 is an ordinary lock entry with a record beside it.
 * An entry without a record has a limit of 1. It therefore never shares the lock.
 *
 * The lease id cannot prove a limit, because stored entries from before limits have random ids. One record for the
 * whole queue would need a lease that lasts exactly as long as the queue.
 */

import type { RequestOp } from "../gen/etcd.ts";
import type { KvLockHoldersOk } from "../gen/kv.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { isLockLimit, isPlaceOf, placesOf } from "../protocol/lease.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { holderCount, holdsBehind } from "../protocol/model/locks.ts";
import { requireRights } from "./access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { limitKey } from "./keys.ts";
import { isBarrier } from "./lock-barriers.ts";
import { findLockEntries, isEntryOf, lockEntriesAt } from "./lock-entries.ts";
import { mayHaveLimit } from "./own-leases.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/** The front of a lock's queue, as an entry with a given limit sees it. */
export interface QueueFront {
  /** The holders among the first `limit` entries, without their values and leases. */
  readonly holders: readonly EtcdPair[];
  /** The limit of each of these holders. */
  readonly limits: readonly number[];
  /** Whether a new entry would hold the lock too. */
  readonly hasRoom: boolean;
}

/** Returns the operations that record the limit of a new entry. They must be in the transaction that creates it. */
export function limitRecordOps(place: Uint8Array, limit: number, lease: string): RequestOp[] {
  return limit === 1 ? [] : [{ put: { key: limitKey(place), value: Buffer.from(String(limit)), lease } }];
}

/** Returns the limit of a lock entry, which must have been read with its lease. */
export async function limitOf(reader: EtcdReader, entry: EtcdPair): Promise<number> {
  return mayHaveLimit(entry.lease) ? recordedLimit(entry, await reader.get(limitKey(entry.key))) : 1;
}

/** Returns the limit that a request with `onlyIfFree` must have. It is undefined if no entry of a client shows one. */
export async function limitOfQueue(
  reader: EtcdReader,
  name: Uint8Array,
  first: EtcdPair,
): Promise<number | undefined> {
  // A barrier has no limit. The entries that joined after the restore are behind it.
  const entry = isBarrier(first) ? await entryAtEnd(reader, name, true) : first;
  return entry === undefined || isBarrier(entry) ? undefined : limitOf(reader, entry);
}

/**
 * Returns the first entry of a lock's queue, with its lease and its value.
 * @param firstKey  the first key in the range of the queue, which is usually that entry
 */
export async function firstEntry(
  reader: EtcdReader,
  name: Uint8Array,
  firstKey: EtcdPair | undefined,
): Promise<EtcdPair | undefined> {
  return firstKey === undefined || isEntryOf(name, firstKey) ? firstKey : entryAtEnd(reader, name, false);
}

async function entryAtEnd(
  reader: EtcdReader,
  name: Uint8Array,
  isBackwards: boolean,
): Promise<EtcdPair | undefined> {
  const [entry] = await findLockEntries(reader, placesOf(name), { name, limit: 1, isBackwards });
  return entry && reader.get(entry.key);
}

/** @param upTo  the last entry of interest. etcd visits every key of a range, even if it returns only a few. */
export async function frontOfQueue(
  reader: EtcdReader,
  name: Uint8Array,
  limit: number,
  upTo?: Uint8Array,
): Promise<QueueFront> {
  const { start, end } = placesOf(name);
  const rangeEnd = upTo === undefined ? end : keyAfter(upTo);
  let entries = pairsIn((await reader.read([{ key: start, rangeEnd, limit, keysOnly: true }]))[0]);
  let limits = await recordedLimits(reader, entries);
  if (!(await areEntries(reader, name, entries, limits))) {
    entries = await findLockEntries(reader, { start, end: rangeEnd }, { name, limit });
    limits = await recordedLimits(reader, entries);
  }
  const count = holderCount(limits);
  return {
    holders: entries.slice(0, count),
    limits: limits.slice(0, count),
    hasRoom: holdsBehind(limits, limit),
  };
}

async function recordedLimits(reader: EtcdReader, entries: readonly EtcdPair[]): Promise<number[]> {
  if (entries.length === 0) return [];
  // The range has no limit, because a record can outlast its entry until the lease ends.
  const range = { key: limitKey(entries[0]!.key), rangeEnd: keyAfter(limitKey(entries.at(-1)!.key)) };
  const [response] = await reader.read([range]);
  const records = new Map(pairsIn(response).map((record) => [toLatin1(record.key), record]));
  return entries.map((entry) => recordedLimit(entry, records.get(toLatin1(limitKey(entry.key)))));
}

/** Whether all these keys are entries of the lock. A recorded limit proves that a key is an entry, without its lease. */
async function areEntries(
  reader: EtcdReader,
  name: Uint8Array,
  pairs: readonly EtcdPair[],
  limits: readonly number[],
): Promise<boolean> {
  if (!pairs.every(({ key }) => isPlaceOf(name, key))) return false;
  const unproven = pairs.filter((_, at) => limits[at] === 1).map(({ key }) => key);
  return (await lockEntriesAt(reader, unproven)).length === unproven.length;
}

/** Runs several reads at the current revision, and starts again if etcd compacts that revision meanwhile. */
export async function readAtOnce<Result extends object>(
  parts: EtcdParts,
  call: EtcdCall,
  read: (reader: EtcdReader) => Promise<Result>,
): Promise<Result> {
  for (;;) {
    const result = await read(new EtcdReader(parts, call)).catch(unless("COMPACTED"));
    if (result !== undefined) return result;
  }
}

/** Returns the handler for KV_LOCK_HOLDERS. */
export function lockHolderAnswers(parts: EtcdParts): EtcdAnswers<"lockHolders"> {
  return {
    async lockHolders({ name }, call) {
      const checked = parts.rights.access.all;
      const ok = await readAtOnce(parts, call, (reader) => holdersOf(reader, name));
      requireRights(parts, checked);
      return okWith(ok);
    },
  };
}

async function holdersOf(reader: EtcdReader, name: Uint8Array): Promise<KvLockHoldersOk> {
  const first = await firstEntry(reader, name, (await reader.page(placesOf(name), { limit: 1 })).pairs[0]);
  const limit = first && (await limitOfQueue(reader, name, first));
  if (first === undefined || limit === undefined) return { limit: 0, tickets: [] };
  // Nobody holds a lock behind a barrier.
  if (isBarrier(first)) return { limit, tickets: [] };
  if (limit === 1) return { limit, tickets: [first.createRevision] };
  const { holders, limits } = await frontOfQueue(reader, name, limit);
  return { limit: Math.min(...limits), tickets: holders.map(({ createRevision }) => createRevision) };
}

/** Returns the limit that a record gives its entry. A record that was not created with the entry counts as missing. */
function recordedLimit(entry: EtcdPair, record: EtcdPair | undefined): number {
  if (record?.modRevision !== entry.createRevision) return 1;
  const limit = Number(toLatin1(record.value));
  return isLockLimit(limit) ? limit : 1;
}
