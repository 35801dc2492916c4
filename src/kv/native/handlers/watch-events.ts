import {
  KV_EVENTS_MAX,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  type KvEvent,
  KvEventKind,
  KvStatus,
  type KvWatchRes,
} from "../../gen/kv.ts";
import { StoreRecordKind } from "../../gen/store.ts";
import { RESULT_BYTES_MAX } from "../../protocol/arguments.ts";
import { PAIR_BYTES, shownPair } from "../../protocol/model/events.ts";
import { bytesOf, type Pair } from "../../protocol/model/pairs.ts";
import { compactedWatchText, refusal } from "../../protocol/refusal.ts";
import type { Change } from "../../record-format/change-codec.ts";
import type { Found } from "../node/change-waiters.ts";
import { modRevisionOf, pairOf } from "../store/change.ts";
import type { MvccStore } from "../store/mvcc-store.ts";

type Result = KvWatchRes["result"];

export function compacted(oldest: number): Extract<Result, { readonly message: string }> {
  return refusal(KvStatus.KV_COMPACTED, compactedWatchText(oldest));
}

/**
 * Builds a watch result from the changes that were found. It contains as many whole revisions as fit into `limitBytes`,
 * and at least one.
 * @throws StoreDamagedError
 */
export function watchResult(
  store: MvccStore,
  limitBytes: number,
  flags: number,
  { revisions, next }: Found,
): Result {
  const events: KvEvent[] = [];
  let bytes = 0;
  /** How many of the changes belong to revisions that are complete in the answer. */
  let whole = 0;
  let latest = 0;
  const upToWhole = (): Result => answer(events.slice(0, whole), revisions[whole]!);
  if (flags & KV_WATCH_PREVIOUS)
    store.changes.expect(() => replacedBy(store, revisions, (record) => store.changes.at(record)));
  store.changes.expect(() => revisions);
  for (const number of revisions) {
    const change = store.changes.at(number);
    // If the change has been compacted since it was found, return the complete revisions so far, or
    // an error if there are none.
    if (change === undefined) return whole === 0 ? compacted(store.oldestRevision) : upToWhole();
    const revision = modRevisionOf(change);
    if (revision !== latest) whole = events.length;
    const previous = flags & KV_WATCH_PREVIOUS ? pairBefore(store, change, flags, limitBytes - bytes) : null;
    const event = eventOf(change, previous, flags);
    bytes += bytesOf(event.pair) + bytesOf(event.previous);
    const isFull = bytes > limitBytes || events.length === KV_EVENTS_MAX;
    if (whole > 0 && isFull) return upToWhole();
    events.push(event);
    latest = revision;
    if (revision === number) whole = events.length;
  }
  return answer(events, next);
}

/**
 * Builds a successful result, dropping the previous values that exceed the size limit. The changes of one revision
 * always fit, but a lease that ends with many keys may leave no room for their previous values.
 */
function answer(all: readonly KvEvent[], next: number): Result {
  let room = all.reduce((left, { pair }) => left - PAIR_BYTES - bytesOf(pair), RESULT_BYTES_MAX);
  const events = all.map((event) => {
    if (event.previous === null) return event;
    room -= PAIR_BYTES + bytesOf(event.previous);
    return room >= 0 ? event : { ...event, previous: null };
  });
  return { status: KvStatus.KV_OK, ok: { events, next } };
}

/** Lists the records that these changes have replaced, or 0 for a change that has created its key. */
export function* replacedBy(
  store: MvccStore,
  records: readonly number[],
  changeAt: (record: number) => Change | undefined,
): Generator<number> {
  for (const record of records) {
    const change = changeAt(record);
    if (change !== undefined) yield store.recordAt(store.locate(change.key), record - 1);
  }
}

export function eventOf(change: Change, previous: Pair | null, flags: number): KvEvent {
  return {
    kind: change.kind === StoreRecordKind.STORE_PUT ? KvEventKind.KV_EVENT_PUT : KvEventKind.KV_EVENT_DELETE,
    pair: shownPair(flags, pairOf(change)),
    previous,
  };
}

/**
 * Returns the key and value before a change, or null if the key did not exist or that history is gone.
 * @param room  the bytes left in the response. A larger pair is omitted, unless the change is alone in its revision.
 */
function pairBefore(
  store: MvccStore,
  { key, recordRevision: revision, together }: Change,
  flags: number,
  room: number,
): Pair | null {
  const before = revision - 1;
  if (before === 0 || before < store.oldestRevision || store.isBetweenHistories) return null;
  const record = store.recordAt(store.locate(key), before);
  if (record === 0) return null;
  const pair = shownPair(flags, pairOf(store.changes.glance(record)));
  if (together !== undefined && bytesOf(pair) > room) return null;
  return flags & KV_WATCH_NO_VALUES ? { ...pair, key } : store.get(key, before)!;
}
