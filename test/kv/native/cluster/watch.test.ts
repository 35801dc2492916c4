// test-computes
// test-limit-ms: 120000
// test-budget-s: 20
/** Watching a cluster whose servers crash, come back, get snapshots, and are cut off (idl/kv.x, KV_WATCH; checklist 29). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus, KvV1Client, type KvWatchRes } from "../../../../src/kv/gen/kv.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import { WatchingProgram } from "../../../support/watching-program.ts";

const SEEDS = [1, 2, 3, 4];
const SEGMENT_BYTES = 1 << 12;
/** The log is discarded all the time, so that who was away gets a snapshot. */
const SHORT_LOG: SimulatedClusterOptions = {
  log: { segmentBytes: SEGMENT_BYTES, tailLimitBytes: 1 << 11 },
  logRetainBytes: 2 * SEGMENT_BYTES,
  // An answer has room for a few changes.
  limits: { rangeBytes: 600 },
};
const ROUNDS = 6;
const WRITES = 60;

const addressesOf = (cluster: SimulatedCluster): string[] => cluster.servers.map(({ address }) => address);

async function write(cluster: SimulatedCluster, count: number, prefix: string = "k"): Promise<void> {
  const client = cluster.client();
  for (let i = 0; i < count; i++) {
    const key = `${prefix}${Math.floor(cluster.random() * 5)}`;
    if (cluster.random() < 0.2) await client.delete(key);
    else await client.put(key, "x".repeat(Math.floor(cluster.random() * 200)));
  }
}

for (const seed of SEEDS) {
  test(`each change is told once and in order, whatever happens to the servers (seed ${seed})`, async () => {
    const cluster = await SimulatedCluster.start({ ...SHORT_LOG, seed });
    await cluster.elect();
    const servers = addressesOf(cluster);
    const client = cluster.client();
    const programs = ["", "k1", "k", "l"].map(
      (prefix) => new WatchingProgram(cluster.kvClient(cluster.random, { servers }), prefix),
    );
    const running = programs.map((program, i) => program.run(i % 2 === 0 ? 1 : undefined));
    for (let round = 0; round < ROUNDS; round++) {
      const server = cluster.running[Math.floor(cluster.random() * cluster.running.length)]!;
      server.crash(round % 2 === 0 ? "power" : "process");
      await cluster.complete(write(cluster, WRITES), "all is written", 120_000);
      await cluster.startServer(server);
      // Who has not heard of all that begins anew.
      const { revision } = cluster.witness.whole.store;
      if (round % 3 === 1)
        await cluster.complete(client.compact(cluster.running[0]!.id, revision), "compacted");
      await cluster.complete(write(cluster, WRITES / 4, "l"), "more is written", 120_000);
    }
    await cluster.complete(client.put("k1", "the end"), "the last change");
    await cluster.converge();
    const { store } = cluster.witness.whole;
    await cluster.until(() => programs[0]!.revision === store.revision, "all have heard of all", 60_000);
    await cluster.complete(Promise.all(programs.map((program) => program.stop())), "they stop");
    await cluster.complete(Promise.all(running), "they have stopped");
    for (const program of programs) assert.is(program.problem(store), undefined);
    assert.ok(programs.every(({ heard }) => heard > 0));
    assert.ok(cluster.witness.snapshots > 0, "nobody got a snapshot");
  });
}

/** One question to one server, as any stub would put it. */
function ask(cluster: SimulatedCluster, server: number, from: number, waitMs: number): Promise<KvWatchRes> {
  const host = cluster.network.host(`asker${cluster.clock.steps}`);
  const rpc = new KvV1Client(host.link(cluster.server(server).address));
  const everything = { start: new Uint8Array(0), end: new Uint8Array(0) };
  const args = { cluster: 0, from, spans: [everything], flags: 0, waitMs, gatherMs: 0 };
  return rpc.watch(args, { timeoutMs: waitMs + 5_000 });
}

