// test-computes
// test-limit-ms: 240000
// test-budget-s: 30
/** Followers that come back when the log they need is gone: snapshots (§7 of the paper; checklist 8, 9, 26). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import { CheckpointError } from "../../../../src/kv/native/store/format/errors.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import { SimulatedHistory } from "../../../support/simulated/history.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const SEGMENT_BYTES = 1 << 12;

/** The log is discarded all the time, and a snapshot comes in many pieces. */
const SHORT_LOG: SimulatedClusterOptions = {
  log: { segmentBytes: SEGMENT_BYTES, tailLimitBytes: 1 << 11 },
  logRetainBytes: 2 * SEGMENT_BYTES,
  snapshotPieceBytes: 1 << 11,
};
const WRITERS = 5;
const FILL = 80;
/** Between two moments in which something happens that a crash may come between. */
const STEP_MS = 0.5;

/** A cluster with clients that have written something, and remember what they were told. */
class Bench {
  readonly cluster: SimulatedCluster;
  readonly history = new SimulatedHistory();
  private readonly clients: ReturnType<SimulatedCluster["client"]>[];
  private values = 0;

  static async start(options: SimulatedClusterOptions = {}): Promise<Bench> {
    const bench = new Bench(await SimulatedCluster.start({ ...SHORT_LOG, ...options }));
    await bench.cluster.elect();
    await bench.fill();
    return bench;
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.clients = Array.from({ length: WRITERS }, () => {
      const client = cluster.client();
      client.history = this.history;
      return client;
    });
  }

  /** Puts pairs, some at a time: several segments of the log. */
  async fill(): Promise<void> {
    const write = async (client: (typeof this.clients)[number]): Promise<void> => {
      for (let i = 0; i < FILL / WRITERS; i++) {
        const end = await client.put(`k${i}`, `${++this.values} ${"x".repeat(250)}`);
        assert.is(end.kind, "ok");
      }
    };
    await this.cluster.complete(Promise.all(this.clients.map(write)), "all is written", 60_000);
  }

  /** `server` goes down, and misses more than the log of the others will hold. */
  async leaveBehind(server: SimulatedServer, kind: "power" | "process" = "power"): Promise<void> {
    const { cluster } = this;
    server.crash(kind);
    server.events.length = 0;
    const missed = cluster.running[0]!.log.lastIndex + 1;
    await this.fill();
    const isDiscarded = (): boolean => cluster.running.every(({ log }) => log.firstIndex > missed);
    // For a server that went down in the middle of a snapshot it is kept for half a minute.
    await cluster.until(isDiscarded, "the log is discarded", 40_000);
  }

  /** Nobody that runs has more of its history than it needs to show the store as of now. */
  async compact(): Promise<void> {
    const { cluster } = this;
    const { id, machine } = cluster.leader!;
    const { revision } = machine;
    await cluster.complete(cluster.client().compact(id, revision), "history is compacted");
    const isClean = ({ machine: { store } }: SimulatedServer): boolean =>
      store["checkpoints"].history.cleaned >= revision;
    await cluster.until(() => cluster.running.every(isClean), "what was compacted is gone", 60_000);
  }

  /** Starts `server` again, and waits until it fetches a snapshot. */
  async beginTransfer(server: SimulatedServer): Promise<void> {
    await this.cluster.startServer(server);
    // Where a message is lost, the next try comes after as long as a piece of a snapshot may take.
    await this.cluster.until(
      () => server.eventsOf("receivingSnapshot").length > 0,
      "it is being sent a snapshot",
      120_000,
    );
  }

  /** All servers run and agree, and the history is explained by what they have. */
  async requireAgreement(): Promise<void> {
    const { cluster, history } = this;
    for (const server of cluster.servers) if (!server.isUp) await cluster.startServer(server);
    await cluster.converge();
    cluster.witness.requireHarmony();
    for (const { failure } of cluster.servers) assert.is(failure, undefined);
    const machines = cluster.running.map(({ machine }) => machine);
    assert.is(new Set(machines.map(({ store }) => store.hash)).size, 1);
    assert.is(new Set(machines.map(({ sessions }) => sessions.size)).size, 1);
    const { whole } = cluster.witness;
    assert.equal(history.problems(whole.store), []);
    for (const { store } of machines)
      if (store.oldestRevision > 0) assert.is(whole.differsFrom(store), undefined);
    const errors = cluster.network.handlerErrors.map(String).filter((error) => !/stopping/.test(error));
    assert.equal(errors, []);
  }
}

