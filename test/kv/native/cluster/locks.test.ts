// test-computes
// test-budget-s: 20
/** Locks and leases of a cluster whose servers crash and are cut off, as KvClient has them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvV1Client } from "../../../../src/kv/gen/kv.ts";
import type { KvClient, KvLock } from "../../../../src/kv/index.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

async function start(seed = 1): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ seed });
  await cluster.converge();
  return cluster;
}

function clientOf(cluster: SimulatedCluster): KvClient {
  return cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
}

/** What a promise has come to by now. */
function watched<T>(promise: Promise<T>): { value?: T; error?: Error } {
  const seen: { value?: T; error?: Error } = {};
  promise.then(
    (value) => {
      seen.value = value;
    },
    (error: Error) => {
      seen.error = error;
    },
  );
  return seen;
}

test("a lock goes from one to the next in the order in which they came, within milliseconds", async () => {
  const cluster = await start();
  const clients = [1, 2, 3].map(() => clientOf(cluster));
  const first = await cluster.complete(clients[0]!.lock("jobs"), "it is free");
  const second = watched(clients[1]!.lock("jobs"));
  await cluster.advance(100);
  const third = watched(clients[2]!.lock("jobs"));
  await cluster.advance(60_000);
  assert.equal([first.isHeld, second.value, third.value], [true, undefined, undefined]);
  await cluster.complete(first.release(), "it is given back");
  await cluster.advance(50);
  assert.ok(second.value!.ticket > first.ticket);
  assert.is(third.value, undefined);
  await cluster.complete(second.value!.release(), "it is given back");
  await cluster.advance(50);
  assert.ok(third.value!.ticket > second.value!.ticket);
  for (const kv of clients) kv.close();
});

test("whoever does not want to wait is told that the lock is taken, and leaves nothing behind", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  const lock = await cluster.complete(one.lock("jobs"), "it is free");
  for (const waitMs of [0, 3_000]) {
    const asked = two.lock("jobs", { waitMs }).catch((error: Error) => error.name);
    assert.is(await cluster.complete(asked, "it is told", waitMs + 1_000), "KvTakenError");
  }
  await cluster.advance(100);
  assert.is(await cluster.complete(one.count({ prefix: "jobs/", withLocks: true }), "places"), 1);
  const controller = new AbortController();
  const aborted = two.lock("jobs", { signal: controller.signal }).catch((error: Error) => error.name);
  await cluster.advance(1_000);
  controller.abort();
  assert.is(await cluster.complete(aborted, "it is taken back", 100), "KvCancelledError");
  await cluster.complete(lock.release(), "it is given back");
  await cluster.advance(100);
  assert.is(await cluster.complete(one.count({ prefix: "jobs/", withLocks: true }), "places"), 0);
  for (const kv of [one, two]) kv.close();
});

test("a holder who is cut off hears of it before the next one has the lock", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  const lock = await cluster.complete(one.lock("jobs", { ttlMs: 5_000 }), "it is free");
  let lostAtMs = 0;
  lock.signal.addEventListener("abort", () => {
    lostAtMs = cluster.clock.nowMs;
  });
  const next = two.lock("jobs").then((held: KvLock) => ({ held, atMs: cluster.clock.nowMs }));
  await cluster.advance(20_000);
  assert.is(lock.isHeld, true);
  one.close();
  const { held, atMs } = await cluster.complete(next, "the next one has it", 10_000);
  assert.is((lock.signal.reason as Error).name, "KvLostError");
  assert.ok(lostAtMs > 0 && lostAtMs < atMs, `lost at ${lostAtMs}, and given to the next one at ${atMs}`);
  assert.is(held.isHeld, true);
  two.close();
});

test("a new leader goes on with the time that each lock has left", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  const lock = await cluster.complete(one.lock("jobs", { ttlMs: 5_000 }), "it is free");
  const next = watched(two.lock("jobs"));
  for (let round = 0; round < 4; round++) {
    const leader = await cluster.elect();
    leader.crash("power");
    await cluster.advance(3_000);
    await cluster.startServer(leader);
    await cluster.converge();
  }
  assert.equal([lock.isHeld, next.value], [true, undefined]);
  await cluster.complete(lock.release(), "it is given back");
  await cluster.advance(500);
  assert.is(next.value?.isHeld, true);
  for (const kv of [one, two]) kv.close();
});

test("who waits for a lock when the majority is lost hears of it after the time-out", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  await cluster.complete(one.lock("jobs"), "it is free");
  const waiter = watched(two.lock("jobs", { ttlMs: 5_000, timeoutMs: 6_000 }));
  await cluster.advance(1_000);
  for (const follower of cluster.followers()) follower.crash();
  await cluster.until(() => waiter.error !== undefined, "the waiter gives up", 15_000);
  assert.is(waiter.error!.name, "KvUnavailableError");
  one.close();
  two.close();
});

test("who gives up leaves no place behind, though its client is closed at once", async () => {
  const cluster = await start();
  const [one, two, three] = [clientOf(cluster), clientOf(cluster), clientOf(cluster)];
  const lock = await cluster.complete(one.lock("jobs"), "it is free");
  const given = two.lock("jobs", { waitMs: 1_000, ttlMs: 600_000 }).catch((error: Error) => error.name);
  assert.is(await cluster.complete(given, "it gives up", 5_000), "KvTakenError");
  two.close();
  const next = watched(three.lock("jobs"));
  await cluster.complete(lock.release(), "it is given back");
  await cluster.advance(100);
  assert.is(next.value?.isHeld, true);
  for (const kv of [one, three]) kv.close();
});

