/**
 * The routes for locks. The HTTP client must renew its lock itself, so that the lock expires if the client dies.
 *
 * Tested in `test/system/behaviour/http.test.ts` and `test/system/behaviour/lock-limits.test.ts`.
 */

import { jsonData } from "../../../base/json-data.ts";
import { keyAfter, keyBytes, valueBytes } from "../../client/arguments/key-value-bytes.ts";
import { KvTakenError } from "../../client/errors.ts";
import type { QueueEntry } from "../../client/front-end-client.ts";
import { isTaken, type LockWait } from "../../client/locks/lock-queue.ts";
import { DEFAULT_TTL_MS } from "../../client/policy.ts";
import { KV_WAIT_MAX_MS } from "../../gen/kv.ts";
import { LOCK_HELD } from "../../protocol/frozen-texts.ts";
import {
  badLimitMessage,
  isLockLimit,
  lockOf,
  looksLikePlace,
  placesOf,
  startOfPlaces,
} from "../../protocol/lease.ts";
import { mayRead } from "../../protocol/model/allowance.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { JSON_BYTES } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import { JsonFields } from "./json-fields.ts";
import { deleteKey } from "./keys.ts";
import { checkedTtl } from "./leases.ts";
import { retryWhileBusy, uncertainWith, undo } from "./leftovers.ts";
import { listLocks, readEntries, showLock } from "./lock-queues.ts";
import { invalid, Problem, problemOf } from "./problem.ts";
import { percentEncoded } from "./query.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import type { Store } from "./store.ts";

export const LOCK_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "locks",
    parameters: ["prefix", "start", "end", "cursor"],
    lane: "listings",
    answer: listLocks,
  },
  {
    method: "GET",
    path: "locks/{name}",
    parameters: [],
    lane: "listings",
    answer: showLock,
  },
  {
    method: "POST",
    path: "locks/{name}",
    parameters: ["entry"],
    bodyBytes: JSON_BYTES,
    answer: takeOrResume,
  },
  {
    method: "POST",
    path: "places/{place}",
    parameters: [],
    lane: "renewals",
    isRepeatable: true,
    answer: renew,
  },
  { method: "DELETE", path: "places/{place}", parameters: [], lane: "renewals", answer: release },
];

const TIMED_OUT = "wait timed out";

interface LockBody {
  readonly ttlMs: number;
  readonly waitMs: number;
  readonly value: Buffer;
  readonly limit: number;
  /** Whether a caller that has to wait gets its entry at once, and then waits in further requests. */
  readonly keepPlace: boolean;
}

function parseLockBody(body: Buffer): LockBody {
  const fields = JsonFields.of(body);
  const ttlMs = checkedTtl(fields.integer("ttlMs") ?? DEFAULT_TTL_MS);
  const waitMs = fields.integer("waitMs") ?? 0;
  const value = fields.bytes("value") ?? Buffer.alloc(0);
  const limit = fields.integer("limit") ?? 1;
  const keepPlace = fields.flag("keepPlace") ?? false;
  fields.end();
  if (!isLockLimit(limit)) throw invalid(badLimitMessage(limit));
  if (waitMs < 0 || waitMs > KV_WAIT_MAX_MS)
    throw invalid(`waitMs must be between 0 and ${KV_WAIT_MAX_MS}; to wait longer, use keepPlace instead`);
  if (keepPlace && waitMs > 0)
    throw invalid(
      "keepPlace cannot be combined with waitMs; omit waitMs, and wait at the response's waitUrl",
    );
  return { ttlMs, waitMs, value, limit, keepPlace };
}

function takeOrResume(request: ApiRequest): Promise<Reply> {
  const suffix = request.query.text("entry");
  return suffix === undefined ? take(request) : resume(request, suffix);
}

