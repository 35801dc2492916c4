// test-computes
/** The times of changes in a cluster whose clocks are wrong, whose servers fall behind, or that is upgraded. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvClient, KvRefusedError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { entriesOf, pagesOf } from "../../../support/revision-log.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const START_MS = Date.UTC(2026, 11, 28);
const MINUTE_MS = 60_000;
const YEAR_MS = 365 * 24 * 60 * MINUTE_MS;
/** The time in which all servers read each other's clocks. */
const READING_MS = 2_000;

class Bench {
  readonly cluster: SimulatedCluster;
  readonly kv: KvClient;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.kv = this.clientOf(...cluster.servers);
  }

  /** Starts a cluster whose clocks are right. */
  static async start(options: SimulatedClusterOptions = {}): Promise<Bench> {
    const bench = new Bench(await SimulatedCluster.start(options));
    for (const server of bench.cluster.servers) server.setTimeOfDay(bench.nowMs);
    await bench.cluster.advance(READING_MS);
    return bench;
  }

  get nowMs(): number {
    return START_MS + this.cluster.clock.nowMs;
  }

  clientOf(...servers: SimulatedServer[]): KvClient {
    return this.cluster.kvClient(this.cluster.random, { servers: servers.map(({ address }) => address) });
  }

  run<T>(call: Promise<T>): Promise<T> {
    return this.cluster.complete(call, "a call is answered");
  }

  /** Writes a key, and returns the time of that change. */
  async put(key: string = "k"): Promise<number> {
    await this.run(this.kv.put(key, "v"));
    return Number((await this.run(this.kv.stamps([key])))[0]!.time);
  }

  async putAtRightTime(): Promise<void> {
    const errorMs = (await this.put()) - this.nowMs;
    assert.ok(Math.abs(errorMs) < 1_000, `the time is wrong by ${errorMs} ms`);
  }

  /** Returns the times of all revisions, oldest first, from one server's own data. */
  async timesAt(server: SimulatedServer): Promise<number[]> {
    const entries = await this.run(entriesOf(this.clientOf(server).log({ serializable: true })));
    return entries.map(({ time }) => Number(time)).reverse();
  }

  async restart(server: SimulatedServer, timeMs: number = this.nowMs): Promise<void> {
    if (server.isUp) server.crash("process");
    await this.cluster.startServer(server);
    server.setTimeOfDay(timeMs);
  }

  refusalOf(call: Promise<unknown>): Promise<KvRefusedError> {
    return this.run(failureOfClass(KvRefusedError, call));
  }
}

test("the first write of a new cluster has a time, even if it arrives before there is a leader", async () => {
  const bench = new Bench(await SimulatedCluster.start());
  assert.ok((await bench.put()) > 0);
  assert.is(await bench.run(bench.kv.cluster.recordsStamps()), true);
});

test("a new cluster records times while a member has never started", async () => {
  const cluster = new SimulatedCluster({});
  for (const id of [1, 2]) await cluster.startServer(cluster.server(id));
  const bench = new Bench(cluster);
  assert.ok((await bench.put()) > 0);
});

test("the majority overrules a leader whose clock is a year ahead or behind", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  for (const errorMs of [YEAR_MS, -YEAR_MS]) {
    cluster.leader!.setTimeOfDay(bench.nowMs + errorMs);
    await bench.putAtRightTime();
    await cluster.advance(READING_MS);
    await bench.putAtRightTime();
    assert.ok(Math.abs(cluster.leader!.node.timeOfDayMs() - bench.nowMs) < 1_000);
    cluster.leader!.setTimeOfDay(bench.nowMs);
    await bench.putAtRightTime();
  }
  const [booted] = cluster.followers();
  await bench.restart(booted!, bench.nowMs + YEAR_MS);
  await cluster.converge();
  await cluster.advance(1_000);
  await bench.run(bench.kv.cluster.moveLeader(booted!.id));
  await bench.putAtRightTime();
});

test("times do not decrease when a slower clock leads, and are the same on every server", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const [slow] = cluster.followers();
  slow!.setTimeOfDay(bench.nowMs - 900);
  const before = await bench.put();
  await bench.run(bench.kv.cluster.moveLeader(slow!.id));
  assert.is(await bench.put(), before);
  await cluster.converge();
  for (const server of cluster.servers) assert.equal(await bench.timesAt(server), [before, before]);
});

test("a single server that starts a year ahead corrects its times when its clock is back, without a write", async () => {
  const bench = await Bench.start({ servers: 1 });
  const server = bench.cluster.server(1);
  const first = await bench.put();
  await bench.restart(server, bench.nowMs + YEAR_MS);
  await bench.put();
  await bench.cluster.advance(MINUTE_MS);
  server.setTimeOfDay(bench.nowMs);
  await bench.cluster.advance(2_000);
  const times = await bench.timesAt(server);
  assert.is(times[0], first);
  assert.ok(first < times[1]! && times[1]! <= bench.nowMs);
  assert.equal(
    server.eventsOf("timesCorrected").map(({ revision }) => revision),
    [2],
  );
  await bench.putAtRightTime();
});

