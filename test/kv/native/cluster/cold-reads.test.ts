// test-computes
/** Every kind of read gives the same result in a cold store as in a warm store, and never blocks on the disk. */
import { isDeepStrictEqual } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvSnapshot } from "../../../../src/kv/client/admin/kv-snapshot.ts";
import { KV_SNAPSHOT_OPEN, KV_WATCH_PREVIOUS, KvConsistency, KvStatus } from "../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../src/kv/index.ts";
import { callHandler } from "../../../../src/kv/protocol/handlers.ts";
import { failureOf } from "../../../support/failure.ts";
import { SimulatedCluster, TIMES } from "../../../support/simulated/cluster.ts";

const KEYS = 300;
const UNTIL_CHECKPOINT_MS = 12_000;
const keysOf = (prefix: string) => Array.from({ length: KEYS }, (_, at) => `${prefix}/${at}`);

/** Starts a cluster whose records are all on disk. The keys under a/ have two versions, and those under b/ a lease. */
async function filled(isCold: boolean, servers = 1) {
  const cluster = await SimulatedCluster.start({
    servers,
    log: { segmentBytes: 1 << 22 },
    snapshotPieceBytes: 1 << 20,
    coldStore: isCold ? { loadMs: 2, switchChance: 0 } : undefined,
  });
  const leader = await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: [leader.address] });
  const run = <T>(work: Promise<T>) => cluster.complete(work, "the calls have ended");
  const lease = await run(kv.leases.grant(3_600_000));
  for (const version of [1, 2]) {
    let txn = kv.txn();
    for (let at = 0; at < KEYS; at++) {
      txn = txn.put(`a/${at}`, String(version * at));
      if (version === 1) txn = txn.put(`b/${at}`, String(at).padEnd(at % 10 === 0 ? 20_000 : 100), { lease });
    }
    await run(txn.commit());
  }
  for (let at = 0; at < 60; at++) await run(kv.put(`large/${at % 40}`, String(at).padEnd(70_000)));
  for (let at = 0; at < 100; at++) await run(kv.put("counter", String(at)));
  await cluster.advance(UNTIL_CHECKPOINT_MS);
  for (const { pageCache } of cluster.servers) pageCache?.evict();
  return { cluster, leader, cache: leader.pageCache!, kv, lease, run };
}

type Scene = Awaited<ReturnType<typeof filled>>;

async function take<T>(items: AsyncIterable<T>, count = Number.POSITIVE_INFINITY): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

/** Leaves out what depends on the time or on chance. */
function comparable(value: unknown): unknown {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  return Object.entries(value)
    .filter(([name]) => !["time", "timeMs", "stamp", "position", "lease", "leftMs"].includes(name))
    .map(([name, field]) => [name, comparable(field)]);
}

async function backUp(kv: KvClient) {
  const snapshot = await KvSnapshot.open(
    () => kv["delivery"](KV_SNAPSHOT_OPEN, {}),
    KvConsistency.KV_LINEARIZABLE,
  );
  await take(snapshot);
  return [snapshot.about.storeHash, snapshot.progress.keys];
}

async function watchWithPrevious({ leader }: Scene) {
  const spans = [{ start: new Uint8Array(0), end: Buffer.from("z") }];
  const args = { cluster: 0, spans, flags: KV_WATCH_PREVIOUS, waitMs: 0, gatherMs: 0 };
  const watch = async (from: number) =>
    (await callHandler(leader.node.kv, "watch", { ...args, from })).result;
  return [await watch(2 * KEYS + 1), await watch(3 * KEYS + 41)];
}

/** Each read, and the most loads that it may take. Most of them read hundreds of records. */
const READS: readonly [name: string, loadsMax: number, read: (scene: Scene) => Promise<unknown>][] = [
  ["a get", 1, ({ kv }) => kv.get("b/10")],
  ["a get of the past", 2, ({ kv }) => kv.get("a/7", { revision: 2 * KEYS })],
  ["another get at that revision", 1, ({ kv }) => kv.get("a/8", { revision: 2 * KEYS })],
  ["a range", 15, ({ kv }) => take(kv.scan({ prefix: "b/" }))],
  ["a range of the past", 12, ({ kv }) => take(kv.scan({ prefix: "a/", revision: 2 * KEYS }))],
  ["a range of several pages", 20, ({ kv }) => take(kv.scan({ prefix: "large/" }))],
  ["a listing of sizes", 40, ({ kv }) => take(kv.entries())],
  ["the history of a key", 8, ({ kv }) => take(kv.history("counter"))],
  ["the log of revisions", 160, ({ kv }) => take(kv.log({ prefix: "a/", values: true }))],
  ["a watch of a few keys", 50, ({ kv }) => take(kv.watch({ prefix: "a/2", from: 1 }), 222)],
  ["a watch with previous values", 80, watchWithPrevious],
  ["a backup", 10, ({ kv }) => backUp(kv)],
  [
    "a transaction that reads many keys",
    40,
    ({ kv }) =>
      keysOf("b")
        .reduce((txn, key) => txn.get(key) as never, kv.txn().put("x", ""))
        .commit(),
  ],
  [
    "a transaction whose ranges are read after it was applied",
    200,
    ({ kv }) =>
      Array.from({ length: 12 }, (_, at) => (at < 11 ? "a/" : "large/"))
        .reduce((txn, prefix) => txn.range({ prefix }) as never, kv.txn().put("x", ""))
        .commit(),
  ],
  // The order of these writes differs between the two clusters, so no later read may show revisions.
  [
    "additions of many clients",
    30,
    ({ kv }) =>
      Promise.all(
        keysOf("a")
          .slice(0, 100)
          .map((key) => kv.add(key)),
      ),
  ],
  ["the end of a lease", 12, ({ kv, lease }) => lease.end().then(() => kv.count())],
];