/** Where a server would start from. */
function checkpointOf({ records }: SimulatedServer): StateMachine {
  return openStateMachine(records);
}

/** The last record on the disk, whether it counts or not. */
function lastRecordOf({ records }: SimulatedServer): number {
  let revision = 0;
  while (records.record(revision + 1) !== undefined) revision += 1;
  return revision;
}

function received(server: SimulatedServer): number {
  return server.eventsOf("receivedSnapshot").length;
}

test("a follower that was down while the log was cut gets a snapshot, and then what comes behind it", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  await cluster.startServer(follower);
  await cluster.converge();
  assert.is(received(follower), 1, JSON.stringify(follower.events));
  await bench.fill();
  await bench.requireAgreement();
  assert.is(received(follower), 1, "it follows like any other");
  follower.crash();
  await bench.requireAgreement();
});

test("a follower comes back when the others have compacted what it lacks, and all agree, whoever leads then", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  const client = cluster.client();
  await cluster.complete(client.put("gone", "while the follower was away"), "it is written");
  await cluster.converge();
  await bench.leaveBehind(follower);
  await cluster.complete(client.delete("gone"), "it is deleted");
  await bench.compact();
  await cluster.startServer(follower);
  await cluster.converge();
  assert.is(received(follower), 1, JSON.stringify(follower.events));
  assert.is(follower.machine.store.get(Buffer.from("gone")), undefined);
  await bench.requireAgreement();
  await cluster.until(() => !follower.machine.store.reclaimer.isToBeCleaned, "it has cleaned up, too");
  assert.ok(follower.records.recordCount < follower.machine.revision);
  // What it has now is enough for another one.
  const other = cluster.followers().find((server) => server !== follower)!;
  await bench.leaveBehind(other);
  await bench.compact();
  await bench.requireAgreement();
});

test("a deleted key is forgotten when all members know that it is gone, and not before", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  const client = cluster.client();
  await cluster.complete(client.put("gone", "while the follower was away"), "it is written");
  await cluster.converge();
  await bench.leaveBehind(follower);
  await cluster.complete(client.delete("gone"), "it is deleted");
  await bench.fill();
  await bench.compact();
  const knows = ({ machine: { store } }: SimulatedServer): boolean => store.keysEver > store.keyCount;
  await cluster.advance(60_000);
  assert.ok(cluster.running.every(knows));
  await cluster.startServer(follower);
  await cluster.converge();
  assert.is(follower.machine.store.get(Buffer.from("gone")), undefined);
  await bench.fill();
  await bench.compact();
  await cluster.until(() => !cluster.servers.some(knows), "all have forgotten it", 120_000);
  await cluster.complete(client.put("gone", "and back"), "it is written");
  await bench.requireAgreement();
});

for (const who of ["receiver", "sender"] as const) {
  test(`the ${who} crashes again and again while a snapshot comes that lacks what was compacted`, async () => {
    const bench = await Bench.start();
    const { cluster } = bench;
    const follower = cluster.followers()[0]!;
    await bench.leaveBehind(follower);
    await bench.compact();
    await bench.fill();
    for (let crash = 0; crash < 4; crash++) {
      if (!follower.isUp) await cluster.startServer(follower);
      await cluster.advance(3 + 14 * crash);
      const victim = who === "receiver" ? follower : (cluster.leader ?? follower);
      victim.crash(crash % 2 === 0 ? "power" : "process");
      await cluster.startServer(victim);
      await cluster.until(() => cluster.leader !== undefined, "somebody leads");
    }
    await bench.requireAgreement();
  });
}

