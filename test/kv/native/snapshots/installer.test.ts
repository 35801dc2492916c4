/** The order in which a snapshot takes the place of what a server has (checklist 9). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { encodeConfiguration, foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import type { FetchedSnapshot } from "../../../../src/kv/native/snapshots/fetcher.ts";
import { mergeOrdered, SnapshotInstaller } from "../../../../src/kv/native/snapshots/installer.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import { type Item, itemCodec } from "../../../../src/kv/native/state/section.ts";
import { rememberedBytes } from "../../../../src/kv/native/state/writes.ts";
import { CheckpointError, StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { putDone } from "../../../support/write-results.ts";
import { open, transfer } from "../store/snapshot-transfer.ts";

const CLUSTER = foundingCluster(5, [{ server: 1, incarnation: 11, address: "a:1" }]);

function stateItem(lastUsedIndex: number): Item {
  const last = { name: "put" as const, result: putDone(lastUsedIndex, 0, 1) };
  return { number: 1, lastUsedMs: 5, lastUsedIndex, content: rememberedBytes(last) };
}

/** A server with nothing, and all that happens to it, in order. */
class Bench {
  readonly steps: string[] = [];
  readonly records = new MemoryRecordStore();
  readonly machine = openStateMachine(this.records);
  readonly installer: SnapshotInstaller;
  readonly clock = new SimulatedClock();
  commitIndex = 0;
  canSave = true;

  constructor() {
    const bench = this;
    const note = (step: string) => (): void => {
      this.steps.push(step);
    };
    const clock = new ProcessClock(this.clock, 1);
    this.installer = new SnapshotInstaller({
      raft: {
        get commitIndex() {
          return bench.commitIndex;
        },
        restore: ({ index, term }, configuration, inTerm) => {
          assert.equal(configuration, { index: CLUSTER.index, data: encodeConfiguration(CLUSTER) });
          this.steps.push(`core at ${index}/${term} in term ${inTerm}, disk at ${this.onDisk}`);
        },
      },
      log: { id: 8, durableSequence: 33 },
      machine: this.machine,
      membership: {
        cluster: CLUSTER,
        hear: (cluster) => assert.is(cluster, CLUSTER),
        secure: async () => {
          this.steps.push(`members are saved, disk at ${this.onDisk}`);
          return this.canSave;
        },
      },
      checkpointer: {
        suspend: async () => note("no checkpoints")(),
        resume: note("checkpoints"),
        restored: (index) => this.steps.push(`the checkpoint is at ${index}, memory at ${this.inMemory}`),
      },
      node: { pauseApplying: note("no entries"), resumeApplying: note("entries"), wake: note("wake") },
      clock: {
        nowMs: () => clock.nowMs(),
        timeOfDayMs: () => clock.timeOfDayMs(),
        after: (delayMs, callback) => clock.after(delayMs, callback),
        endOfTurn: (callback) => {
          this.steps.push(`memory at ${this.inMemory}`);
          clock.endOfTurn(callback);
        },
      },
      pieceBytes: 500,
    });
  }

  get inMemory(): string {
    return `${this.machine.appliedIndex}, revision ${this.machine.revision}`;
  }

  get onDisk(): number {
    return openStateMachine(this.records).appliedIndex;
  }

  install(snapshot: FetchedSnapshot): Promise<boolean> {
    return this.clock.complete(this.installer.install(snapshot), 1_000, "it is installed");
  }

  /** A snapshot at entry 50 with 30 records and some state items. */
  async fetch(): Promise<FetchedSnapshot> {
    const store = MvccStore.open(new MemoryRecordStore());
    for (let at = 0; at < 30; at++) store.put(Buffer.from(`key ${at % 4}`), Buffer.alloc(50));
    const indexes = [40, 7, 22];
    const changes = indexes.map((index) => ({
      id: Buffer.from(`s${index}`.padEnd(8)),
      state: encodeXdr(itemCodec, stateItem(index)),
    }));
    await store.checkpoint({ logId: 1, appliedIndex: 50, appliedTerm: 3, logTimeMs: 77 }, changes);
    const outgoing = await open(store);
    const incoming = this.machine.store.receiveSnapshot();
    await transfer(outgoing, incoming);
    const stateItems = [[40], [7, 22]].map((piece) =>
      piece.map((index): [string, Item] => [`s${index}`.padEnd(8), stateItem(index)]),
    );
    return {
      from: 2,
      offer: { id: 1, term: 6, cluster: CLUSTER, ...outgoing.position },
      incoming,
      stateItems,
    };
  }
}