test("a server that catches up from a snapshot has the original times", async () => {
  const log = { segmentBytes: 1 << 12, tailLimitBytes: 1 << 11 };
  const bench = await Bench.start({ log, logRetainBytes: 1 << 13 });
  const { cluster } = bench;
  const [late] = cluster.followers();
  late!.crash();
  const missed = cluster.leader!.log.lastIndex + 1;
  for (let at = 0; at < 80; at++) await bench.run(bench.kv.put(`k${at}`, "x".repeat(250)));
  await cluster.until(
    () => cluster.running.every(({ log }) => log.firstIndex > missed),
    "the log is discarded",
  );
  await bench.restart(late!);
  await cluster.converge();
  assert.ok(late!.eventsOf("receivedSnapshot").length > 0);
  const times = await bench.timesAt(cluster.leader!);
  assert.is(new Set(times).size, 80);
  assert.equal(await bench.timesAt(late!), times);
  cluster.witness.requireHarmony();
});

test("a deletion has a time, and an expiry is marked, unlike a revocation", async () => {
  const bench = await Bench.start();
  const { kv, cluster } = bench;
  await bench.put("deleted");
  await bench.run(kv.delete("deleted"));
  const lease = await bench.run(kv.leases.grant(60_000, { keepAlive: false }));
  await bench.run(kv.put("revoked", "v", { lease: lease.id }));
  await bench.run(kv.leases.revoke(lease.id));
  await bench.run(kv.put("expired", "v", { ttlMs: 2_000 }));
  const putMs = bench.nowMs;
  await cluster.advance(4_000);
  const stamps = await bench.run(kv.stamps(["deleted", "revoked", "expired"]));
  assert.equal(
    stamps.map(({ time, isExpiry }) => [Number(time) > START_MS, isExpiry]),
    [
      [true, false],
      [true, false],
      [true, true],
    ],
  );
  assert.ok(Number(stamps[2]!.time) > putMs + 1_900);
});

test("a time is rejected if it is in the future, before the first change or in compacted history", async () => {
  const bench = await Bench.start();
  const { kv, cluster } = bench;
  assert.is((await bench.refusalOf(kv.revisionAt(bench.nowMs))).code, "COMPACTED");
  const times: number[] = [];
  for (const key of ["kept", "k", "k", "k"]) {
    times.push(await bench.put(key));
    await cluster.advance(1_000);
  }
  assert.is((await bench.refusalOf(kv.revisionAt(bench.nowMs + MINUTE_MS))).code, "FUTURE_REVISION");
  assert.is(await bench.run(kv.revisionAt(bench.nowMs + 500)), 4);
  assert.match(
    (await bench.refusalOf(kv.revisionAt(times[0]! - 1))).message,
    "before the store's first change",
  );
  const between = await bench.run(entriesOf(kv.log({ since: times[1], until: new Date(times[2]!) })));
  assert.equal(
    between.map(({ revision }) => revision),
    [3, 2],
  );

  await bench.run(kv.compact(3));
  const { code, message } = await bench.refusalOf(kv.revisionAt(times[2]! - 1));
  assert.is(code, "COMPACTED");
  assert.match(message, new Date(times[2]!).toISOString());
  assert.is(await bench.run(kv.revisionAt(times[2]!)), 3);
  const stamps = await bench.run(
    kv.stamps(["kept", { key: "k", modRevision: 2 }, { key: "k", modRevision: 3 }]),
  );
  assert.equal(
    stamps.map(({ time }) => time?.getTime()),
    [times[0], undefined, times[2]],
  );
  assert.is((await bench.run(pagesOf(kv.log({ since: times[0] })))).at(-1)!.isCutOff, true);
  assert.is((await bench.run(pagesOf(kv.log({ since: times[3] })))).at(-1)!.isCutOff, false);
});

test("a page of the log examines a limited number of changes, all of them of the selected keys", async () => {
  const bench = await Bench.start({ servers: 1, log: { segmentBytes: 1 << 20 } });
  await bench.put("rare/a");
  for (let round = 0; round < 5; round++) {
    const txn = bench.kv.txn();
    for (let at = 0; at < 1_000; at++) txn.put(`busy/${at}`, "");
    await bench.run(txn.commit());
  }
  const sizesOf = async (options: object): Promise<number[]> =>
    (await bench.run(pagesOf(bench.kv.log(options)))).map(({ entries }) => entries.length);
  assert.equal(await sizesOf({ prefix: "rare/" }), [1]);
  assert.equal(await sizesOf({ prefix: "busy/" }), [2, 2, 1]);
  assert.equal(await sizesOf({ key: "rare/a" }), [1]);
});

test.run();
