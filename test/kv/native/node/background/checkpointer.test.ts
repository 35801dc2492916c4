// test-computes
/** When the state comes to disk, and when the log is discarded up to it (checklist 5, 9). */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_PUT, KvWhen, kvPutArgsCodec } from "../../../../../src/kv/gen/kv.ts";
import { Log } from "../../../../../src/kv/native/log/log.ts";
import { Checkpointer } from "../../../../../src/kv/native/node/background/checkpointer.ts";
import { encodeCommand, stampCommand } from "../../../../../src/kv/native/state/command.ts";
import { openStateMachine } from "../../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../../src/kv/native/state/state-machine.ts";
import { CheckpointError } from "../../../../../src/kv/native/store/format/errors.ts";
import { type Entry, EntryKind, EntryRun } from "../../../../../src/raft/index.ts";
import { encodeXdr } from "../../../../../src/xdr/index.ts";
import { applyEntry } from "../../../../support/entries.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { ProcessClock, SimulatedClock } from "../../../../support/simulated/clock.ts";
import { SimulatedDisk } from "../../../../support/simulated/disk.ts";
import { randomPort } from "../../../../support/simulated/server.ts";
import { CHECKPOINTER_DEFAULTS } from "../../support/defaults.ts";

const DUE_MS = 10_000;
const CHECKPOINT_MS = 20;
const DISCARD_STEP = 4_096;
const SEGMENT_BYTES = 1 << 16;
const FULL = new CheckpointError("ENOSPC", "no space left on device");
const BROKEN = new CheckpointError("EIO", "the disk is broken");

/** A log's disk that can hang. */
class Hanging {
  private waiting: (() => void)[] | null = null;
  private readonly clock: SimulatedClock;

  constructor(clock: SimulatedClock) {
    this.clock = clock;
  }

  readonly later = (callback: () => void): void => {
    if (this.waiting !== null) this.waiting.push(callback);
    else this.clock.after(0.01, callback);
  };

  begin(): void {
    this.waiting = [];
  }

  end(): void {
    const waiting = this.waiting ?? [];
    this.waiting = null;
    for (const callback of waiting) this.later(callback);
  }
}

class Bench {
  readonly clock: SimulatedClock;
  readonly hanging: Hanging;
  readonly log: Log;
  readonly records: MemoryRecordStore;
  readonly machine: StateMachine;
  readonly checkpointer: Checkpointer;
  readonly discarded: number[] = [];
  readonly failures: unknown[] = [];
  /** Up to where members fetch snapshots. */
  retained: number = Number.POSITIVE_INFINITY;
  /** Up to where configurations are on the disk besides the log. */
  readonly membership = { retainedIndex: Number.POSITIVE_INFINITY };
  readonly room = { isTight: false };
  readonly disk: SimulatedDisk;
  private batchId = 0;

  readonly random = { identifier: (): number => 0 };

  static async start(logRetainBytes: number = Number.POSITIVE_INFINITY): Promise<Bench> {
    const clock = new SimulatedClock();
    const hanging = new Hanging(clock);
    const disk = new SimulatedDisk({ random: seededRandom(1), later: hanging.later });
    const options = { random: randomPort(seededRandom(2)), segmentBytes: SEGMENT_BYTES };
    const log = await clock.complete(Log.open(disk.mount(), options), 1_000, "the log is open");
    return new Bench(clock, hanging, disk, log, logRetainBytes);
  }

  isBeingRead = false;

  private constructor(
    clock: SimulatedClock,
    hanging: Hanging,
    disk: SimulatedDisk,
    log: Log,
    logRetainBytes: number,
  ) {
    this.disk = disk;
    this.clock = clock;
    this.hanging = hanging;
    this.log = log;
    this.records = new MemoryRecordStore((callback) => clock.after(CHECKPOINT_MS, callback));
    this.machine = openStateMachine(this.records);
    this.checkpointer = new Checkpointer({
      ...CHECKPOINTER_DEFAULTS,
      backlogLimitBytes: () => 256 << 20,
      raft: { discardThrough: (index) => this.discarded.push(index) },
      log,
      random: this.random,
      machine: this.machine,
      clock: new ProcessClock(clock, 123),
      membership: this.membership,
      logRetainBytes,
      room: this.room,
      source: { retainedIndex: () => this.retained },
      isBeingRead: () => this.isBeingRead,
      onFailure: (error) => this.failures.push(error),
    });
  }