test("history is compacted while a snapshot is interrupted: its receiver knows of it, too", async () => {
  const bench = await Bench.start({ snapshotPieceBytes: 600 });
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  follower.checkpointDelayMs = 20;
  await bench.beginTransfer(follower);
  await cluster.advance(200);
  const sender = cluster.leader!;
  await cluster.complete(cluster.client().compact(sender.id, 30), "it is compacted");
  await bench.fill();
  await cluster.advance(100);
  assert.is(received(follower), 0, "some is still to come");
  sender.crash();
  await cluster.until(() => cluster.leader !== undefined, "another one leads");
  await bench.requireAgreement();
  const oldest = cluster.servers.map(({ machine }) => machine.store.oldestRevision);
  assert.equal(oldest, [30, 30, 30]); // 30, 0, 30
});

test("a server whose disk is full, and which needs a snapshot, does not keep the leader from cleaning up", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  follower.records.stage = () => Promise.reject(new CheckpointError("ENOSPC", "no space left on device"));
  await cluster.startServer(follower);
  await cluster.advance(1_000);
  const { id, machine, records } = cluster.leader!;
  await cluster.complete(cluster.client().compact(id, machine.revision), "it is compacted");
  await cluster.advance(180_000);
  assert.ok(records.recordCount < 50, `${records.recordCount} records`); // 160, and more with each write
});

test("checklist 30: the log stays within its bound, whoever is down", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  cluster.followers()[0]!.crash();
  for (let round = 0; round < 5; round++) {
    await bench.fill();
    await cluster.advance(100);
    const { sizeBytes } = cluster.leader!.log;
    assert.ok(sizeBytes <= 3 * SEGMENT_BYTES, `${sizeBytes} bytes`);
  }
});

for (const kind of ["power", "process"] as const) {
  test(`checklist 9: the receiver goes down (${kind}) at any moment of a snapshot, and has the old state or the new`, async () => {
    const bench = await Bench.start({ seed: kind === "power" ? 1 : 2 });
    const { cluster } = bench;
    const follower = cluster.followers()[0]!;
    follower.checkpointDelayMs = 1;
    let [before, after] = [0, 0];
    for (let steps = 0; received(follower) === 0 || after < 5; steps++) {
      await bench.leaveBehind(follower);
      await bench.beginTransfer(follower);
      await cluster.advance(steps * STEP_MS);
      if (received(follower) === 0) before += 1;
      else after += 1;
      follower.crash(kind);
      const checkpoint = checkpointOf(follower).appliedIndex;
      await cluster.startServer(follower);
      assert.ok(follower.machine.appliedIndex >= checkpoint);
      await bench.requireAgreement();
    }
    assert.ok(before > 20, `${before} times before its end`);
  });
}

test("the sender goes down at any moment of a snapshot: the next leader gives the rest", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  for (const server of cluster.servers) server.checkpointDelayMs = 1;
  let before = 0;
  for (let steps = 0; ; steps += 2) {
    const follower = cluster.followers()[0]!;
    await bench.leaveBehind(follower);
    await bench.beginTransfer(follower);
    await cluster.advance(steps * STEP_MS);
    const isOver = received(follower) > 0;
    if (!isOver) before += 1;
    const sender = cluster.leader!;
    sender.crash();
    // Without the sender a majority is left only with the follower.
    await cluster.until(() => cluster.leader !== undefined, "another one leads");
    await bench.fill();
    await bench.requireAgreement();
    assert.ok(received(follower) > 0);
    if (isOver) break;
  }
  assert.ok(before > 10, `${before} times before its end`);
});

test("what has come stays of use: after a crash of the receiver only the rest is sent", async () => {
  const bench = await Bench.start({ snapshotPieceBytes: 600 });
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  const before = checkpointOf(follower).revision;
  await bench.beginTransfer(follower);
  await cluster.until(() => lastRecordOf(follower) > before + 20, "some records have come");
  follower.crash();
  const staged = lastRecordOf(follower);
  assert.is(checkpointOf(follower).revision, before, "they do not count yet");
  const asked: number[] = [];
  const sender = cluster.leader!;
  const read = sender.node.raft.snapshotRead.bind(sender.node.raft);
  Object.assign(sender.node.raft, {
    snapshotRead: (...args: Parameters<typeof read>) => {
      asked.push(args[0].fromRevision);
      return read(...args);
    },
  });
  await bench.requireAgreement();
  assert.is(Math.min(...asked), staged + 1);
});

