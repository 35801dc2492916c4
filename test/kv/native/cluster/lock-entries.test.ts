// test-computes
/** The index of lock entries, and the names of entries among data keys, at both feature levels. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_ONLY_LOCKS,
  KV_WATCH_NO_LOCKS,
  KvConsistency,
  KvListWhat,
  type KvLockArgs,
  type KvLockResult,
} from "../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../src/kv/index.ts";
import { BASE_LEVEL, FEATURE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { callHandler } from "../../../../src/kv/protocol/handlers.ts";
import { PLACE_SERIES, placeOf } from "../../../../src/kv/protocol/lease.ts";
import { holdFor } from "../../../../src/kv/protocol/releases.ts";
import { failureOf } from "../../../support/failure.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { assertStatus, B, firstTurn, granted, T } from "../../../system/behaviour/caller.ts";

const SEGMENT_BYTES = 1 << 12;
const SHORT_LOG = {
  log: { segmentBytes: SEGMENT_BYTES, tailLimitBytes: 1 << 11 },
  logRetainBytes: 2 * SEGMENT_BYTES,
};
const HELD = { servers: 1, hold: holdFor("2.0.0") };
const TTL_MS = 600_000;

class Bench {
  readonly cluster: SimulatedCluster;
  readonly kv: KvClient;

  static async start(options: SimulatedClusterOptions = { servers: 1 }): Promise<Bench> {
    const cluster = await SimulatedCluster.start(options);
    const level = options.hold?.level ?? FEATURE_LEVEL;
    await cluster.until(
      () => cluster.servers.every(({ machine }) => machine.featureLevel === level),
      "it has its level",
    );
    return new Bench(cluster);
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
  }

  done<Result>(call: Promise<Result>): Promise<Result> {
    return this.cluster.complete(call, "the call ends");
  }

  async lock(name: string, more: Partial<KvLockArgs> = {}): Promise<KvLockResult> {
    const args = { ...firstTurn(), name: B(name), value: B(""), ttlMs: TTL_MS, onlyIfFree: false, ...more };
    return (await this.done(callHandler(this.cluster.leader!.node.kv, "lock", args))).result;
  }

  async renew(place: Uint8Array): Promise<KvLockResult> {
    return (await this.done(callHandler(this.cluster.leader!.node.kv, "lockWait", { place, waitMs: 0 })))
      .result;
  }

  /** Puts data keys with the names that the next `tickets` entries would have in the first `series` series. */
  async takeNames(name: string, tickets: number, series: number = 1): Promise<string[]> {
    const firstTicket = this.cluster.leader!.machine.revision + tickets * series + 1;
    const keys = Array.from({ length: tickets * series }, (_, at) =>
      T(placeOf(B(name), firstTicket + (at % tickets), Math.floor(at / tickets))),
    );
    const txn = this.kv.txn();
    for (const key of keys) txn.put(key, "data");
    await this.done(txn.commit());
    return keys;
  }

  async restart(server: SimulatedServer): Promise<void> {
    await this.done(server.stop());
    await this.cluster.startServer(server);
    await this.cluster.converge();
  }

  /** Returns the result of a read, and the number of keys that the leader has visited or loaded for it. */
  async withSteps<Result>(read: () => Promise<Result>): Promise<[Result, number]> {
    const { entries } = this.cluster.leader!.machine.store["index"];
    const { recordRevision } = entries;
    let steps = 0;
    entries.recordRevision = (ref) => {
      steps += 1;
      return recordRevision.call(entries, ref);
    };
    const result = await this.done(read());
    entries.recordRevision = recordRevision;
    return [result, steps];
  }
}

function entriesOf({ machine }: SimulatedServer, name: string): string[] {
  const span = { start: B(`${name}/`), end: B(`${name}0`) };
  return machine.store.lockEntries.withLength(placeOf(B(name), 0).length, span, 100, false).map(T);
}

