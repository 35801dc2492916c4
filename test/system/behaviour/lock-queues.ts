/** A lock's queue consists of its own entries, whatever else lies in its key range. */
import * as assert from "uvu/assert";
import {
  KV_BACKWARDS,
  KV_ONLY_LOCKS,
  KV_WITHOUT_LOCKS,
  KvConsistency,
  type KvEntriesArgs,
  type KvEntriesResult,
  KvListWhat,
  type KvLockOk,
} from "../../../src/kv/gen/kv.ts";
import { numberIn, placeOf } from "../../../src/kv/protocol/lease.ts";
import { assertStatus, B, type Behaviours, type Caller, firstTurn, granted, T, under } from "./caller.ts";
import { holdersOf, join, joinMany, whoHolds } from "./limited-locks.ts";

const WAIT_MS = 60_000;
const READ = { separator: 0, limit: 0, from: B(""), revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };

/** Ordinary names that fall into the range of a queue: counters, a time, a MAC address, a UUID and padded numbers. */
const TAILS = [
  "00",
  "0001",
  "000123",
  "00:15",
  "00:1a:2b:3c:4d:5e",
  "00c1f7e2-5b1d-4c3a-9e7f-0123456789ab",
  "00000000000000000042",
  "0000000000000000",
  "00ffffffffffffff",
];

/** Puts a data key of each form under a lock's name, and returns the keys in order. */
export async function putAllForms(at: Caller, name: string): Promise<string[]> {
  const keys = TAILS.map((tail) => `${name}/${tail}`).sort();
  await at.fill(...keys);
  return keys;
}

async function dataUnder({ stub }: Caller, prefix: string): Promise<string[]> {
  const query = { ...READ, span: under(prefix), backwards: false };
  const { pairs } = granted((await stub.listData({ ...query, what: KvListWhat.KV_LIST_PAIRS })).result);
  const { count } = granted((await stub.listData({ ...query, what: KvListWhat.KV_LIST_COUNT })).result);
  assert.is(count, pairs.length);
  for (const { key, value } of pairs) assert.is(T(value), T(key));
  return pairs.map(({ key }) => T(key));
}

async function onlyLocks(
  { stub }: Caller,
  prefix: string,
  more: Partial<KvEntriesArgs>,
): Promise<KvEntriesResult> {
  const flags = KV_ONLY_LOCKS | (more.flags ?? 0);
  return (await stub.entries({ ...READ, span: under(prefix), ...more, flags })).result;
}