  /** Puts of so many sessions are applied. To the log, where only their indexes matter, go entries without data. */
  async write(count: number, valueBytes: number = 4): Promise<void> {
    const first = this.log.lastIndex + 1;
    const entries = Array.from({ length: count }, (_, at) => putEntry(first + at, valueBytes));
    this.batchId += 1;
    this.log.append({
      id: this.batchId,
      hardState: { currentTerm: 1, votedFor: 1, commitIndex: 0 },
      entries: EntryRun.of(entries.map((entry) => ({ ...entry, data: new Uint8Array(0) }))),
    });
    for (const entry of entries) applyEntry(this.machine, entry);
    await this.clock.advance(5);
  }

  /** Time goes on, with the looks that the node takes at it. */
  async pass(ms: number, discardIndex: number = 0): Promise<void> {
    const untilMs = this.clock.nowMs + ms;
    while (this.clock.nowMs < untilMs) {
      await this.clock.advance(Math.min(100, untilMs - this.clock.nowMs));
      this.checkpointer.poll(discardIndex);
    }
    await this.clock.advance(CHECKPOINT_MS);
  }

  /** What a server would find that starts now. */
  get recovered(): StateMachine {
    return openStateMachine(this.records);
  }

  get checkpointIndex(): number {
    return this.recovered.appliedIndex;
  }
}

function putEntry(index: number, valueBytes: number): Entry {
  const session = Buffer.alloc(8);
  session.writeUInt32BE(index);
  const command = encodeCommand(
    KV_PUT,
    encodeXdr(kvPutArgsCodec, {
      session,
      sequence: 1,
      key: Buffer.from(`key ${index % 10}`),
      value: new Uint8Array(valueBytes),
      condition: { when: KvWhen.KV_ALWAYS },
    }),
  );
  stampCommand(command, index);
  return { index, term: 1, kind: EntryKind.COMMAND, data: command };
}

test("a checkpoint is made some time after a write, and holds all that was applied", async () => {
  const bench = await Bench.start();
  await bench.write(25);
  await bench.pass(DUE_MS - 200);
  assert.is(bench.checkpointIndex, 0);
  await bench.pass(300);
  const { machine, recovered } = bench;
  assert.equal(
    [recovered.appliedIndex, recovered.appliedTerm, recovered.logTimeMs, recovered.revision],
    [25, 1, 25, 25],
  );
  assert.is(recovered.store.hash, machine.store.hash);
  assert.is(recovered.sessions.size, 25);
});

test("nothing new, no checkpoint", async () => {
  const bench = await Bench.start();
  await bench.pass(3 * DUE_MS);
  assert.is(bench.records.meta(), undefined);
});

test("a steady load is checkpointed every second", async () => {
  const bench = await Bench.start();
  await bench.write(64, 1 << 10);
  await bench.pass(800);
  assert.is(bench.checkpointIndex, 0);
  await bench.pass(300);
  assert.is(bench.checkpointIndex, 64);
});

for (const [name, valueBytes, compacts] of [
  ["a light load", 10, false],
  ["a steady load", 10_000, false],
  ["a steady load with compactions", 10_000, true],
] as const)
  test(`under ${name}, two members rarely write their checkpoints at the same time`, async () => {
    const stepsWithCheckpoint = async (seed: number) => {
      const bench = await Bench.start();
      bench.random.identifier = randomPort(seededRandom(seed)).identifier;
      const { checkpointer, machine } = bench;
      const steps = [];
      for (let step = 0; steps.length < 20; step++) {
        const { savedIndex } = checkpointer;
        await bench.write(1, valueBytes);
        if (compacts && step % 60 === 0) machine.store.compact(machine.revision);
        await bench.pass(CHECKPOINT_MS);
        if (checkpointer.savedIndex > savedIndex) steps.push(step);
      }
      return steps;
    };
    const [first, second] = [await stepsWithCheckpoint(1), await stepsWithCheckpoint(2)];
    const together = first.filter((step) => second.includes(step));
    assert.ok(together.length <= 5, `${together.length} of 20 coincided`);
  });