let scenes: Promise<[Scene, Scene]> | undefined;

for (const [name, loadsMax, read] of READS)
  test(`${name} has the same result in a cold store, which loads its records first`, async () => {
    scenes ??= filled(false).then(async (warm) => [warm, await filled(true)]);
    const [warm, cold] = await scenes;
    const expected = await warm.run(read(warm));
    cold.cache.evict();
    const actual = await cold.run(read(cold));
    assert.ok(isDeepStrictEqual(comparable(actual), comparable(expected)), "the results are equal");
    assert.equal([...cold.cache.faults], []);
    assert.ok(cold.cache.loads > 0 && cold.cache.loads <= loadsMax, `${cold.cache.loads} loads`);
  });

test("cleaning, shrinking and the background check load their records first, on each server", async () => {
  const { cluster, kv, run } = await filled(true, 3);
  const [restarted] = cluster.followers();
  await run(restarted!.stop());
  await run(cluster.startServer(restarted!));
  restarted!.pageCache!.evict();
  await cluster.advance(UNTIL_CHECKPOINT_MS);
  for (const { pageCache } of cluster.servers) assert.ok(pageCache!.loadedRecords > 3 * KEYS);
  for (const { pageCache } of cluster.servers) assert.equal([...pageCache!.faults], []);

  for (const { pageCache } of cluster.servers) pageCache!.evict();
  await run(kv.compact(cluster.leader!.machine.revision));
  await cluster.advance(2 * UNTIL_CHECKPOINT_MS);
  for (const { pageCache, records } of cluster.servers) {
    assert.is(records.recordCount, 2 * KEYS + 41);
    assert.equal([...pageCache!.faults], []);
  }
});

/** Starts a read, and runs `meanwhile` while the disk holds it up. */
async function delayed<T>(
  { cluster, cache, run }: Scene,
  read: () => Promise<T>,
  meanwhile: () => Promise<unknown>,
): Promise<T> {
  let open = () => {};
  cache.gate = new Promise((resolve) => {
    open = resolve;
  });
  const result = read();
  await cluster.until(() => cache.loads > 0, "the read waits for the disk");
  await run(meanwhile());
  open();
  return run(result);
}

const changeBothEnds = (kv: KvClient) => kv.txn().put("a/0", "new").put("a/99", "new").commit();
const changeAndCompact = async (kv: KvClient) => kv.compact((await changeBothEnds(kv)).revision);

test("writes of the same connection pass a range that waits, and the range keeps its revision", async () => {
  const scene = await filled(true);
  const { kv, leader } = scene;
  const before = leader.machine.revision;
  const { pairs, revision } = await delayed(
    scene,
    () => kv.range({ prefix: "a/" }),
    () => changeBothEnds(kv),
  );
  assert.equal([revision, String(pairs[0]!.value), String(pairs.at(-1)!.value)], [before, "0", "198"]);
});

test("a range of the current state starts again if its revision is compacted while it waits", async () => {
  const scene = await filled(true);
  const { kv } = scene;
  const { pairs } = await delayed(
    scene,
    () => kv.range({ prefix: "a/" }),
    () => changeAndCompact(kv),
  );
  assert.equal([pairs.length, String(pairs[0]!.value), String(pairs.at(-1)!.value)], [KEYS, "new", "new"]);
});

test("a range of the past gets the usual error if its revision is compacted while it waits", async () => {
  const scene = await filled(true);
  const { kv } = scene;
  const read = () => failureOf(kv.range({ prefix: "a/", revision: 2 * KEYS }));
  assert.match(String(await delayed(scene, read, () => changeAndCompact(kv))), /compacted/);
});

