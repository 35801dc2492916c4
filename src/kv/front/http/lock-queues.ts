/** Reads the queues of locks for the HTTP API. `locks.ts` has the routes. */
import { jsonData } from "../../../base/json-data.ts";
import { keyBytes } from "../../client/arguments/key-value-bytes.ts";
import type { KvEntry } from "../../client/keys/entries.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { endOfPrefix } from "../../protocol/key-prefix.ts";
import { isPlaceOf, lockOf, placesOf, queueOf } from "../../protocol/lease.ts";
import { isBefore } from "../../protocol/model/allowance.ts";
import { cursorOf, cursorText } from "./keys.ts";
import { invalid } from "./problem.ts";
import type { Query } from "./query.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest } from "./route.ts";
import type { Store } from "./store.ts";

/** The most locks that one request returns. */
const LOCKS_LISTED = 100;
/** The most waiters that a lock's description lists behind its holders. */
const WAITERS_SHOWN = 99;
/** The list of all locks omits values that are larger than this. */
const VALUE_SHOWN_BYTES = 256;

/** Reads the first entries of a lock within a part of its queue, and tells whether another of them follows. */
export async function readEntries(
  kv: Store,
  name: Uint8Array,
  range: KeySpan & { readonly limit: number; readonly values?: boolean },
): Promise<{ readonly entries: readonly KvEntry[]; readonly more: boolean }> {
  const entries: KvEntry[] = [];
  for (let from: Uint8Array | undefined; ;) {
    const page = await kv.lockEntries({ ...range, from, limit: range.limit - entries.length });
    entries.push(...page.entries.filter(({ key }) => isPlaceOf(name, key)));
    from = page.next;
    // A page of large values ends early. Stop there, so that the response stays small.
    const isEnough = entries.length === range.limit || (range.values === true && entries.length > 0);
    if (from === undefined || isEnough) return { entries, more: from !== undefined && isPlaceOf(name, from) };
  }
}

export async function showLock({ kv, name }: ApiRequest): Promise<Reply> {
  const [json] = await queuesJson(kv, [await readQueue(kv, name)]);
  return { buildJson: () => json! };
}

/** All holders of a lock, and its first waiters. A plain lock has neither `limit` nor `held`. */
interface Queue {
  readonly name: Buffer;
  readonly limit: number;
  readonly places: readonly { readonly key: Uint8Array; readonly ticket: number }[];
  readonly more: boolean;
}

/** Describes queues as JSON. Each entry gets the time and the user of the request that created it. */
async function queuesJson(kv: Store, queues: readonly Queue[]): Promise<object[]> {
  const creations = queues.flatMap(({ places }) =>
    places.map(({ key, ticket }) => ({ key, modRevision: ticket })),
  );
  const stamps = (await kv.stamps(creations)).values();
  return queues.map(({ name, limit, places, more }) => ({
    ...jsonData("name", name),
    ...(limit > 1 && { limit }),
    queue: places.map(({ key: _, ...place }) => {
      const { time, author } = stamps.next().value!;
      return { ...place, time: time?.toISOString() ?? null, author: author ?? null };
    }),
    more,
  }));
}

async function readQueue(kv: Store, name: Buffer, shownBytes = Number.POSITIVE_INFINITY): Promise<Queue> {
  // Read the holders first. An entry that moves up meanwhile is then shown as a waiter, and never as one holder too many.
  const holders = await kv.lockHolders(keyBytes(name));
  const limit = Math.max(1, holders.limit);
  const range = { ...placesOf(name), values: true, limit: limit + WAITERS_SHOWN };
  const { entries, more } = await readEntries(kv, name, range);
  const queue = entries.map(({ key, createRevision: ticket, value, lease }) => ({
    key,
    ticket,
    ...(limit > 1 && { held: holders.tickets.includes(ticket) }),
    ...(value.length <= shownBytes && jsonData("value", value)),
    leftMs: lease!.leftMs,
  }));
  return { name, limit, places: queue, more };
}

/** Returns the range to search for locks. */
function searchedSpan(query: Query): KeySpan {
  const [prefix, start, end] = [query.bytes("prefix"), query.bytes("start"), query.bytes("end")];
  if (prefix === undefined) return { start: start ?? Buffer.alloc(0), end: end ?? Buffer.alloc(0) };
  if (start !== undefined || end !== undefined) throw invalid("prefix cannot be combined with start or end");
  return { start: prefix, end: endOfPrefix(prefix) };
}

/** Whether a range has a lock's whole queue. The caller may have no permission to read beyond the range. */
function hasQueue({ start, end }: KeySpan, name: Uint8Array): boolean {
  const queue = queueOf(name);
  return Buffer.compare(start, queue.start) <= 0 && (end.length === 0 || Buffer.compare(queue.end, end) <= 0);
}

export async function listLocks({ kv, query }: ApiRequest): Promise<Reply> {
  const span = searchedSpan(query);
  const isByPrefix = query.bytes("prefix") !== undefined;
  const { names, next } = await findLocks(kv, { start: cursorOf(query)?.from ?? span.start, end: span.end });
  const queues: Queue[] = [];
  for (const name of names)
    if (isByPrefix || hasQueue(span, name)) queues.push(await readQueue(kv, name, VALUE_SHOWN_BYTES));
  const inUse = queues.filter(({ places }) => places.length > 0);
  const locks = await queuesJson(kv, inUse);
  return { buildJson: () => ({ locks, cursor: cursorText(0, next) }) };
}

/** Returns the names of the first locks in a range, and the first entry of the lock that follows them. */
async function findLocks(
  kv: Store,
  span: KeySpan,
): Promise<{ readonly names: Buffer[]; readonly next?: Buffer }> {
  const names: Buffer[] = [];
  for (let { start } = span; ;) {
    const { entries, next } = await kv.lockEntries({ start, end: span.end, limit: LOCKS_LISTED + 1 });
    for (const { key } of entries) {
      const name = Buffer.from(lockOf(key));
      if (names.some((known) => known.equals(name))) continue;
      if (names.length === LOCKS_LISTED) return { names, next: key };
      names.push(name);
    }
    if (next === undefined) return { names };
    const isWaiter = names.at(-1)?.equals(lockOf(next)) === true;
    start = isWaiter ? await behindWaiters(kv, next, span) : next;
  }
}

/**
 * Returns the first key after `waiter` that can be an entry of another lock. Locks with longer names can lie in the range
 * of a queue. It lists only the keys, because a gateway needs a request for the details of each entry.
 */
async function behindWaiters(kv: Store, waiter: Uint8Array, searched: KeySpan): Promise<Uint8Array> {
  const name = lockOf(waiter);
  const queueEnd = queueOf(name).end;
  const end = isBefore(queueEnd, searched) ? queueEnd : searched.end;
  for await (const { entries } of kv.list({ start: waiter, end, withLocks: true })) {
    const other = entries.find(({ key }) => !isPlaceOf(name, key));
    if (other !== undefined) return other.key;
  }
  return end;
}