test("much that is new does not wait for the time", async () => {
  const bench = await Bench.start();
  await bench.write(16, 1 << 20);
  bench.checkpointer.poll(0);
  await bench.clock.advance(2 * CHECKPOINT_MS);
  assert.is(bench.checkpointIndex, 16);
});

test("whoever needs an entry in a checkpoint need not wait for the time, and is told when there is none", async () => {
  const bench = await Bench.start();
  const { checkpointer } = bench;
  await bench.write(5);
  const first = checkpointer.reach(5, DUE_MS / 2);
  await bench.pass(100);
  assert.is(await first, "reached");
  assert.is(bench.checkpointIndex, 5);
  assert.is(await checkpointer.reach(5, 0), "reached");

  await bench.write(5);
  bench.records.failNextCommit(FULL);
  const second = checkpointer.reach(10, DUE_MS / 2);
  await bench.pass(100);
  assert.is(await second, "full");

  const third = checkpointer.reach(10, 50);
  await bench.clock.advance(50);
  assert.is(await third, "late");
});

test("one checkpoint at a time; what comes meanwhile is in the next one", async () => {
  const bench = await Bench.start();
  await bench.write(16, 1 << 20);
  bench.checkpointer.poll(0);
  await bench.write(16, 1 << 20);
  bench.checkpointer.poll(0);
  await bench.clock.advance(CHECKPOINT_MS);
  assert.is(bench.checkpointIndex, 16);
  bench.checkpointer.poll(0);
  await bench.clock.advance(CHECKPOINT_MS);
  assert.is(bench.checkpointIndex, 32);
  assert.equal(bench.failures, []);
});

test("the store is never ahead of its own log on disk: a restart would find a log that ends too early", async () => {
  const bench = await Bench.start();
  bench.hanging.begin();
  await bench.write(5);
  assert.is(bench.log.durableIndex, 0);
  await bench.pass(3 * DUE_MS);
  assert.is(bench.checkpointIndex, 0);
  bench.hanging.end();
  await bench.pass(200);
  assert.is(bench.checkpointIndex, 5);
});

test("a checkpoint that waits for the log gives way to a snapshot, or to the end; its sessions are in the next one", async () => {
  const bench = await Bench.start();
  const { checkpointer, clock } = bench;
  bench.hanging.begin();
  await bench.write(5);
  await bench.pass(2 * DUE_MS);
  await clock.complete(checkpointer.suspend(), 1_000, "it is suspended");
  checkpointer.resume();
  await bench.write(2);
  await bench.pass(2 * DUE_MS);
  await clock.complete(checkpointer.finish(), 1_000, "it has ended");
  assert.equal([bench.checkpointIndex, bench.failures], [0, []]);
  bench.hanging.end();
  await clock.advance(100);
  await clock.complete(checkpointer.finish(), 1_000, "it has ended");
  assert.equal([bench.checkpointIndex, bench.recovered.sessions.size], [7, 7]);
});

test("the log is discarded only up to what is in a durable checkpoint, and on the disk of every member", async () => {
  const bench = await Bench.start();
  await bench.write(DISCARD_STEP + 10);
  await bench.pass(200, DISCARD_STEP + 10);
  assert.equal(bench.discarded, [], "no checkpoint");
  await bench.pass(1_000, 100);
  assert.is(bench.checkpointIndex, DISCARD_STEP + 10);
  assert.equal(bench.discarded, [], "a member has only 100");
  await bench.pass(200, DISCARD_STEP + 5);
  assert.equal(bench.discarded, [DISCARD_STEP + 5]);
  await bench.write(DISCARD_STEP);
  await bench.pass(200, 2 * DISCARD_STEP + 10);
  assert.equal(bench.discarded, [DISCARD_STEP + 5], "the rest is not in a checkpoint yet");
  assert.ok(bench.log.firstIndex > 1 && bench.log.firstIndex <= DISCARD_STEP + 6);
});