async function take(request: ApiRequest): Promise<Reply> {
  const { kv, idempotency, name, body, timeoutMs } = request;
  const startMs = realClock.nowMs();
  const { ttlMs, waitMs, value, limit, keepPlace } = await request.compute(() => parseLockBody(body));
  if (limit > 1 && waitMs > 0 && idempotency !== undefined) await requireReadableQueue(request);
  const signal = waitMs === 0 ? undefined : request.beginWait({ lockWaiters: 1 });
  const onlyIfFree = waitMs === 0 && !keepPlace;
  const wanted = { name: keyBytes(name), value: valueBytes(value), ttlMs, onlyIfFree, limit };
  const entry = await kv.joinQueue(wanted, idempotency?.session).catch((error: unknown) => {
    const problem = problemOf(error);
    if (problem?.code !== "UNCERTAIN") throw error;
    const queue = `/v1/locks/${percentEncoded(name)}`;
    throw new Problem(
      "UNCERTAIN",
      `an entry in the queue at ${queue} may remain until it expires: ${problem.message}`,
    );
  });
  if (isTaken(entry)) throw taken(request, entry.reason);
  if (keepPlace && entry !== "lost" && !entry.held) return entryReply(kv, entry, startMs);
  // Give the wait an explicit timeout, so that its failure does not end the caller's other long polls.
  const wait = { ttlMs, signal, timeoutMs, endMs: startMs + waitMs };
  const held = entry === "lost" ? undefined : await holdOrLeave(request, entry, wait, limit);
  if (held === undefined) throw (await idempotency?.isMarked(TIMED_OUT)) ? taken(request) : lost();
  return { status: 201, headers: { location: urlOf(held) }, json: entryJson(kv, held, startMs) };
}

/**
 * Continues the wait of an entry that `keepPlace` has left in the queue. The server does not keep the entry alive, so it
 * expires even if its caller vanishes without closing the connection. No failure removes it, so the caller can retry.
 * @param suffix  the part of the entry's key after the lock's name and the slash
 */
async function resume(request: ApiRequest, suffix: string): Promise<Reply> {
  const { kv, name } = request;
  const startMs = realClock.nowMs();
  const place = keyBytes(Buffer.concat([name, Buffer.from(`/${suffix}`)]));
  if (!looksLikePlace(place) || !name.equals(lockOf(place)))
    throw invalid("invalid entry; use the waitUrl that the lock request returned");
  const entry = await pollOrRenew(request, place);
  if (entry === undefined) throw lost();
  return entryReply(kv, entry, startMs);
}

/** Renews the entry and waits for the lock. If too many requests are waiting, it only renews the entry. */
async function pollOrRenew(request: ApiRequest, place: Uint8Array): Promise<QueueEntry | undefined> {
  const { kv, timeoutMs } = request;
  let signal: AbortSignal;
  try {
    signal = request.beginWait({ lockWaiters: 1 });
  } catch (refusal) {
    const entry = await kv.renewPlace(place);
    // A waiter still gets the 503, because after a 202 it would send its next request without a pause.
    if (entry?.held === false) throw refusal;
    return entry;
  }
  return kv.pollForTurn(place, { signal, timeoutMs });
}

/** Returns 201 for a holder, and 202 for a waiter. Its `waitUrl` is under `/v1/locks/`, where proxies allow long requests. */
function entryReply(kv: Store, entry: QueueEntry, startMs: number): Reply {
  const headers = { location: urlOf(entry) };
  const json = entryJson(kv, entry, startMs);
  if (entry.held) return { status: 201, headers, json };
  const name = Buffer.from(lockOf(entry.place));
  const suffix = toLatin1(entry.place.subarray(name.length + 1));
  return {
    status: 202,
    headers,
    json: { ...json, waitUrl: `/v1/locks/${percentEncoded(name)}?entry=${suffix}` },
  };
}

/** Refuses a waiter that could not leave the queue again, because `leaveUnlessHeld` must list the entries ahead. */
async function requireReadableQueue({ kv, name }: ApiRequest): Promise<void> {
  try {
    await kv.count({ ...placesOf(keyBytes(name)), limit: 1, withLocks: true });
  } catch (error) {
    if (problemOf(error)?.code !== "DENIED") throw error;
    throw new Problem(
      "DENIED",
      "waiting with a limit and an Idempotency-Key needs permission to read the lock's queue; grant it, or omit the header",
    );
  }
}

/** Waits for the lock. After an error, the entry is removed or named in the response. Returns undefined if it is lost. */
async function holdOrLeave(
  request: ApiRequest,
  entry: QueueEntry,
  wait: LockWait,
  limit: number,
): Promise<QueueEntry | undefined> {
  const { kv, idempotency } = request;
  const leftover = { description: "an entry in the lock's queue", url: urlOf(entry) };
  try {
    return await waitAndRenew(kv, entry, wait);
  } catch (error) {
    if (idempotency === undefined) {
      await undo(request, leftover, () => kv.leaveQueue(entry.place));
      throw error instanceof KvTakenError ? taken(request) : error;
    }
    // An interrupted request keeps its entry, because a retry with the same Idempotency-Key will use it.
    if (!(error instanceof KvTakenError)) throw uncertainWith(leftover, error);
  }
  try {
    const outcome = await leaveUnlessHeld(request, entry.place, limit);
    if (outcome !== "left") return outcome;
  } catch (error) {
    throw uncertainWith(leftover, error);
  }
  await idempotency.mark(TIMED_OUT);
  throw taken(request);
}