test("a leader that is cut off in the middle of a snapshot: the follower goes on with the next one", async () => {
  const bench = await Bench.start({ servers: 5, snapshotPieceBytes: 600 });
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  await bench.beginTransfer(follower);
  await cluster.advance(3);
  assert.is(received(follower), 0);
  const sender = cluster.leader!;
  cluster.isolate(sender);
  await cluster.until(() => received(follower) > 0, "it has a snapshot");
  assert.is.not(follower.eventsOf("receivedSnapshot").at(-1)!.from, sender.id);
  cluster.network.heal();
  await bench.requireAgreement();
});

test("a snapshot of a leader that was deposed meanwhile is as good as any (§7)", async () => {
  const bench = await Bench.start({ servers: 5, snapshotPieceBytes: 600 });
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  await bench.beginTransfer(follower);
  const sender = cluster.leader!;
  // Of all others the follower hears only the sender, which nobody else hears: it believes in its old leader.
  for (const other of cluster.servers) {
    if (other === sender || other === follower) continue;
    cluster.network.part([sender.address, follower.address], [other.address]);
  }
  await cluster.until(() => received(follower) > 0, "it has the snapshot of the old one");
  await cluster.until(() => cluster.leader !== sender, "another one leads");
  cluster.network.heal();
  await bench.fill();
  await bench.requireAgreement();
});

test("lost, late and doubled messages, and both ends cut off now and then, do no harm", async () => {
  const bench = await Bench.start({ seed: 5, snapshotPieceBytes: 600 });
  const { cluster } = bench;
  cluster.network.mayDuplicate = ({ name }) => name.startsWith("RAFT_SNAPSHOT");
  for (let round = 0; round < 6; round++) {
    const follower = cluster.followers()[round % 2]!;
    await bench.leaveBehind(follower);
    cluster.network.weather = { minDelayMs: 0.1, maxDelayMs: 20, lostShare: 0.05, duplicatedShare: 0.5 };
    await bench.beginTransfer(follower);
    await cluster.advance(20 * cluster.random());
    cluster.isolate(follower);
    await cluster.advance(500);
    cluster.network.heal();
    await cluster.until(() => received(follower) > 0, "it has a snapshot", 600_000);
    cluster.network.weather = { minDelayMs: 0.2, maxDelayMs: 0.4, lostShare: 0, duplicatedShare: 0 };
    await bench.requireAgreement();
  }
});

test("a server frees the snapshots that nobody reads, also if it has nothing to compact or discard", async () => {
  const { cluster } = await Bench.start({ logRetainBytes: 1 << 30 });
  const { node } = cluster.leader!;
  await cluster.complete(node["snapshots"].openNow(false), "a backup begins");
  await cluster.complete(node["source"].openFor(cluster.followers()[0]!.id), "a transfer begins");
  const openCount = (): number => node["snapshots"]["open"].size + node["source"]["open"].size;
  assert.is(openCount(), 2);
  await cluster.until(() => openCount() === 0, "both are closed", 40_000);
});

test("a receiver frees the sessions and leases of a snapshot that it does not install", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const receiver = cluster.followers()[0]!;
  await bench.leaveBehind(receiver);
  await cluster.startServer(receiver);
  const fetcher = receiver.node["fetcher"];
  let received = 0;
  receiver.node["installer"].install = async ({ incoming }) => {
    received = incoming.stateItemCount;
    return false;
  };
  await cluster.until(() => received > 0 && !fetcher.isRunning, "the transfer has ended");
  assert.is(fetcher["incoming"]!.stateItemCount, 0);
});

test("a receiver whose disk is full says so, goes on following, and takes the snapshot when there is room", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  const full = new CheckpointError("ENOSPC", "no space left on device");
  let isFull = true;
  const { stage } = follower.records;
  follower.records.stage = (items) => (isFull ? Promise.reject(full) : stage.call(follower.records, items));
  await bench.beginTransfer(follower);
  await cluster.advance(3_000);
  assert.is(received(follower), 0);
  const client = cluster.client();
  const status = await cluster.complete(client.status(follower.id), "status");
  assert.is(status.status.alarms & 1, 1);
  assert.is(follower.node.status.leader, cluster.leader!.id);
  isFull = false;
  await bench.requireAgreement();
  assert.is(received(follower), 1);
});