test("an entry that avoids a data key never gets the key of an earlier entry", async () => {
  const bench = await Bench.start();
  const data = await bench.takeNames("job", 7);
  const earlier: Uint8Array[] = [];
  while (earlier.length < 8) {
    const { place, held } = granted(await bench.lock("job"));
    assert.ok(held);
    // An earlier holder that has not noticed its loss must not renew this entry.
    for (const lost of earlier) assertStatus(await bench.renew(lost), "KV_GONE");
    earlier.push(place);
    await bench.done(bench.kv.delete(place));
  }
  assert.equal(
    (await bench.done(bench.kv.range({ prefix: "job/" }))).pairs.map(({ key }) => T(key)),
    data,
  );
  const last = granted(await bench.lock("job"));
  assert.is(T(last.place), T(placeOf(B("job"), last.ticket)), "an empty queue starts with the ticket again");
});

test("a lock is refused only if data keys have all the names of its next entry", async () => {
  const bench = await Bench.start();
  await bench.takeNames("crowded", 1, PLACE_SERIES - 1);
  assert.ok(granted(await bench.lock("crowded")).held);
  await bench.takeNames("full", 1, PLACE_SERIES);
  assertStatus(await bench.lock("full"), "KV_INVALID", /use another name/);
});

test("a restart and a snapshot keep the queue, and the entry of a resent request", async () => {
  const bench = await Bench.start(SHORT_LOG);
  const { cluster, kv } = bench;
  const released = granted(await bench.lock("job"));
  const holder = granted(await bench.lock("job"));
  await cluster.converge();
  const absent = cluster.followers()[0]!;
  absent.crash();
  const missed = cluster.leader!.log.lastIndex + 1;

  // The snapshot has no record of this deletion's entry any more, and a data key has its name.
  await bench.done(kv.delete(released.place));
  await bench.done(kv.put(released.place, "data"));
  await bench.takeNames("job", 1);
  const request = firstTurn();
  const waiter = granted(await bench.lock("job", request));
  assert.is.not(T(waiter.place), T(placeOf(B("job"), waiter.ticket)));
  await bench.done(kv.put(holder.place, "a new value"));
  while (cluster.running.some(({ log }) => log.firstIndex <= missed))
    await bench.done(kv.put("filler", "x".repeat(500)));
  await bench.done(kv.compact(cluster.leader!.machine.revision));
  await cluster.startServer(absent);
  await cluster.converge();
  assert.is(cluster.witness.snapshots, 1);

  const queue = [T(holder.place), T(waiter.place)];
  for (const server of cluster.servers) {
    assert.equal(entriesOf(server, "job"), queue);
    await bench.restart(server);
    assert.equal(entriesOf(server, "job"), queue);
  }
  const again = granted(await bench.lock("job", request));
  assert.equal([T(again.place), again.ticket, T(again.behind)], [queue[1], waiter.ticket, queue[0]]);
  cluster.witness.requireHarmony();
});

test("a count visits no keys, and a listing only its own, however many locks the store has", async () => {
  const bench = await Bench.start({ servers: 1, isWitnessed: false });
  const { cluster, kv } = bench;
  for (let first = 0; first < 3_000; first += 500) {
    const txn = kv.txn();
    for (let at = first; at < first + 500; at++) txn.put(`data/${at}`, "");
    await bench.done(txn.commit());
  }
  const { kv: handlers } = cluster.leader!.node;
  const join = (name: string) =>
    callHandler(handlers, "lock", {
      ...firstTurn(),
      name: B(name),
      value: B(""),
      ttlMs: TTL_MS,
      onlyIfFree: false,
    });
  const names = [...Array.from({ length: 1_100 }, (_, at) => `locks/${at}`), "data/1", "data/2999"];
  await bench.done(Promise.all(names.map(join)));
  await cluster.advance(10_000);

  for (const prefix of ["data/", ""]) {
    const [count, steps] = await bench.withSteps(() => kv.count({ prefix }));
    assert.is(count, 3_000);
    assert.ok(steps < 10, `${steps} steps`);
  }
  const [page, pageSteps] = await bench.withSteps(() => kv.range({ prefix: "data/", limit: 10 }));
  assert.is(page.pairs.length, 10);
  assert.ok(pageSteps > 0 && pageSteps < 100, `${pageSteps} steps`);
  const span = { start: B("data/"), end: B("data0") };
  const args = { span, flags: KV_ONLY_LOCKS, separator: 0, limit: 0, from: B(""), revision: 0 };
  const [{ result }, lockSteps] = await bench.withSteps(() =>
    callHandler(handlers, "entries", { ...args, consistency: KvConsistency.KV_LINEARIZABLE }),
  );
  assert.is(granted(result).entries.length, 2);
  assert.ok(lockSteps < 30, `${lockSteps} steps`);
});