test("the log is not discarded for a few entries", async () => {
  const bench = await Bench.start();
  await bench.write(DISCARD_STEP - 1);
  await bench.pass(DUE_MS + 200, DISCARD_STEP - 1);
  assert.is(bench.checkpointIndex, DISCARD_STEP - 1);
  await bench.pass(200, DISCARD_STEP - 1);
  assert.equal(bench.discarded, []);
});

test("a complete log is not discarded just to free a segment, so a salvage can rebuild the store", async () => {
  const bench = await Bench.start();
  await bench.write(DISCARD_STEP - 1);
  while (bench.log.segmentCount < 8) await bench.write(DISCARD_STEP / 4);
  await bench.pass(DUE_MS + 400, DISCARD_STEP - 1);
  assert.ok(bench.checkpointIndex >= DISCARD_STEP - 1 && bench.log.hasSegmentThrough(DISCARD_STEP - 1));
  assert.equal(bench.discarded, []);
});

test("once its start is gone, the log is discarded as soon as that frees a segment", async () => {
  const bench = await Bench.start();
  await bench.write(DISCARD_STEP);
  await bench.pass(DUE_MS + 400, DISCARD_STEP);
  while (bench.log.segmentCount < 2) await bench.write(DISCARD_STEP / 16);
  const lastOfSegment = bench.log.lastIndexBeyond(0);
  assert.ok(lastOfSegment < 2 * DISCARD_STEP);
  await bench.pass(DUE_MS + 400, lastOfSegment - 1);
  assert.equal(bench.discarded, [DISCARD_STEP]);
  await bench.pass(200, lastOfSegment);
  assert.equal(bench.discarded, [DISCARD_STEP, lastOfSegment]);
});

test("the file of a discarded segment is kept for reuse, unless the disk has little room", async () => {
  for (const isTight of [false, true]) {
    const bench = await Bench.start();
    bench.room.isTight = isTight;
    await bench.write(DISCARD_STEP);
    await bench.pass(DUE_MS + 400, DISCARD_STEP);
    assert.is(bench.log.segmentCount, 1);
    assert.is(bench.disk.names.includes("0000000000000001.log"), !isTight);
  }
});

test("a full disk: the alarm is up, it is tried again soon, and what had changed is in the one that succeeds", async () => {
  const bench = await Bench.start();
  await bench.write(3);
  bench.records.failNextCommit(FULL);
  await bench.pass(DUE_MS + 100);
  assert.is(bench.checkpointer.shortage, "space");
  assert.is(bench.checkpointIndex, 0);
  await bench.write(2);
  bench.records.failNextCommit(FULL);
  await bench.pass(1_100);
  assert.is(bench.checkpointer.shortage, "space");
  await bench.pass(1_100);
  assert.is(bench.checkpointer.shortage, null);
  assert.is(bench.checkpointIndex, 5);
  assert.is(bench.recovered.sessions.size, 5, "those of the failed ones too");
  assert.is(bench.recovered.store.hash, bench.machine.store.hash);
  assert.equal(bench.failures, []);
});

test("any other failure ends the server, which says why", async () => {
  const bench = await Bench.start();
  await bench.write(3);
  bench.records.failNextCommit(BROKEN);
  await bench.pass(DUE_MS + 100);
  assert.equal(bench.failures, [BROKEN]);
});

test("a crash in the middle of a checkpoint leaves the one before", async () => {
  const bench = await Bench.start();
  await bench.write(3);
  await bench.pass(DUE_MS + 100);
  await bench.write(16, 1 << 20);
  bench.checkpointer.poll(0);
  await bench.clock.advance(CHECKPOINT_MS / 2);
  bench.records.crash();
  await bench.clock.advance(CHECKPOINT_MS);
  assert.is(bench.checkpointIndex, 3);
  assert.is(bench.recovered.sessions.size, 3);
});

