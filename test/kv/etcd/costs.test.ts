// test-mostly-waits
/** What the gateway's jobs cost etcd, in bytes and requests. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { historyOf } from "../../../src/kv/etcd/key-history.ts";
import { LockWaiters } from "../../../src/kv/etcd/lock-waiters.ts";
import { LEASE_GRANT } from "../../../src/kv/etcd/protocol.ts";
import { transactionAnswers } from "../../../src/kv/etcd/transactions.ts";
import { KvConsistency } from "../../../src/kv/gen/kv.ts";
import { placeOf } from "../../../src/kv/protocol/lease.ts";
import type { CallContext } from "../../../src/oncrpc/procedure.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { type OpText, txnArgs } from "../../support/transactions.ts";
import { assertStatus, B, Caller, firstTurn, granted, T, under } from "../../system/behaviour/caller.ts";
import { inProcess, numbered } from "./support.ts";

const PATIENT = "--request-timeout-ms=60000";
const SENT_BYTES = /^etcd_network_client_grpc_sent_bytes_total/;

testWithEtcd(
  "a watcher downloads its backlog once, and a key's history downloads no other keys",
  {},
  (real) =>
    inProcess(real.urls, async ({ etcd, fill, reader }) => {
      const keys = numbered("k/", 6_100);
      for (const key of ["first", "config", "config"]) await fill([key]);
      await fill(keys.slice(0, 5_000), "v".repeat(100));
      // etcd sends at most 1,000 revisions in a message.
      await Promise.all(keys.slice(5_000).map((key) => fill([key], "v".repeat(100))));
      const start = await real.metric(SENT_BYTES);
      const args = { key: B("config"), limit: 0, revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
      const { events, cutOff } = await historyOf(reader(), etcd.newCall(), args, 1 << 20);
      assert.equal([events.length, cutOff], [2, false]);
      assert.ok((await real.metric(SENT_BYTES)) - start < 10_000);

      const changes = await new Caller((await real.gateway([PATIENT])).stub).events("k/", 2, keys.length);
      assert.equal(changes.map(({ pair }) => T(pair.key)).sort(), keys);
      assert.ok((await real.metric(SENT_BYTES)) - start < 2 * 110 * keys.length);
    }),
);

testWithEtcd("range deletions finish although a key is created before every commit", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd, fill, reader } = parts;
    const { txn } = transactionAnswers(parts.writer());
    const commit = async (...ops: OpText[]) => {
      const args = { ...txnArgs([{ ops }]), ...firstTurn() };
      return granted(await txn(args, etcd.newCall(), { argBytes: B("") } as unknown as CallContext))
        .results[0]!;
    };
    let created = 2_700;
    await fill(numbered("d/", created));
    const ask = etcd.ask.bind(etcd);
    etcd.ask = async (call, manner, method, request) => {
      if (manner === "conditional") await fill([`d/00000000-${++created}`]);
      return ask(call, manner, method, request);
    };
    const deletion = { kind: "KV_OP_DELETE_SPAN", key: "d/", end: "d0" } as const;
    let deleted = 0;
    for (let more = true; more;) {
      const result = await commit({ ...deletion, number: 1_000 });
      assert.ok(result.number <= 1_000);
      deleted += result.number;
      more = result.more;
    }
    assert.equal([deleted, await reader().count(under("d/"))], [created, 0]);

    await fill(["d/a", "d/z"]);
    const { number } = await commit(deletion, { kind: "KV_OP_PUT", key: "d/kept" });
    assert.equal([number, await reader().count(under("d/"))], [2 + created - deleted, 1]);
  }),
);

testWithEtcd(
  "the waiters for a lock share their streams, and still notice every change of the queue",
  {},
  async (etcd) => {
    const caller = new Caller((await etcd.gateway([PATIENT])).stub);
    const places: Uint8Array[] = [];
    for (let at = 0; at <= 50; at++) places.push(granted(await caller.lock("job")).place);
    const allWait = async (): Promise<void> => {
      const results = await Promise.all(places.slice(1).map((place) => caller.lockWait(place, 1)));
      assert.equal(
        results.map((result) => T(granted(result).behind)),
        places.slice(0, -1).map(T),
      );
    };
    const streams = (): Promise<number> => etcd.metric(/^grpc_server_started_total.*bidi_stream/);
    const renewals = (): Promise<number> => etcd.metric(/^etcd_debugging_lease_renewed_total/);
    await allWait();
    const before = { streams: await streams(), renewals: await renewals() };
    await allWait();
    assert.is((await renewals()) - before.renewals, 50);
    assert.ok((await streams()) - before.streams < 25);

    const removed = places.splice(3, 45);
    await etcd.ctl("del", T(removed[0]!), T(places[3]!));
    assertStatus(await caller.lockWait(removed[0]!, 1), "KV_GONE");
    await allWait();
    const next = caller.lockWait(places[1]!, 60_000);
    await caller.delete(T(places[0]!));
    assert.ok(granted(await next).held);
  },
);

testWithEtcd(
  "only the first wait after a recent grant skips the renewal, and it reports the time left",
  {},
  ({ urls }) =>
    inProcess(urls, async (parts) => {
      const { etcd } = parts;
      await etcd.withFailover(etcd.newCall(), "lockWatch", async () => {});
      await etcd.ask(etcd.newCall(), "repeatable", LEASE_GRANT, { id: "1", ttl: 600 });
      const { clock } = etcd;
      const nowMs = Math.floor(clock.nowMs());
      Object.assign(etcd, { clock: { ...clock, nowMs: () => nowMs } });
      const waiters = new LockWaiters(parts);
      const place = placeOf(B("job"), 2);
      const standing = {
        place,
        behind: placeOf(B("job"), 1),
        ticket: 2,
        held: false,
        validMs: 600_000,
        revision: Number.POSITIVE_INFINITY,
      };
      waiters.expect(standing, "1", nowMs - 30);
      assert.is(waiters.find(place), undefined, "joining a queue does not start a watch");

      // The infinite revision keeps `add` from starting a read that could outlive the test.
      waiters.add(standing, "1");
      waiters.expect(standing, "1", nowMs - 30);
      const fresh = waiters.find(place)!;
      waiters.expect(standing, "1", nowMs - 100);
      const old = waiters.find(place)!;
      const times = await Promise.all([fresh, fresh, old].map((waiter) => waiters.renew(waiter)));
      Object.assign(etcd, { clock });
      waiters.clear();
      assert.equal(times, [599_970, 600_000, 600_000]);
    }),
);

testWithEtcd("a page of large values downloads only one pair more than fits", {}, ({ urls }) =>
  inProcess(urls, async ({ fill, reader }) => {
    for (const key of numbered("k/", 4)) await fill([key], "v".repeat(600_000));
    for (const page of ["first", "later"])
      assert.is((await reader().fill(under("k/"), { limit: 1_000 }, 1 << 20)).pairs.length, 2, page);
  }),
);

testWithEtcd("a compare-and-swap, and a range in a known folder, take one request each", {}, ({ urls }) =>
  inProcess(urls, async ({ etcd, fill, reader, writer }) => {
    await fill(numbered("k/", 100));
    const { txn } = transactionAnswers(writer());
    const context = { argBytes: B("") } as unknown as CallContext;
    const swap = (number: number) => {
      const checks = [{ key: "k/00000000", number }];
      return txn(
        txnArgs([{ checks, ops: [{ kind: "KV_OP_PUT", key: "k/00000000" }] }]),
        etcd.newCall(),
        context,
      );
    };
    const range = () => reader().fill(under("k/"), { limit: 1_000 }, 1 << 20);
    await range();
    let requests = 0;
    const exchange = etcd.exchange.bind(etcd);
    etcd.exchange = (...args) => {
      requests += 1;
      return exchange(...args);
    };
    assert.is((await range()).pairs.length, 100);
    granted(await swap(2));
    assert.is(requests, 2);
    assertStatus(await swap(2), "KV_CONFLICT");
  }),
);

test.run();