test("a disk that fails under a snapshot ends the receiver", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  await bench.beginTransfer(follower);
  follower.records.failNextCommit(new CheckpointError("EIO", "the disk is broken"));
  await cluster.until(() => !follower.isUp, "it has ended");
  assert.match(String(follower.failure), /the disk is broken/);
  follower.failure = undefined;
  await bench.requireAgreement();
});

test("entries that were on their way from the disk when a snapshot came are not applied behind it", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  await cluster.startServer(follower);
  // Its own entries, which it begins to apply, take longer to read than the snapshot takes to come.
  follower.diskDelayMs = 1_000;
  let reads = 0;
  const { log } = follower;
  const entriesFrom = log.entriesFrom.bind(log);
  log.entriesFrom = (from, to, limitBytes) => {
    const entries = entriesFrom(from, to, limitBytes);
    if (entries instanceof Promise) reads += 1;
    return entries;
  };
  await cluster.until(() => received(follower) > 0, "it has the snapshot");
  assert.ok(reads > 0, "it was reading");
  follower.recoverDisk();
  await bench.requireAgreement();
});

test("reads from the receiver see a state of the past, and linearizable ones wait for the present", async () => {
  const bench = await Bench.start({ snapshotPieceBytes: 300 });
  const { cluster, history } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  const reader = cluster.client();
  reader.history = history;
  await bench.beginTransfer(follower);
  const seen = new Set<number>();
  const read = async (serializable: boolean): Promise<void> => {
    while (received(follower) === 0 || seen.size < 3) {
      const end = await reader.get("k3", { at: follower.id, serializable });
      if (end.kind === "ok" && serializable) seen.add(end.revision);
      await new Promise<void>((resolve) => {
        cluster.clock.after(0.3, resolve);
      });
    }
  };
  await cluster.complete(read(true), "read");
  const now = await cluster.complete(reader.get("k3", { at: follower.id }), "read");
  assert.is(now.kind, "ok");
  assert.ok(seen.size >= 3, `${seen.size} revisions were seen`);
  await bench.requireAgreement();
});

test("a server that takes in a snapshot votes: with one other down, it is the majority's second half", async () => {
  const bench = await Bench.start({ snapshotPieceBytes: 300 });
  const { cluster } = bench;
  const follower = cluster.followers()[0]!;
  await bench.leaveBehind(follower);
  await bench.beginTransfer(follower);
  await cluster.advance(4);
  assert.is(received(follower), 0);
  const sender = cluster.leader!;
  sender.crash();
  await cluster.until(() => cluster.leader !== undefined, "the third one leads");
  assert.ok(cluster.leader !== follower, "it has all, and the follower has not");
  await bench.fill();
  await bench.requireAgreement();
});

test("checklist 26: a write that is tried again on a leader that got it by a snapshot is not carried out again", async () => {
  const bench = await Bench.start();
  const { cluster } = bench;
  const [follower, third] = cluster.followers() as [SimulatedServer, SimulatedServer];
  const sender = cluster.leader!;
  await cluster.converge();
  follower.crash();
  const client = cluster.client();
  const put = async (server: SimulatedServer): Promise<number> => {
    const { result } = await cluster.complete(client.callPut(server.id, "once", "x", 1), "put");
    assert.is(result.status, KvStatus.KV_OK);
    return result.status === KvStatus.KV_OK ? result.ok.revision : 0;
  };
  const revision = await put(sender);
  const missed = sender.log.lastIndex + 1;
  await bench.fill();
  await cluster.until(() => sender.log.firstIndex > missed, "the log is discarded");
  await cluster.startServer(follower);
  await cluster.converge();
  assert.is(received(follower), 1);
  third.crash();
  await cluster.complete(sender.stop(), "the leader has handed over to the only other one");
  await cluster.startServer(third);
  await cluster.until(() => follower.isLeader, "it leads");
  assert.is(await put(follower), revision);
  await bench.requireAgreement();
});

test.run();