test("where so much is written that one checkpoint could follow another, what was compacted gives its room back all the same", async () => {
  const bench = await Bench.start();
  const { store } = bench.machine;
  const removedBytes = (): number => store.historyBytesEver - store.historyBytes;
  for (let round = 0; round < 16; round++) {
    await bench.write(17, 1 << 20);
    store.compact(store.revision);
    bench.checkpointer.poll(0);
    await bench.clock.advance(CHECKPOINT_MS);
  }
  assert.ok(removedBytes() > 5 << 20, `${removedBytes()} bytes`);
  assert.ok(bench.checkpointIndex > 100, `checkpoints go on: ${bench.checkpointIndex}`);
});

test("a server that stops makes a last checkpoint, after the one that is under way", async () => {
  const bench = await Bench.start();
  await bench.write(16, 1 << 20);
  bench.checkpointer.poll(0);
  await bench.write(2);
  await bench.clock.complete(bench.checkpointer.finish(), 1_000, "the last checkpoint is made");
  assert.is(bench.checkpointIndex, 18);
});

test("a server that stops with a full disk, or a log that is behind, ends without a last checkpoint", async () => {
  const full = await Bench.start();
  await full.write(2);
  full.records.failNextCommit(FULL);
  await full.clock.complete(full.checkpointer.finish(), 1_000, "it has ended");
  assert.is(full.checkpointIndex, 0);
  assert.equal(full.failures, []);

  const behind = await Bench.start();
  behind.hanging.begin();
  await behind.write(2);
  await behind.clock.complete(behind.checkpointer.finish(), 1_000, "it has ended");
  assert.is(behind.checkpointIndex, 0);

  const idle = await Bench.start();
  await idle.clock.complete(idle.checkpointer.finish(), 1_000, "it has ended");
  assert.is(idle.records.meta(), undefined);
});

/** Writes entries to the log until it has so many segments. */
async function grow(bench: Bench, segments: number): Promise<void> {
  while (bench.log.segmentCount < segments) {
    await bench.write(200);
    await bench.clock.advance(1);
  }
}

test("checklist 30: a log that is too long is discarded, whoever lacks it, and only behind a checkpoint", async () => {
  const bench = await Bench.start(2 * SEGMENT_BYTES);
  await grow(bench, 3);
  assert.equal(bench.discarded, []);
  await bench.pass(200, 0);
  assert.is(
    bench.checkpointIndex,
    bench.machine.appliedIndex,
    "a checkpoint is due, since it cannot be discarded otherwise",
  );
  await bench.pass(200, 0);
  assert.is(bench.discarded.length, 1);
  assert.is(bench.log.segmentCount, 2);
  assert.is(bench.log.firstIndex, bench.discarded[0]! + 1);
  await bench.pass(1_000, 0);
  assert.is(bench.discarded.length, 1, "nothing more to discard");
});

test("the log is kept for who fetches a snapshot, up to four times as long", async () => {
  const bench = await Bench.start(2 * SEGMENT_BYTES);
  bench.retained = 5;
  await grow(bench, 8);
  await bench.pass(1_000, 0);
  assert.is(bench.log.firstIndex, 1);
  await grow(bench, 10);
  await bench.pass(1_000, 0);
  assert.is(bench.log.segmentCount, 8);
  bench.retained = Number.POSITIVE_INFINITY;
  await bench.pass(1_000, 0);
  assert.is(bench.log.segmentCount, 2);
});

test("the log is kept behind a configuration that is nowhere else yet, however long it is", async () => {
  const bench = await Bench.start(2 * SEGMENT_BYTES);
  bench.membership.retainedIndex = 5;
  await grow(bench, 18);
  await bench.pass(1_000, bench.log.lastIndex);
  assert.is(bench.log.firstIndex, 1);
  bench.membership.retainedIndex = Number.POSITIVE_INFINITY;
  await bench.pass(1_000, bench.log.lastIndex);
  assert.ok(bench.log.firstIndex > 5);
});

