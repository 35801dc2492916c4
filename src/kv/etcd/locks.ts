/**
 * The gateway's handlers for joining a lock's queue, and for waiting in it.
 *
 * Tested in `test/system/behaviour/engines.test.ts` and `test/system/behaviour/lock-limits.test.ts`.
 */

import {
  KV_LOCK,
  KV_LOCK_WITH_LIMIT,
  type KvLockOk,
  type KvLockResult,
  type KvPair,
  type KvRight,
  KvStatus,
  kvLockResultCodec,
} from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { type LockArgs, lockOf, looksLikePlace, numberIn, placeOf, placesOf } from "../protocol/lease.ts";
import { NAMES_TAKEN, PLACE_LOST, patienceOf, refusalUnlessFree } from "../protocol/model/locks.ts";
import { refusal } from "../protocol/refusal.ts";
import { requireRights } from "./access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { isAt } from "./compares.ts";
import { Counters } from "./counters.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { counterKey, NO_KEY, requireOrdinary } from "./keys.ts";
import { keepAlive } from "./leases.ts";
import { type BarrierParts, barrierAt, locksPaused, promised } from "./lock-barriers.ts";
import { isLockEntry } from "./lock-entries.ts";
import { indexOp } from "./lock-index.ts";
import {
  firstEntry,
  frontOfQueue,
  limitOf,
  limitOfQueue,
  limitRecordOps,
  readAtOnce,
} from "./lock-limits.ts";
import { predecessorIn, predecessorReads } from "./lock-predecessors.ts";
import { isBlocked, type LockWaiters } from "./lock-waiters.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import type { Waits } from "./waits.ts";
import { type EtcdWrite, WriteOnce, type WriterParts } from "./writer.ts";

/** How many names a new lock entry tries. Only keys that were chosen for that purpose can have all of them. */
const PLACE_NAMES_MAX = 32;

/** Returns the handlers that join a queue. As in the native engine, a lock is a queue of keys, each with its own lease. */
export function lockAnswers(
  parts: WriterParts & BarrierParts,
  waiters: LockWaiters,
): EtcdAnswers<"lock" | "lockWithLimit"> {
  const join = async (args: LockArgs, call: EtcdCall, context: KvContext): Promise<KvLockResult> => {
    const write = new WriteOnce(parts, args, call, context, placeFor(parts, waiters, call, args));
    await parts.restores.requireRecord(call);
    // Refuse a lock that could not be renewed.
    parts.etcd.endpointForRenewals();
    return promised(parts, call, await write.run());
  };
  return { lock: join, lockWithLimit: join };
}

export function lockWaitAnswers(
  parts: EtcdParts & BarrierParts,
  waiters: LockWaiters,
  waits: Waits,
): EtcdAnswers<"lockWait"> {
  return {
    async lockWait(args, call, context) {
      const checked = parts.rights.access.all;
      let waiter = args.waitMs === 0 ? undefined : waiters.find(args.place);
      let validMs: number;
      if (waiter === undefined) {
        const renewed = await renewPlace(parts, call, args.place, checked);
        const result = await promised(parts, call, renewed.result);
        if (!("ok" in result) || result.ok.held || args.waitMs === 0) return result;
        waiter = waiters.add(result.ok, renewed.lease, renewed.limit);
        validMs = result.ok.validMs;
      } else {
        validMs = Math.min(await waiters.renew(waiter), parts.validity.capMs);
        if (validMs === 0) return LOST;
      }
      context.reservation?.executed();
      const outdated = waiter.outdated.signal;
      const waitMs = waiters.align(patienceOf(args, validMs));
      const wait = (over: AbortSignal): Promise<void> => firstAbort([over, outdated]);
      await call.pauseFor(() =>
        waits.run(context, (gone) => new Deadline(parts.etcd.clock, waitMs, gone).withSignal(wait)),
      );
      const check = new EtcdReader(parts, call);
      let result: KvLockResult;
      if (!outdated.aborted && (await isBlocked(check, waiter))) {
        result = okWith({ ...waiter.standing, validMs, revision: check.revision });
      } else {
        ({ result } = await readAtOnce(parts, call, (reader) => standing(reader, args.place, validMs)));
        // If the queue has changed but its watch did not report that, restart the watch: its member or connection
        // hangs.
        if (!outdated.aborted) waiters.reset(lockOf(args.place));
      }
      requireRights(parts, checked);
      return promised(parts, call, result);
    },
  };
}