export const OF_LOCK_QUEUES: Behaviours = {
  async "data keys of every form neither block a lock nor stand in its queue"(a, b) {
    const data = await putAllForms(a, "orders");
    const holder = granted(await a.lock("orders", { onlyIfFree: true }));
    data.push(`${T(holder.place)}-note`);
    await a.fill(data.at(-1)!);
    assertStatus(await b.lock("orders", { onlyIfFree: true }), "KV_CONFLICT");
    const waiter = granted(await b.lock("orders"));
    assert.equal([holder.held, waiter.held, T(waiter.behind)], [true, false, T(holder.place)]);
    assert.is(T(granted(await a.lockWait(waiter.place)).behind), T(holder.place));
    assert.equal(await holdersOf(b, "orders"), [1, [holder.ticket]]);

    const turn = b.lockWait(waiter.place, WAIT_MS);
    await a.delete(T(holder.place));
    assert.ok(granted(await turn).held);
    await a.delete(T(waiter.place));
    assert.equal(await holdersOf(b, "orders"), [0, []]);
    assert.equal(await dataUnder(b, "orders/"), data.sort());
    for (const key of data) assertStatus(await b.lockWait(B(key)), "KV_GONE");
  },

  async "data keys fill no slot of a lock with a limit"(a, b) {
    await putAllForms(a, "slots");
    const first = granted(await join(a, "slots", 2, { onlyIfFree: true }));
    await a.fill(`${T(first.place)}-note`);
    const second = granted(await join(b, "slots", 2, { onlyIfFree: true }));
    assertStatus(await join(b, "slots", 2, { onlyIfFree: true }), "KV_CONFLICT");
    assertStatus(await join(b, "slots", 3, { onlyIfFree: true }), "KV_INVALID", /limit of 2/);
    const waiters = await joinMany(a, "slots", 2, 2);
    assert.equal(await whoHolds(b, [first, second, ...waiters]), [true, true, false, false]);
    assert.equal(await holdersOf(b, "slots"), [2, [first.ticket, second.ticket]]);

    const turn = b.lockWait(waiters[0]!.place, WAIT_MS);
    await a.delete(`${T(first.place)}-note`);
    await a.delete(T(second.place));
    assert.ok(granted(await turn).held);
    assert.equal(await whoHolds(a, waiters), [true, false]);
  },

  async "an entry never takes the name of a data key, and a resent request finds that entry"(a, b) {
    const holder = granted(await a.lock("padded"));
    // Each of these puts takes a revision, so the last twenty have the names of the tickets that follow.
    const data = Array.from({ length: 20 }, (_, at) =>
      T(placeOf(B("padded"), numberIn(holder.place) + 21 + at)),
    );
    await a.fill(...data);
    const queue: KvLockOk[] = [holder];
    while (queue.length < 4) {
      const request = firstTurn();
      const { place, ticket, behind } = granted(await a.lock("padded", request));
      assert.is(T(behind), T(queue.at(-1)!.place));
      queue.push(granted(await b.lock("padded", request)));
      assert.equal([T(queue.at(-1)!.place), queue.at(-1)!.ticket], [T(place), ticket]);
    }
    for (const [at, { place }] of queue.entries()) {
      const left = queue.slice(at);
      assert.equal(
        await whoHolds(b, left),
        left.map((entry) => entry.place === place),
      );
      await a.delete(T(place));
    }
    assert.equal(await dataUnder(b, "padded/"), data);
  },

  async "a lock whose name lies in the queue of another lock is independent of it"(a, b) {
    const holder = granted(await a.lock("outer"));
    const names = [T(holder.place), `${T(holder.place)}/part`, `${T(holder.place)}.x`, "outer/007"];
    for (const name of names) assert.ok(granted(await b.lock(name, { onlyIfFree: true })).held, name);
    const waiter = granted(await b.lock("outer"));
    assert.is(T(waiter.behind), T(holder.place));
    await a.delete(T(holder.place));
    assert.ok(granted(await b.lockWait(waiter.place)).held);
    await a.delete(T(waiter.place));
    assert.equal(await holdersOf(a, "outer"), [0, []]);
    assert.ok(granted(await a.lock("outer", { onlyIfFree: true })).held);
    for (const name of names) assertStatus(await a.lock(name, { onlyIfFree: true }), "KV_CONFLICT");
  },

  async "a key that ends with its own lease id is data"(a, b) {
    const lease = Buffer.from("7587848875787a01", "hex");
    await a.stub.leaseGrant({ lease, ttlMs: 600_000, endsWithKeys: false });
    const key = `instances/${lease.toString("hex")}`;
    granted(await a.bind(key, lease));
    const query = { ...READ, span: under("instances/"), backwards: false, what: KvListWhat.KV_LIST_KEYS };
    assert.equal(granted((await b.stub.listData(query)).result).keys.map(T), [key]);
    assert.equal(granted(await onlyLocks(b, "instances/", {})).entries, []);
  },

  async "KV_ONLY_LOCKS pages through the lock entries, in both directions and at an earlier revision"(a, b) {
    await putAllForms(a, "only/a");
    await a.fill("only/b/data", "only/z");
    const places: string[] = [];
    for (const name of ["a", "a", "b", "c"]) places.push(T(granted(await a.lock(`only/${name}`)).place));
    const listed = async (more: Partial<KvEntriesArgs>): Promise<string[]> => {
      const { entries, next } = granted(await onlyLocks(b, "only/", { ...more, limit: 3 }));
      const keys = entries.map(({ pair }) => T(pair.key));
      return next.length === 0 ? keys : [...keys, ...(await listed({ ...more, from: next }))];
    };
    assert.equal(await listed({}), places);
    assert.equal(await listed({ flags: KV_BACKWARDS }), places.toReversed());
    const { revision } = granted(await a.put("only/z", ""));
    await a.txn([{ ops: [{ kind: "KV_OP_DELETE", key: places[0]! }] }]);
    await a.put(places[0]!, "data with the name of a former entry");
    assert.equal(await listed({}), places.slice(1));
    assert.equal(await listed({ revision }), places);
    assertStatus(
      await onlyLocks(b, "only/", { flags: KV_WITHOUT_LOCKS }),
      "KV_INVALID",
      /cannot be combined/,
    );
  },
};