/** Renews once more after a long wait, so that the holder starts with most of its TTL. */
async function waitAndRenew(kv: Store, entry: QueueEntry, wait: LockWait): Promise<QueueEntry | undefined> {
  const held = await kv.waitForTurn(entry, wait);
  return held !== undefined && kv.remainingMs(held) < (wait.ttlMs * 3) / 4 ? kv.renewPlace(held.place) : held;
}

/**
 * Leaves a lock's queue unless the entry holds the lock. A duplicate request shares the entry, and may report at any
 * moment that it holds the lock. The deletion therefore requires that the entries which make it wait are still there.
 * @returns the renewed entry if it holds the lock, or undefined if it is lost
 */
async function leaveUnlessHeld(
  request: ApiRequest,
  place: Uint8Array,
  limit: number,
): Promise<QueueEntry | "left" | undefined> {
  const { kv } = request;
  for (;;) {
    // List first: entries join only at the end, so the renewal's result stays true for as long as these entries exist.
    // A plain lock needs no listing, so its caller needs no read permission.
    const ahead = limit === 1 ? [] : await retryWhileBusy(request, () => entriesAhead(kv, place, limit));
    const entry = await retryWhileBusy(request, () => kv.renewPlace(place));
    if (entry === undefined || entry.held) return entry;
    const leave = (): Promise<{ readonly branch: number }> => {
      const txn = kv.txn();
      for (const blocker of limit === 1 ? [entry.behind] : ahead) txn.if(blocker).exists();
      return txn.delete(place).else().commit();
    };
    if ((await retryWhileBusy(request, leave)).branch === 0) return "left";
  }
}

/** Returns the keys of the first entries ahead of `place` in its queue. */
async function entriesAhead(kv: Store, place: Uint8Array, limit: number): Promise<Uint8Array[]> {
  const name = lockOf(place);
  const { entries } = await readEntries(kv, name, { start: startOfPlaces(name), end: place, limit });
  return entries.map(({ key }) => key);
}

function taken({ idempotency }: ApiRequest, reason: string = LOCK_HELD): Problem {
  // Omit Retry-After if the request has an Idempotency-Key, because a retry with that key would get the same response.
  const headers = idempotency === undefined ? { "retry-after": "1" } : {};
  return new Problem("CONFLICT", reason, { headers });
}

function lost(): Problem {
  return new Problem("GONE", "the entry in the lock's queue has expired or was released");
}

async function renew({ kv, name }: ApiRequest): Promise<Reply> {
  const startMs = realClock.nowMs();
  requirePlace(name);
  const entry = await kv.renewPlace(name);
  if (entry === undefined) throw lost();
  return { json: entryJson(kv, entry, startMs) };
}

async function release(request: ApiRequest): Promise<Reply> {
  requirePlace(request.name);
  if (await isDataKey(request)) throw lost();
  const revision = await deleteKey(request);
  if (revision === undefined) throw lost();
  return { json: { revision } };
}

/**
 * Whether the key holds ordinary data instead of a lock's queue entry. Returns false for a caller without read
 * permission, who must still be able to release a lock.
 */
async function isDataKey({ kv, name, compute }: ApiRequest): Promise<boolean> {
  try {
    // Check the permission first, because a denied read would appear in the audit log.
    const caller = await kv.access.whoami();
    if (!(await compute(() => mayRead(caller, { start: name, end: keyAfter(name) })))) return false;
    const entry = await kv.entry(name);
    return entry !== undefined && !entry.isLock;
  } catch (error) {
    if (problemOf(error)?.code === "DENIED") return false;
    throw error;
  }
}

function requirePlace(name: Buffer): void {
  if (looksLikePlace(keyBytes(name))) return;
  throw invalid("invalid place; pass the place that the lock request returned");
}

function urlOf({ place }: QueueEntry): string {
  return `/v1/places/${percentEncoded(Buffer.from(place))}`;
}

function entryJson(kv: Store, entry: QueueEntry, startMs: number): object {
  return {
    ticket: entry.ticket,
    held: entry.held,
    elapsedMs: Math.floor(realClock.nowMs() - startMs),
    validMs: kv.remainingMs(entry),
    ...jsonData("place", Buffer.from(entry.place)),
    url: urlOf(entry),
  };
}