test("a server that is cut off tells those who wait, soon; who asks it anew is told as well", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  const follower = cluster.followers()[0]!;
  const asked = ask(cluster, follower.id, cluster.leader!.machine.revision + 1, 60_000);
  await cluster.advance(1_000);
  cluster.isolate(follower);
  const { result } = await cluster.complete(asked, "it is told", 3_000);
  assert.is(result.status, KvStatus.KV_UNAVAILABLE);
  const again = await cluster.complete(ask(cluster, follower.id, 1, 60_000), "it is told again", 3_000);
  assert.is(again.result.status, KvStatus.KV_UNAVAILABLE);
});

test("a server that stops answers those who wait before anything else", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  const { id, node } = cluster.leader!;
  const asked = ask(cluster, id, 1, 60_000);
  await cluster.advance(100);
  const leaving = node.leave();
  const { result } = await cluster.complete(asked, "it is told", 50);
  assert.equal(result, {
    status: KvStatus.KV_UNAVAILABLE,
    message: "this server is stopping; try another server",
  });
  await cluster.complete(leaving, "another one leads");
});

test("leaving the loop, or taking the call back, ends a watch at once", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  const client = cluster.kvClient(cluster.random, { servers: addressesOf(cluster) });
  const changes = client.watch();
  const next = changes.next();
  await cluster.advance(1_000);
  await cluster.complete(changes.return(), "it has ended", 1);
  assert.equal(await next, { value: undefined, done: true });
  const controller = new AbortController();
  const aborted = client.watch({ signal: controller.signal }).next();
  const failed = aborted.then(
    () => "told",
    (error: Error) => error.name,
  );
  await cluster.advance(1_000);
  controller.abort();
  assert.is(await cluster.complete(failed, "it has ended", 1), "KvCancelledError");
});

test("a server that hangs delays watchers and waiters no longer than a get", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  const hung = cluster.followers()[0]!;
  const servers = [hung.address, ...addressesOf(cluster).filter((address) => address !== hung.address)];
  const connect = (some = servers) => cluster.kvClient(cluster.random, { servers: some });
  const [writer, reader] = [connect(servers.slice(1)), connect()];
  const held = await cluster.complete(writer.lock("turn"), "it holds the lock");
  await cluster.complete(reader.get("k"), "it is connected");
  const running = Array.from({ length: 12 }, () => connect().watch({ key: "k" }).next());
  const waiter = connect().lock("turn");
  await cluster.advance(1_250);
  hung.pause();
  const pausedMs = cluster.clock.nowMs;
  const tookMs = (wait: Promise<unknown>) => wait.then(() => cluster.clock.nowMs - pausedMs);
  const beginning = Array.from({ length: 12 }, () => connect().watchBatches({ key: "k" }).next());
  const waits = [reader.get("k"), waiter, ...running, ...beginning, writer.put("k", "v"), held.release()];
  const [getMs, ...others] = await cluster.complete(Promise.all(waits.map(tookMs)), "all go on", 60_000);
  assert.ok(Math.max(...others) > 1_000, "nobody has asked the server that hangs");
  assert.ok(Math.max(...others) <= getMs! + 500, `${Math.max(...others)} ms, and a get ${getMs}`);
});

test("a waiter that has outlasted an outage gets a lock whose time is not about to end", async () => {
  for (let outageMs = 1_000; outageMs < 30_000; outageMs += 2_300) {
    const cluster = await SimulatedCluster.start({ servers: 1 });
    await cluster.converge();
    const kv = cluster.kvClient(cluster.random, { servers: addressesOf(cluster) });
    const first = await cluster.complete(kv.lock("turn", { ttlMs: 600_000 }), "it holds the lock");
    const waiting = kv.lock("turn").then(({ leftMs }) => leftMs);
    await cluster.advance(500);
    cluster.leader!.pause();
    void first.release();
    await cluster.advance(outageMs);
    cluster.servers[0]!.resume();
    await cluster.complete(kv.delete(first.place), "the first one has left", 60_000);
    const leftMs = await cluster.complete(waiting, "it is the waiter's turn", 60_000);
    assert.ok(leftMs > 4_000, `${leftMs} ms are left after an outage of ${outageMs}`);
  }
});

test.run();