test("a server that has a snapshot's records but not its leases takes no lock entry for data", async () => {
  const bench = await Bench.start();
  const { machine, node } = bench.cluster.leader!;
  const { ticket } = granted(await bench.lock("job"));
  const span = { start: B("job/"), end: B("job0") };
  const query = { span, separator: 0, limit: 0, from: B(""), consistency: KvConsistency.KV_SERIALIZABLE };
  const list = (procedure: "list" | "listData", what: KvListWhat, revision: number = 0) =>
    callHandler(node.kv, procedure, { ...query, what, revision, backwards: false });
  const watch = (flags: number) =>
    callHandler(node.kv, "watch", { cluster: 0, from: ticket, spans: [span], flags, waitMs: 0, gatherMs: 0 });
  const readsOfLeases = () => [
    list("listData", KvListWhat.KV_LIST_COUNT),
    list("listData", KvListWhat.KV_LIST_KEYS),
    list("listData", KvListWhat.KV_LIST_KEYS, ticket),
    callHandler(node.kv, "entries", { ...query, flags: 0, revision: 0 }),
    watch(KV_WATCH_NO_LOCKS),
  ];

  machine.isInstalling = true;
  for (const { result } of await bench.done(Promise.all(readsOfLeases())))
    assertStatus(result, "KV_UNAVAILABLE", /snapshot/);
  assertStatus((await bench.done(list("list", KvListWhat.KV_LIST_KEYS))).result, "KV_OK");
  assertStatus((await bench.done(watch(0))).result, "KV_OK");
  machine.isInstalling = false;
  for (const { result } of await bench.done(Promise.all(readsOfLeases()))) assertStatus(result, "KV_OK");
});

test("a held cluster refuses what would block a queue, until its level rises", async () => {
  const bench = await Bench.start(HELD);
  const { cluster, kv } = bench;
  const binary = "binary".padEnd(100, "\0");
  await bench.done(kv.put(`${binary}/00job`, ""));
  const holder = granted(await bench.lock("job"));
  const enqueue = (): Promise<unknown> => bench.done(kv.txn().putNumbered("job/", "mail").commit());
  assertStatus(await bench.lock(binary), "KV_INVALID", /take another name/);
  assertStatus(await bench.lock(T(holder.place)), "KV_INVALID", /an entry of the lock "job"/);
  assert.match(String(await failureOf(enqueue())), "would collide with the queue");
  assert.ok(granted(await bench.lock("job/007")).held);
  await bench.done(kv.txn().putNumbered("other/", "mail").commit());
  await bench.done(kv.put(`${T(holder.place)}-note`, ""));
  const waiter = granted(await bench.lock("job"));
  await bench.done(kv.delete(holder.place));
  assert.not.ok(granted(await bench.renew(waiter.place)).held);
  assert.is(cluster.leader!.machine.featureLevel, BASE_LEVEL);

  cluster.leader!.hold = undefined;
  await bench.restart(cluster.leader!);
  await cluster.until(() => cluster.leader!.machine.featureLevel === FEATURE_LEVEL, "the level rises");
  assert.ok(granted(await bench.renew(waiter.place)).held);
  for (const name of [binary, T(waiter.place)]) assert.ok(granted(await bench.lock(name)).held);
  await enqueue();
});

test.run();
