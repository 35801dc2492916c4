/** What a server gives of its checkpoints to those that need a snapshot, and for how long (§7 of the paper). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { lineOf } from "../../../../src/kv/events/events.ts";
import type { RaftSnapshotOpenOk } from "../../../../src/kv/gen/raft.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import { SnapshotSource } from "../../../../src/kv/native/snapshots/source.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { RaftStatus } from "../../../../src/raft/index.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { randomPort } from "../../../support/simulated/server.ts";
import { AMPLE_MEMORY } from "../support/defaults.ts";

const IDLE_LIMIT_MS = 30_000;
const CLUSTER = foundingCluster(5, [{ server: 1, incarnation: 11, address: "a:1" }]);
const NOBODY = Number.POSITIVE_INFINITY;

class Bench {
  readonly clock = new SimulatedClock();
  readonly store = MvccStore.open(new MemoryRecordStore());
  readonly sent: string[] = [];
  readonly matches = new Map<number, number>();
  readonly warnings: string[] = [];
  readonly source: SnapshotSource;
  readonly memory = { ...AMPLE_MEMORY };

  constructor() {
    this.source = new SnapshotSource({
      raft: { term: 7, status: () => this.status() },
      store: this.store,
      membership: { cluster: CLUSTER },
      clock: new ProcessClock(this.clock, 55),
      random: randomPort(seededRandom(1)),
      pieceBytes: 1000,
      memory: this.memory,
      onEvent: (event) => {
        if (event.kind === "sendingSnapshot") this.sent.push(`${event.to}: ${event.revision}`);
        if (event.kind === "snapshotWaits") this.warnings.push(lineOf(event).text);
      },
    });
  }

  /** Writes so many records, and state items, and makes a checkpoint at the entry `index`. */
  async checkpoint(index: number, records: number, stateItems: number = 0): Promise<void> {
    for (let at = 0; at < records; at++) this.store.put(Buffer.from("key"), Buffer.alloc(100));
    const changes = Array.from({ length: stateItems }, (_, at) => ({
      id: Buffer.from(`${index} ${at}`),
      state: Buffer.alloc(50),
    }));
    const position = { logId: 1, appliedIndex: index, appliedTerm: 3, logTimeMs: 99 };
    await this.store.checkpoint(position, changes);
  }

  async open(server: number): Promise<RaftSnapshotOpenOk> {
    const offer = await this.source.openFor(server);
    assert.ok(offer);
    return offer;
  }

  private status(): RaftStatus {
    const matchIndex = this.matches;
    const voters = [1, 2, 3];
    const indexes = { lastIndex: 99, commitIndex: 99, matchIndex };
    return { id: 1, role: "leader", term: 7, leader: 1, voters, learners: [], ...indexes };
  }
}

test("a server without a checkpoint has none to give", async () => {
  const bench = new Bench();
  assert.is(await bench.source.openFor(2), null);
  assert.is(bench.source.retainedIndex(), NOBODY);
});

test("an offer says what the checkpoint holds, and the term of its giver", async () => {
  const bench = new Bench();
  await bench.checkpoint(40, 30, 12);
  const { id, ...offer } = await bench.open(2);
  assert.ok(id > 0);
  assert.equal(offer, {
    term: 7,
    cluster: CLUSTER,
    appliedIndex: 40,
    appliedTerm: 3,
    revision: 30,
    logTimeMs: 99,
    storeHash: bench.store.hash,
    stateItemsSum: offer.stateItemsSum,
    stateItems: 12,
  });
  assert.equal(bench.sent, ["2: 30"]);
});

test("pieces hold what fits, records first and then state items, and come as often as they are asked for", async () => {
  const bench = new Bench();
  await bench.checkpoint(40, 30, 25);
  const { id } = await bench.open(2);
  let [revision, stateItem, pieces] = [1, 0, 0];
  for (;;) {
    const piece = bench.source.read(2, id, revision, stateItem);
    assert.equal(bench.source.read(2, id, revision, stateItem), piece);
    const items = [...piece!.records, ...piece!.stateItems];
    if (items.length === 0) break;
    assert.ok(piece!.records.length === 0 || piece!.stateItems.length === 0);
    assert.ok(items.reduce((bytes, item) => bytes + item.length, 0) <= 1000);
    revision += piece!.records.length;
    stateItem += piece!.stateItems.length;
    pieces += 1;
  }
  assert.equal([revision, stateItem], [31, 25]);
  assert.ok(pieces > 5);
});

test("each server has one open, of a number that nobody else knows; a new one takes the place of the old one", async () => {
  const bench = new Bench();
  await bench.checkpoint(40, 5);
  const first = await bench.open(2);
  const other = await bench.open(3);
  assert.is(bench.source.read(2, other.id, 1, 0), null);
  await bench.checkpoint(50, 5);
  const second = await bench.open(2);
  assert.is(bench.source.read(2, first.id, 1, 0), null);
  assert.is(bench.source.read(2, second.id, 1, 0)?.records.length, 6);
  assert.equal([second.revision, other.revision], [10, 5]);
  assert.equal(bench.sent, ["2: 5", "3: 5"], "it is told once");
});

test("the log is retained after the oldest that is open, until the server has more", async () => {
  const bench = new Bench();
  await bench.checkpoint(40, 5);
  await bench.open(2);
  await bench.checkpoint(50, 5);
  await bench.open(3);
  assert.is(bench.source.retainedIndex(), 40);
  bench.matches.set(2, 39);
  assert.is(bench.source.retainedIndex(), 40);
  bench.matches.set(2, 40);
  assert.is(bench.source.retainedIndex(), 50);
  bench.matches.set(3, 60);
  assert.is(bench.source.retainedIndex(), NOBODY);
});

test("an unused snapshot is closed after a while", async () => {
  const bench = new Bench();
  await bench.checkpoint(40, 5);
  const { id } = await bench.open(2);
  for (let times = 0; times < 3; times++) {
    await bench.clock.advance(IDLE_LIMIT_MS - 1);
    assert.is(bench.source.retainedIndex(), 40);
    assert.ok(bench.source.read(2, id, 1, 0));
  }
  await bench.clock.advance(IDLE_LIMIT_MS);
  assert.is(bench.source.retainedIndex(), NOBODY);
  assert.is(bench.source.read(2, id, 1, 0), null);
});

test("each wait for memory causes one warning", async () => {
  const bench = new Bench();
  await bench.checkpoint(40, 5);
  for (const waits of [1, 2]) {
    bench.memory.hasRoomForCopy = false;
    for (let attempt = 0; attempt < 3; attempt++) assert.is(await bench.source.openFor(2), null);
    assert.is(bench.warnings.length, waits);
    bench.memory.hasRoomForCopy = true;
    await bench.open(2);
  }
  assert.match(bench.warnings[0]!, /^server 2 needs a snapshot, but there is no memory/);
});

test.run();
