import { jsonData } from "../../base/json-data.ts";
import { Delivery } from "../client/delivery.ts";
import { KvError } from "../client/errors.ts";
import { keyAfter, keyBytes, valueBytes } from "../client/key-value-bytes.ts";
import type { KvClient } from "../client/kv-client.ts";
import { opOf } from "../client/transaction.ts";
import { realClock } from "../front/real-ports.ts";
import { KV_GET, KV_LOCK_WAIT, KV_WAIT_MAX_MS, type KvLockOk, KvOpKind, KvStatus } from "../gen/kv.ts";
import { endOfPrefix } from "../key-prefix.ts";
import { lockOf, looksLikePlace, queueOf } from "../lease.ts";
import { toLatin1 } from "../model/latin1.ts";
import { JsonFields } from "./json-fields.ts";
import { cursorOf, cursorText } from "./keys.ts";
import { checkedTtl } from "./leases.ts";
import { invalid, Problem } from "./problem.ts";
import { percentEncoded } from "./query.ts";
import { type ApiRequest, JSON_BYTES, type Reply, type Route } from "./route.ts";

/* The client renews its lock, not the server: a lock has to end when its holder does. */

export const LOCK_ROUTES: readonly Route[] = [
  { method: "GET", path: "locks", parameters: ["prefix", "cursor"], lane: "listings", answer: list },
  {
    method: "GET",
    path: "locks/{name}",
    parameters: [],
    lane: "listings",
    answer: show,
  },
  { method: "POST", path: "locks/{name}", parameters: [], bodyBytes: JSON_BYTES, answer: take },
  {
    method: "POST",
    path: "places/{place}",
    parameters: [],
    lane: "renewals",
    answer: async ({ kv, name }) => ({ json: heldJson((await renew(kv, placeIn(name))).ok) }),
  },
  { method: "DELETE", path: "places/{place}", parameters: [], lane: "renewals", answer: release },
];

const DEFAULT_TTL_MS = 10_000;
/** Between calls to a server that does not wait, because it has too many waiters. */
const PAUSE_MS = 100;
/** The store has no index of locks. One request looks through this many keys, and finds this many locks. */
const SEARCH = { keys: 50_000, locks: 100 };
const PLACES_SHOWN = 100;
/** In the list of all locks. */
const VALUE_SHOWN_BYTES = 256;

function parseLockBody(body: Buffer): { ttlMs: number; waitMs: number; value: Buffer } {
  const fields = JsonFields.of(body);
  const ttlMs = checkedTtl(fields.integer("ttlMs") ?? DEFAULT_TTL_MS);
  const waitMs = fields.integer("waitMs") ?? 0;
  const value = fields.bytes("value") ?? Buffer.alloc(0);
  fields.end();
  if (waitMs < 0 || waitMs > KV_WAIT_MAX_MS) throw invalid(`waitMs must be between 0 and ${KV_WAIT_MAX_MS}`);
  return { ttlMs, waitMs, value };
}

async function take(request: ApiRequest): Promise<Reply> {
  const { kv, writes, name, body } = request;
  const { ttlMs, waitMs, value } = await request.compute(() => parseLockBody(body));
  const signal = waitMs === 0 ? undefined : request.beginWait();
  const endMs = realClock.nowMs() + waitMs;
  const sentMs = realClock.nowMs();
  const ok = await writes.lock({
    name: keyBytes(name),
    value: valueBytes(value),
    ttlMs,
    onlyIfFree: waitMs === 0,
  });
  if (ok === "taken") throw taken();
  if (ok === "lost") throw lost();
  const place = Buffer.from(ok.place);
  try {
    let state = await waitUntilFirst(request, { ok, sentMs }, endMs, signal);
    // Renew once more after a wait, so that the holder starts with most of its TTL.
    if (!state.ok.held || ageMs(state) > ttlMs / 4) state = await renew(kv, place, signal);
    const validMs = Math.max(0, Math.floor(state.ok.validMs - ageMs(state)));
    return { status: 201, headers: { location: urlOf(place) }, json: heldJson({ ...state.ok, validMs }) };
  } catch (error) {
    // A request with an Idempotency-Key keeps its queue entry, because a retry will use it.
    if (!writes.isIdempotent) await retryWhileBusy(request, () => kv.delete(place)).catch(() => {});
    throw error;
  }
}

/** An abandoned queue entry would hold the lock until it expires, so its removal does not give up at KV_BUSY. */
async function retryWhileBusy<Result>(
  { timeoutMs }: ApiRequest,
  call: () => Promise<Result>,
): Promise<Result> {
  const endMs = realClock.nowMs() + timeoutMs;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      const isBusy = error instanceof KvError && error.code === "BUSY";
      if (!isBusy || realClock.nowMs() >= endMs) throw error;
    }
    await pause();
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => realClock.after(PAUSE_MS, resolve));
}

/** The latest response about a queue entry, and the time at which its request was sent. */
interface PlaceState {
  readonly ok: KvLockOk;
  readonly sentMs: number;
}

function ageMs({ sentMs }: PlaceState): number {
  return realClock.nowMs() - sentMs;
}

/**
 * Waits until the entry is first in the lock's queue. If it becomes first just as the wait times out, the returned
 * state is not yet marked as held.
 * @throws Problem `CONFLICT` if another client still holds the lock at `endMs`
 */