test("a lock that becomes free while the server of the next one hangs is his within the time of a lock", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  const lock = await cluster.complete(one.lock("jobs"), "it is free");
  const next = watched(two.lock("jobs"));
  await cluster.advance(1_000);
  for (const follower of cluster.followers().slice(0, 1)) follower.pause();
  await cluster.complete(lock.release(), "it is given back", 30_000);
  await cluster.advance(10_000);
  assert.is(next.value?.isHeld, true);
  for (const kv of [one, two]) kv.close();
});

test("time goes on for a lock while nobody writes, so that a new leader knows of it", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  await cluster.complete(one.lock("jobs", { ttlMs: 10_000 }), "it is free");
  one.close();
  for (let round = 0; round < 3; round++) {
    await cluster.advance(3_000);
    const leader = await cluster.elect();
    leader.crash("process");
    await cluster.startServer(leader);
    await cluster.converge();
  }
  const next = two.lock("jobs");
  assert.is((await cluster.complete(next, "it has ended", 8_000)).isHeld, true);
  two.close();
});

test("work that fails at once gives the lock back, too", async () => {
  const cluster = await start();
  const kv = clientOf(cluster);
  const failing = kv.withLock("jobs", () => {
    throw new Error("at once");
  });
  assert.is(
    await cluster.complete(
      failing.catch((error: Error) => error.message),
      "it fails",
    ),
    "at once",
  );
  assert.is(await cluster.complete(kv.count({ prefix: "jobs/", withLocks: true }), "places"), 0);
  kv.close();
});

test("keys go away with the lease of a program that is gone, and stay as long as it lives", async () => {
  const cluster = await start();
  const [one, two] = [clientOf(cluster), clientOf(cluster)];
  const lease = await cluster.complete(one.leases.grant(3_000), "it begins");
  await cluster.complete(one.put("web/1", "a:80", { lease }), "it is put");
  await cluster.advance(30_000);
  assert.is((await cluster.complete(two.get("web/1"), "it is there"))?.value.toString(), "a:80");
  one.close();
  await cluster.advance(3_000 + 1_100);
  assert.is(await cluster.complete(two.get("web/1"), "it is gone"), undefined);
  two.close();
});

test("an election tells who leads, and then each who follows", async () => {
  const cluster = await start();
  const [one, two, three] = [clientOf(cluster), clientOf(cluster), clientOf(cluster)];
  const seen: (string | undefined)[] = [];
  const observed = (async () => {
    for await (const holder of three.holders("leader")) {
      seen.push(holder?.value.toString());
      if (seen.length === 4) return;
    }
  })();
  await cluster.advance(500);
  const first = await cluster.complete(one.lock("leader", { value: "one" }), "elected");
  const second = watched(two.lock("leader", { value: "two" }));
  await cluster.advance(500);
  await cluster.complete(first.release(), "resigned");
  await cluster.advance(500);
  await cluster.complete(second.value!.release(), "resigned");
  await cluster.complete(observed, "all is told");
  assert.equal(seen, [undefined, "one", "two", undefined]);
  for (const kv of [one, two, three]) kv.close();
});

/** Puts so many keys with the lease. */
function bind(cluster: SimulatedCluster, kv: KvClient, lease: string, keys: number): Promise<unknown> {
  const txn = kv.txn();
  for (let at = 0; at < keys; at++) txn.put(`${lease}/${at}`, "", { lease });
  return cluster.complete(txn.commit(), "keys are bound");
}

async function startWithRoom(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    servers: 1,
    log: { segmentBytes: 1 << 18 },
  });
  await cluster.converge();
  return cluster;
}

test("leases whose keys take many entries to delete all end within a second of their time", async () => {
  const cluster = await startWithRoom();
  const kv = clientOf(cluster);
  for (let count = 0; count < 25; count++) {
    const { id } = await cluster.complete(kv.leases.grant(2_000, { keepAlive: false }), "a lease");
    await bind(cluster, kv, id, 501);
  }
  await cluster.until(() => cluster.leader!.machine.store.keyCount === 0, "all have ended", 3_000);
  kv.close();
});

test("a lease of 1,000 keys ends though the place of a lock has the same id, and is overdue too", async () => {
  const cluster = await startWithRoom();
  const kv = clientOf(cluster);
  const stub = new KvV1Client(cluster.network.host("stub").link(cluster.leader!.address));
  const lease = Buffer.from("0000000000000001", "hex");
  const place = { session: Buffer.alloc(8), sequence: 0, name: Buffer.from("jobs"), value: Buffer.of() };
  await cluster.complete(stub.lock({ ...place, ttlMs: 2_000, onlyIfFree: false }), "the ticket 1");
  await cluster.complete(stub.leaseGrant({ lease, ttlMs: 2_000, endsWithKeys: false }), "the lease 1");
  await bind(cluster, kv, lease.toString("hex"), 1_000);
  await cluster.until(() => cluster.leader!.machine.store.keyCount === 0, "both have ended", 3_000);
  kv.close();
});

test.run();