test("the disk first, then the consensus core, then memory, a piece a turn, and all else goes on afterwards", async () => {
  const bench = new Bench();
  assert.is(await bench.install(await bench.fetch()), true);
  const slices = bench.steps.filter((step) => step.startsWith("memory"));
  assert.ok(slices.length > 2);
  assert.equal(
    bench.steps.filter((step) => !slices.includes(step)),
    [
      "no checkpoints",
      "no entries",
      "members are saved, disk at 0",
      "core at 50/3 in term 6, disk at 50",
      "wake",
      "the checkpoint is at 50, memory at 50, revision 30",
      "checkpoints",
      "entries",
    ],
  );
  for (const slice of slices) assert.match(slice, /^memory at 0, revision /, "the position comes last");
  const { machine } = bench;
  assert.equal([machine.appliedIndex, machine.appliedTerm, machine.logTimeMs], [50, 3, 77]);
  assert.equal(machine.sessions.save("s22".padEnd(8)), stateItem(22));
  assert.equal([machine.sessions.size, machine.sessions.takeChanged().size], [3, 0]);
});

test("a server that has come as far by itself keeps what it has", async () => {
  const bench = new Bench();
  const snapshot = await bench.fetch();
  bench.commitIndex = 50;
  assert.is(await bench.install(snapshot), false);
  assert.equal(bench.steps, ["no checkpoints", "no entries", "checkpoints", "entries"]);
  assert.is(bench.onDisk, 0);
});

test("a full disk: nothing has changed, and all else goes on", async () => {
  const bench = new Bench();
  const snapshot = await bench.fetch();
  bench.records.failNextCommit(new CheckpointError("ENOSPC", "full"));
  await failureOfClass(CheckpointError, bench.install(snapshot));
  const saved = "members are saved, disk at 0";
  assert.equal(bench.steps, ["no checkpoints", "no entries", saved, "checkpoints", "entries"]);
  assert.equal([bench.onDisk, bench.inMemory], [0, "0, revision 0"]);
  bench.canSave = false;
  await failureOfClass(CheckpointError, bench.install(snapshot));
  assert.equal([bench.onDisk, bench.inMemory], [0, "0, revision 0"], "no store without its members");
  bench.canSave = true;
  assert.is(await bench.install(snapshot), true);
});

test("memory that does not come to what the disk has ends the server: nothing goes on", async () => {
  const bench = new Bench();
  const snapshot = await bench.fetch();
  bench.machine.store.put(Buffer.from("not"), Buffer.from("of this history"));
  await failureOfClass(StoreDamagedError, bench.install(snapshot));
  assert.not.ok(bench.steps.includes("checkpoints") || bench.steps.includes("entries"));
});

test("pieces in order make a whole in order", () => {
  const merged = (...pieces: number[][]): number[] => [...mergeOrdered(pieces, (item) => item)];
  assert.equal(merged(), []);
  assert.equal(merged([], [3]), [3]);
  assert.equal(merged([2, 5, 6], [], [1, 9], [3, 4]), [1, 2, 3, 4, 5, 6, 9]);
});

test("a server with thousands of state items lets other work run while it replaces them on disk", async () => {
  const bench = new Bench();
  const state = encodeXdr(itemCodec, stateItem(1));
  const own = Array.from({ length: 5_000 }, (_, at) => ({ id: Buffer.from(`o${at}`.padEnd(8)), state }));
  await bench.machine.store.checkpoint({ logId: 8, appliedIndex: 1, appliedTerm: 1, logTimeMs: 5 }, own);
  assert.is(await bench.install(await bench.fetch()), true);
  const saved = bench.steps.indexOf("members are saved, disk at 1");
  assert.equal(bench.steps.slice(saved + 1, saved + 3), [
    "memory at 0, revision 0",
    "core at 50/3 in term 6, disk at 50",
  ]);
  assert.is(bench.records.stateItems().size, 3);
});

test.run();