async function waitUntilFirst(
  request: ApiRequest,
  initial: PlaceState,
  endMs: number,
  signal: AbortSignal | undefined,
): Promise<PlaceState> {
  const place = Buffer.from(initial.ok.place);
  const { kv, writes, timeoutMs } = request;
  let state = initial;
  // Waiters use the connections for long polls, so that they cannot hold up other requests.
  const line = kv.lines.take();
  try {
    while (!state.ok.held) {
      const leftMs = Math.ceil(endMs - realClock.nowMs());
      if (leftMs <= 0) {
        if (!writes.isIdempotent || (await retryWhileBusy(request, () => leaveUnlessFirst(kv, place))))
          throw taken();
        break;
      }
      const limitMs = timeoutMs + leftMs;
      const limits = { timeoutMs: limitMs, tryTimeoutMs: limitMs, signal, isWrite: false };
      state = await renewAndWait(new Delivery(line.servers, limits), place, leftMs);
      if (!state.ok.held && ageMs(state) < PAUSE_MS) await pause();
    }
    return state;
  } finally {
    kv.lines.giveBack(line);
  }
}

/** A copy of the request has the same place, and may have been told that it holds the lock. */
async function leaveUnlessFirst(kv: KvClient, place: Buffer): Promise<boolean> {
  const ahead = { start: queueOf(lockOf(place)).start, end: place };
  return (await kv.txn().if(ahead).hasAtLeast(1).delete(place).else().commit()).branch === 0;
}

function taken(): Problem {
  return new Problem("CONFLICT", "somebody else holds the lock", { headers: { "retry-after": "1" } });
}

function lost(): Problem {
  return new Problem("GONE", "the entry in the lock's queue has expired or was released");
}

function renew(kv: KvClient, place: Buffer, signal?: AbortSignal): Promise<PlaceState> {
  // A renewal that is not answered changes nothing that the caller could rely on, so it counts as a read.
  return renewAndWait(kv.core.delivery(KV_GET, { signal }, { usesQueue: false }), place, 0);
}

async function renewAndWait(delivery: Delivery, place: Buffer, waitMs: number): Promise<PlaceState> {
  const sentMs = realClock.nowMs();
  const { result } = await delivery.carryOut(KV_LOCK_WAIT, { place, waitMs });
  if (result.status === KvStatus.KV_OK) return { ok: result.ok, sentMs };
  throw result.status === KvStatus.KV_GONE ? lost() : delivery.refusal(result);
}

async function release({ writes, name }: ApiRequest): Promise<Reply> {
  const { revision, results } = await writes.transact([
    { checks: [], ops: [opOf(KvOpKind.KV_OP_DELETE, placeIn(name))] },
  ]);
  if (results[0]?.number === 0) throw lost();
  return { json: { revision } };
}

function placeIn(name: Buffer): Buffer {
  if (looksLikePlace(keyBytes(name))) return name;
  throw invalid("invalid place; pass the place that the lock request returned");
}

function urlOf(place: Buffer): string {
  return `/v1/places/${percentEncoded(place)}`;
}

function heldJson({ place, ticket, held, validMs }: KvLockOk): object {
  return { ticket, held, validMs, ...jsonData("place", Buffer.from(place)), url: urlOf(Buffer.from(place)) };
}

async function show({ kv, name }: ApiRequest): Promise<Reply> {
  const json = await queueJson(kv, name);
  return { buildJson: () => json };
}

/** The first of the queue holds the lock. Numbered keys look like places, but have no lease without a name. */
async function queueJson(
  kv: KvClient,
  name: Buffer,
  shownBytes = Number.POSITIVE_INFINITY,
): Promise<{ queue: object[]; more: boolean }> {
  const { entries, next } = (await kv.entries({ ...queueOf(name), values: true, limit: PLACES_SHOWN }).next())
    .value!;
  const places = entries.filter(
    ({ key, lease }) => looksLikePlace(key) && lease !== undefined && lease.id === undefined,
  );
  const queue = places.map(({ createRevision: ticket, value, lease }) => ({
    ticket,
    ...(value.length <= shownBytes && jsonData("value", value)),
    leftMs: lease!.leftMs,
  }));
  return { ...jsonData("name", name), queue, more: next !== undefined };
}

async function list({ kv, query }: ApiRequest): Promise<Reply> {
  const prefix = query.bytes("prefix") ?? Buffer.alloc(0);
  const start = cursorOf(query)?.from ?? prefix;
  const names = new Map<string, Buffer>();
  let next: Buffer | undefined;
  for await (const { entries, more } of kv.list({ start, end: endOfPrefix(prefix), limit: SEARCH.keys })) {
    for (const { key } of entries)
      if (looksLikePlace(key)) names.set(toLatin1(lockOf(key)), Buffer.from(lockOf(key)));
    const last = entries.at(-1)?.key;
    next = more
      ? Buffer.from(looksLikePlace(last!) ? queueOf(lockOf(last!)).end : keyAfter(last!))
      : undefined;
    if (names.size >= SEARCH.locks) break;
  }
  const locks: { queue: object[] }[] = [];
  for (const name of names.values()) {
    if (locks.length === SEARCH.locks) {
      next = Buffer.from(queueOf(name).start);
      break;
    }
    locks.push(await queueJson(kv, name, VALUE_SHOWN_BYTES));
  }
  return {
    buildJson: () => ({ locks: locks.filter(({ queue }) => queue.length > 0), cursor: cursorText(0, next) }),
  };
}
