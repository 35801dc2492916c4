import { jsonData } from "../../base/json-data.ts";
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
import { type Asked, JSON_BYTES, type Reply, type Route } from "./route.ts";

/* The client renews its lock, not the server: a lock has to end when its holder does. */

export const OF_LOCKS: readonly Route[] = [
  { method: "GET", path: "locks", parameters: ["prefix", "cursor"], answer: list },
  {
    method: "GET",
    path: "locks/{name}",
    parameters: [],
    answer: async ({ kv, name }) => ({ json: await queueJson(kv, name) }),
  },
  { method: "POST", path: "locks/{name}", parameters: [], bodyBytes: JSON_BYTES, answer: take },
  {
    method: "POST",
    path: "places/{place}",
    parameters: [],
    answer: async ({ kv, name }) => ({ json: heldJson(await renewed(kv, placeIn(name))) }),
  },
  { method: "DELETE", path: "places/{place}", parameters: [], answer: release },
];

const DEFAULT_TTL_MS = 10_000;
/** Between calls to a server that does not wait, because it has too many waiters. */
const PAUSE_MS = 100;
/** The store has no index of locks. One request looks through this many keys, and finds this many locks. */
const SEARCH = { keys: 50_000, locks: 100 };
const PLACES_SHOWN = 100;
/** In the list of all locks. */
const VALUE_SHOWN_BYTES = 256;

async function take(asked: Asked): Promise<Reply> {
  const { kv, writes, name, body } = asked;
  const fields = JsonFields.of(body);
  const ttlMs = checkedTtl(fields.integer("ttlMs") ?? DEFAULT_TTL_MS);
  const [waitMs, value] = [fields.integer("waitMs") ?? 0, fields.bytes("value") ?? Buffer.alloc(0)];
  fields.end();
  if (waitMs < 0 || waitMs > KV_WAIT_MAX_MS) throw invalid(`waitMs must be between 0 and ${KV_WAIT_MAX_MS}`);
  const signal = waitMs === 0 ? undefined : asked.beginWait();
  const endMs = realClock.nowMs() + waitMs;
  const taken = new Problem("CONFLICT", "somebody else holds the lock", { headers: { "retry-after": "1" } });
  let askedMs = realClock.nowMs();
  let ok = await writes.lock({
    name: keyBytes(name),
    value: valueBytes(value),
    ttlMs,
    onlyIfFree: waitMs === 0,
  });
  if (ok === "taken") throw taken;
  if (ok === "lost") throw lost();
  const place = Buffer.from(ok.place);
  try {
    // After a wait it is renewed once more, so that the holder has most of its time.
    while (!ok.held || realClock.nowMs() - askedMs > ttlMs / 4) {
      const leftMs = Math.ceil(endMs - realClock.nowMs());
      const isOver = !ok.held && leftMs <= 0;
      if (isOver && (!writes.isIdempotent || (await leaveUnlessFirst(kv, place)))) throw taken;
      const wasHeld: boolean = ok.held || isOver;
      askedMs = realClock.nowMs();
      ok = await renewed(kv, place, wasHeld ? 0 : leftMs, signal);
      if (wasHeld) break;
      if (!ok.held && realClock.nowMs() - askedMs < PAUSE_MS)
        await new Promise<void>((resolve) => realClock.after(PAUSE_MS, resolve));
    }
  } catch (error) {
    // The same request may come again, and then finds its place.
    if (!writes.isIdempotent) await kv.delete(place).catch(() => {});
    throw error;
  }
  const validMs = Math.max(0, Math.floor(ok.validMs - (realClock.nowMs() - askedMs)));
  return { status: 201, headers: { location: urlOf(place) }, json: heldJson({ ...ok, validMs }) };
}

/** A copy of the request has the same place, and may have been told that it holds the lock. */
async function leaveUnlessFirst(kv: KvClient, place: Buffer): Promise<boolean> {
  const ahead = { start: queueOf(lockOf(place)).start, end: place };
  return (await kv.txn().if(ahead).hasAtLeast(1).delete(place).else().commit()).branch === 0;
}

function lost(): Problem {
  return new Problem("GONE", "the entry in the lock's queue has expired or was released");
}

async function renewed(kv: KvClient, place: Buffer, waitMs = 0, signal?: AbortSignal): Promise<KvLockOk> {
  // A renewal that is not answered changes nothing that the caller could rely on.
  const delivery = kv.delivery(KV_GET, signal === undefined ? {} : { signal }, waitMs);
  const { result } = await delivery.carryOut(KV_LOCK_WAIT, { place, waitMs });
  if (result.status === KvStatus.KV_OK) return result.ok;
  throw result.status === KvStatus.KV_GONE ? lost() : delivery.refusal(result);
}

async function release({ writes, name }: Asked): Promise<Reply> {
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

async function list({ kv, query }: Asked): Promise<Reply> {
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
  return { json: { locks: locks.filter(({ queue }) => queue.length > 0), cursor: cursorText(0, next) } };
}