test("no checkpoint passes a configuration that only the log has, not even at a shutdown", async () => {
  const bench = await Bench.start();
  await bench.write(25);
  bench.membership.retainedIndex = 5;
  await bench.pass(2 * DUE_MS);
  assert.is(bench.checkpointIndex, 0);
  bench.membership.retainedIndex = Number.POSITIVE_INFINITY;
  await bench.pass(200);
  assert.is(bench.checkpointIndex, 25);

  await bench.write(5);
  bench.membership.retainedIndex = 5;
  await Promise.all([bench.checkpointer.finish(), bench.clock.advance(CHECKPOINT_MS)]);
  await bench.clock.advance(CHECKPOINT_MS);
  assert.is(bench.checkpointIndex, 25);
});

test("the log is also kept if an earlier release's checkpoint has passed such a configuration", async () => {
  const bench = await Bench.start();
  await grow(bench, 18);
  await bench.pass(DUE_MS);
  assert.is(bench.checkpointIndex, bench.log.lastIndex);
  bench.membership.retainedIndex = 5;
  bench.room.isTight = true;
  await bench.pass(1_000, bench.log.lastIndex);
  assert.ok(bench.log.firstIndex <= 6);
  bench.membership.retainedIndex = Number.POSITIVE_INFINITY;
  await bench.pass(1_000, bench.log.lastIndex);
  assert.ok(bench.log.firstIndex > 6);
});

test("while a snapshot is installed nothing is brought to disk, and nothing discarded", async () => {
  const bench = await Bench.start();
  await bench.write(16, 1 << 20);
  bench.checkpointer.poll(0);
  let isSuspended = false;
  const suspending = bench.checkpointer.suspend().then(() => {
    isSuspended = true;
  });
  await bench.clock.advance(CHECKPOINT_MS / 2);
  assert.is(isSuspended, false, "the one that is under way comes to its end");
  await bench.clock.complete(suspending, 1_000, "it has ended");
  assert.is(bench.checkpointIndex, 16);
  await bench.write(DISCARD_STEP);
  await bench.pass(2 * DUE_MS, DISCARD_STEP);
  await bench.checkpointer.finish();
  assert.is(bench.checkpointIndex, 16);
  assert.equal(bench.discarded, []);
  bench.checkpointer.resume();
  await bench.pass(200, DISCARD_STEP);
  assert.is(bench.checkpointIndex, 16 + DISCARD_STEP);
});

test("a snapshot is followed by a checkpoint of this server's own, as soon as the log is behind it", async () => {
  const bench = await Bench.start();
  await bench.write(3);
  await bench.checkpointer.suspend();
  bench.checkpointer.restored(3);
  bench.checkpointer.resume();
  bench.hanging.begin();
  await bench.write(1);
  await bench.pass(1_000);
  assert.is(bench.checkpointIndex, 0, "not before its log has come as far");
  bench.hanging.end();
  await bench.pass(200);
  assert.is(bench.checkpointIndex, 4);
  await bench.pass(1_000);
  await bench.write(1);
  await bench.pass(1_000);
  assert.is(bench.checkpointIndex, 4, "and then as ever");
});

test("the store knows nothing to be committed that was committed in a term of which the log does not know (checklist 4)", async () => {
  const bench = await Bench.start();
  await bench.write(3);
  bench.hanging.begin();
  bench.log.append({
    id: 2,
    hardState: { currentTerm: 2, votedFor: 0, commitIndex: 3 },
    entries: EntryRun.NONE,
  });
  await bench.pass(DUE_MS + 1_000);
  assert.is(bench.checkpointIndex, 0);
  bench.hanging.end();
  await bench.pass(200);
  assert.is(bench.checkpointIndex, 3);
});

test("compacted history stays on disk for as long as a snapshot is read", async () => {
  const bench = await Bench.start();
  const { store } = bench.machine;
  await bench.write(10);
  store.compact(store.revision);
  bench.isBeingRead = true;
  await bench.pass(20_000);
  assert.ok(store.reclaimer.isToBeCleaned);
  bench.isBeingRead = false;
  await bench.pass(1_000);
  assert.ok(store.isClean);
});

test.run();