test("a range gets its turn after any wait, unless it has waited behind eight of its own connection", async () => {
  const { cluster, leader, cache, run } = await filled(true);
  cache.gate = new Promise((resolve) => cluster.clock.after(2 * TIMES.requestTimeoutMs, resolve));
  const args = {
    start: Buffer.from("b/"),
    end: Buffer.from("b0"),
    limit: 0,
    revision: 0,
    consistency: KvConsistency.KV_SERIALIZABLE,
  };
  const range = async () => (await callHandler(leader.node.kv, "range", args)).result.status;
  const statuses = await run(Promise.all(Array.from({ length: 9 }, range)));
  assert.equal(statuses, [...Array(8).fill(KvStatus.KV_OK), KvStatus.KV_BUSY]);
});

test("a small range and a watch that is behind do not wait for other clients' ranges", async () => {
  const { cluster, leader, cache, kv, run } = await filled(true);
  cache.recordMs = 10;
  let ended = 0;
  const connect = () => cluster.kvClient(cluster.random, { servers: [leader.address], timeoutMs: 100_000 });
  const ranges = Array.from({ length: 12 }, () =>
    connect()
      .range({ prefix: "b/" })
      .then(() => ended++),
  );
  await cluster.advance(100);
  const [{ pairs }, changes] = await run(
    Promise.all([kv.range({ prefix: "a/10" }), take(kv.watch({ key: "counter", from: 1 }), 100)]),
  );
  assert.equal([pairs.length, changes.length, ended], [11, 100, 0]);
  await run(Promise.all(ranges));
});

test("a listing without locks starts again if its revision is compacted while it waits", async () => {
  const scene = await filled(true);
  const { kv } = scene;
  const { pairs } = await delayed(
    scene,
    () => kv.range({ prefix: "a/", withoutLocks: true }),
    () => changeAndCompact(kv),
  );
  assert.equal([pairs.length, String(pairs[0]!.value)], [KEYS, "new"]);
});

test("writes pass a transaction that reads its results, which outlast a compaction", async () => {
  const scene = await filled(true);
  const { cluster, leader, kv, run } = scene;
  const { results } = await delayed(
    scene,
    () => kv.txn().get("a/99").range({ prefix: "a/" }).put("x", "").commit(),
    async () => {
      await changeAndCompact(kv);
      await leader.node["checkpointer"].reach(leader.machine.appliedIndex, 1_000);
    },
  );
  assert.equal([String(results[0]!.value), results[1].pairs.length], ["198", KEYS]);
  await cluster.until(() => leader.machine.store.isClean, "the history is removed afterwards", 60_000);
  assert.is(String((await run(kv.get("a/99")))!.value), "new");
});

test("a store at its quota loads the old value to decide whether a put frees space", async () => {
  const { kv, cache, run } = await filled(true);
  await run(kv.changeSettings({ quotaBytes: 1 << 20 }));
  await run(kv.put("b/10", "smaller"));
  assert.match(String(await run(failureOf(kv.put("a/10", "a larger value")))), /quota/);
  assert.equal([cache.loads, ...cache.faults], [2]);
});

test("the gauge shows requests that keep waiting for the disk, and returns to 0", async () => {
  const { cluster, leader, cache, kv } = await filled(true);
  const waits = () => leader.node.gauges.disk_waits!()!.used;
  assert.is(waits(), 0);
  cache.gate = new Promise((resolve) => cluster.clock.after(2_500, resolve));
  const reads = Promise.all(
    keysOf("b")
      .slice(0, 5)
      .map((key) => kv.get(key)),
  );
  await cluster.complete(reads, "the reads have ended");
  assert.is(waits(), 2);
  await cluster.until(() => waits() === 0, "the gauge is 0", 10_000);
});

test("a watch passes a transaction that takes longer to read than the request timeout", async () => {
  const cluster = await SimulatedCluster.start({
    servers: 1,
    log: { segmentBytes: 1 << 22 },
    coldStore: { loadMs: TIMES.requestTimeoutMs / 2, switchChance: 0 },
  });
  const leader = await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: [leader.address] });
  const keys = ["a", "b", "c"].flatMap(keysOf);
  await cluster.complete(keys.reduce((txn, key) => txn.put(key, "v"), kv.txn()).commit(), "a transaction");
  await cluster.advance(UNTIL_CHECKPOINT_MS);
  leader.pageCache!.evict();

  const spans = [{ start: new Uint8Array(0), end: Buffer.from("z") }];
  const args = { cluster: 0, from: 1, spans, flags: 0, waitMs: 0, gatherMs: 0 };
  const { result } = await cluster.complete(callHandler(leader.node.kv, "watch", args), "a watch");
  assert.is("ok" in result && result.ok.events.length, keys.length);
});

test.run();