function placeFor(
  parts: WriterParts & BarrierParts,
  waiters: LockWaiters,
  call: EtcdCall,
  args: LockArgs,
): EtcdWrite<KvLockResult> {
  const { name, value, ttlMs, onlyIfFree, limit = 1 } = args;
  requireOrdinary(placesOf(name).start);
  const checked = parts.rights.access.all;
  const counterKeys = counterKeysOf(name);
  let lease: string | undefined;
  let grantedMs: number | undefined;
  return {
    proc: ("limit" in args ? KV_LOCK_WITH_LIMIT : KV_LOCK).proc,
    codec: kvLockResultCodec,
    contended: counterKeys,
    async plan(reader, isFirst) {
      const { first, hasRoom, counters } = await readBeforeJoining(reader, args, counterKeys);
      const refused =
        onlyIfFree && first !== undefined
          ? refusalUnlessFree(limit, await limitOfQueue(reader, name, first), hasRoom)
          : undefined;
      if (refused !== undefined) return refused;
      const grace = await parts.restores.knownGrace(call);
      if (grace !== undefined && onlyIfFree) return locksPaused(parts, grace);
      // An entry that has joined during the grace period is a barrier, or stood behind one.
      const needsBarrier = grace !== undefined && (first?.createRevision ?? 0) < grace.revision;
      const keys = await keysOfNewEntries(reader, name, counters.last + 1, needsBarrier ? 2 : 1, isFirst);
      if (keys === undefined) return refusal(KvStatus.KV_INVALID, NAMES_TAKEN);
      const place = keys.at(-1)!;
      const barrierOps = needsBarrier ? await barrierAt(parts, call, keys[0]!, grace) : [];
      grantedMs ??= parts.etcd.clock.nowMs();
      lease ??= await parts.leases.grant(call, "place", ttlMs, limit > 1);
      return {
        // Require that the lock's counter is unchanged. Each new queue entry advances it, so entries are created in key
        // order.
        compares: [...counters.compares, ...keys.map((key) => isAt(key, 0))],
        ops: [
          ...barrierOps,
          ...(limit === 1 ? predecessorReads(place) : []).map((range) => ({ range })),
          { put: { key: place, value, lease } },
          indexOp(place, lease),
          ...limitRecordOps(place, limit, lease),
          ...counters.advance(numberIn(place) - counters.last),
        ],
        notes: { number: numberIn(place) - 1 },
        async result(revision, responses) {
          // With a limit, the position is that of the plan's revision. No entry has joined since, so the room remains.
          const position =
            limit === 1
              ? await predecessorIn(responses.slice(barrierOps.length), reader.at(revision), place).then(
                  positionBehind,
                  unless("COMPACTED"),
                )
              : { held: hasRoom && !needsBarrier, behind: NO_KEY };
          if (position === undefined) return (await renewPlace(parts, call, place, checked)).result;
          const ok = { place, ticket: revision, ...position, validMs: ttlMs, revision };
          waiters.expect(limit === 1 ? ok : { ...ok, revision: reader.revision }, lease!, grantedMs!, limit);
          return okWith(ok);
        },
      };
    },
    again: async (_reader, _revision, { number }) =>
      (await renewPlace(parts, call, placeOf(name, number + 1), checked)).result,
  };
}

/** Reads a queue's first entry and its counters, and whether a new entry would hold the lock. */
async function readBeforeJoining(
  reader: EtcdReader,
  { name, limit = 1 }: LockArgs,
  counterKeys: readonly Uint8Array[],
): Promise<{ readonly first: EtcdPair | undefined; readonly hasRoom: boolean; readonly counters: Counters }> {
  const { start, end } = placesOf(name);
  const found = await reader.read([
    { key: start, rangeEnd: end, limit: 1 },
    ...counterKeys.map((key) => ({ key })),
  ]);
  const [firstKey, ...stored] = found.map((response) => pairsIn(response)[0]);
  const first = await firstEntry(reader, name, firstKey);
  const hasRoom = first === undefined || (limit > 1 && (await frontOfQueue(reader, name, limit)).hasRoom);
  return { first, hasRoom, counters: new Counters(counterKeys, stored, reader) };
}

/**
 * Returns `count` consecutive keys for new entries, or undefined if data keys have all the names that it tries.
 * @param isFirst  false after a conflict. Only then are the keys read, because their names are nearly always free.
 */
async function keysOfNewEntries(
  reader: EtcdReader,
  name: Uint8Array,
  lowest: number,
  count: number,
  isFirst: boolean,
): Promise<Uint8Array[] | undefined> {
  for (let tried = 0; tried < PLACE_NAMES_MAX; tried++) {
    // The steps double, to pass any run of data keys quickly. The counter follows, so no number is used twice.
    const number = lowest + 2 ** tried - 1;
    const keys = Array.from({ length: count }, (_, at) => placeOf(name, number + at));
    if (isFirst) return keys;
    const responses = await reader.read(keys.map((key) => ({ key, keysOnly: true })));
    if (responses.flatMap(pairsIn).length === 0) return keys;
  }
  return undefined;
}

/**
 * Returns the counters that a lock request advances: its own, and the counter for numbered keys under `NAME/`. Those
 * keys have the form of the lock's entries, and must get other numbers.
 */
function counterKeysOf(name: Uint8Array): Buffer[] {
  const own = counterKey(name);
  const numbered = counterKey(Buffer.concat([name, Buffer.from("/")]));
  return own.equals(numbered) ? [own] : [own, numbered];
}

/** Returns the position of an entry with a limit of 1, which holds the lock if it has no predecessor. */
function positionBehind(before: KvPair | undefined): Pick<KvLockOk, "held" | "behind"> {
  return { held: before === undefined, behind: before?.key ?? NO_KEY };
}

const LOST: KvLockResult = refusal(KvStatus.KV_GONE, PLACE_LOST);

interface Standing {
  readonly result: KvLockResult;
  readonly lease: string;
  readonly limit: number;
}

const NO_STANDING: Standing = { result: LOST, lease: "0", limit: 1 };

async function standing(reader: EtcdReader, place: Uint8Array, validMs: number): Promise<Standing> {
  if (!looksLikePlace(place)) return NO_STANDING;
  const responses = await reader.read([{ key: place, keysOnly: true }, ...predecessorReads(place)]);
  const [own] = pairsIn(responses.shift());
  if (own === undefined || !isLockEntry(own)) return NO_STANDING;
  const limit = await limitOf(reader, own);
  const position =
    limit === 1
      ? positionBehind(await predecessorIn(responses, reader, place))
      : { held: await isAmongHolders(reader, place, limit), behind: NO_KEY };
  const ok = { place, ticket: own.createRevision, ...position, validMs, revision: reader.revision };
  return { result: okWith(ok), lease: own.lease, limit };
}

async function isAmongHolders(reader: EtcdReader, place: Uint8Array, limit: number): Promise<boolean> {
  const { holders } = await frontOfQueue(reader, lockOf(place), limit, place);
  return holders.some(({ key }) => Buffer.compare(key, place) === 0);
}

/** Renews the lease of a lock's holder or waiter, and returns its position in the queue. */
async function renewPlace(
  parts: EtcdParts,
  call: EtcdCall,
  place: Uint8Array,
  checked: readonly KvRight[],
): Promise<Standing> {
  const found = await readAtOnce(parts, call, (reader) => standing(reader, place, 0));
  const { result, lease } = found;
  requireRights(parts, checked);
  if (!("ok" in result)) return found;
  const [validMs = 0] = await keepAlive(parts.etcd, call, [lease]);
  return { ...found, result: validMs === 0 ? LOST : okWith({ ...result.ok, validMs }) };
}

function firstAbort(signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    const onAbort = (): void => {
      for (const signal of signals) signal.removeEventListener("abort", onAbort);
      resolve();
    };
    for (const signal of signals) signal.addEventListener("abort", onAbort);
    if (signals.some(({ aborted }) => aborted)) onAbort();
  });
}
