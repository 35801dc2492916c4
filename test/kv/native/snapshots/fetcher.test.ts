/** A server that fetches a snapshot, with the other server in the hands of the test (§7; checklist 9). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { RaftSnapshotOpenOk, RaftSnapshotReadOk } from "../../../../src/kv/gen/raft.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import {
  type FetchedSnapshot,
  SnapshotFetcher,
  type SnapshotPeer,
} from "../../../../src/kv/native/snapshots/fetcher.ts";
import { type Item, itemCodec } from "../../../../src/kv/native/state/section.ts";
import { rememberedBytes } from "../../../../src/kv/native/state/writes.ts";
import { CheckpointError } from "../../../../src/kv/native/store/format/errors.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { OutgoingSnapshot } from "../../../../src/kv/native/store/outgoing-snapshot.ts";
import type { MissingHistory } from "../../../../src/kv/record-format/record-chain.ts";
import type { Role } from "../../../../src/raft/index.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { putDone } from "../../../support/write-results.ts";
import { open } from "../store/snapshot-transfer.ts";

const PIECE_RECORDS = 10;
const REVISIONS = 95;
const CLUSTER = foundingCluster(5, [{ server: 1, incarnation: 11, address: "a:1" }]);

function stateItem(lastUsedIndex: number): Item {
  const last = { name: "put" as const, result: putDone(1, 0, 1) };
  return { number: 1, lastUsedMs: 5, lastUsedIndex, content: rememberedBytes(last) };
}

/** A server with a checkpoint, that answers when, and what, the test wants. */
class Giver implements SnapshotPeer {
  readonly calls: string[] = [];
  snapshot!: OutgoingSnapshot;
  /** Takes the answer into its hands. */
  onRead: (answer: RaftSnapshotReadOk | null) => Promise<RaftSnapshotReadOk | null> = (answer) =>
    Promise.resolve(answer);
  isReachable = true;
  openId = 0;
  /** Pieces that were asked for and have not come. */
  underWay = 0;
  mostUnderWay = 0;

  static async start(): Promise<Giver> {
    const store = MvccStore.open(new MemoryRecordStore());
    for (let at = 0; at < REVISIONS; at++) store.put(Buffer.from(`key ${at % 9}`), Buffer.from(`${at}`));
    const stateItems = [30, 10, 20].map((index) => ({
      id: Buffer.from(`s${index}`),
      state: encodeXdr(itemCodec, stateItem(index)),
    }));
    await store.checkpoint({ logId: 1, appliedIndex: 100, appliedTerm: 3, logTimeMs: 7 }, stateItems);
    const giver = new Giver();
    giver.snapshot = await open(store);
    return giver;
  }

  async openSnapshot(): Promise<RaftSnapshotOpenOk | null> {
    this.calls.push("open");
    if (!this.isReachable) throw new Error("unreachable");
    this.openId += 1;
    return { id: this.openId, term: 4, cluster: CLUSTER, ...this.snapshot.position };
  }

  async snapshotHistory(): Promise<MissingHistory> {
    return this.snapshot.missing;
  }

  async readSnapshot(
    id: number,
    fromRevision: number,
    fromStateItem: number,
  ): Promise<RaftSnapshotReadOk | null> {
    this.calls.push(fromRevision > REVISIONS ? `sessions ${fromStateItem}` : `records ${fromRevision}`);
    this.underWay += 1;
    this.mostUnderWay = Math.max(this.mostUnderWay, this.underWay);
    try {
      return await this.onRead(id === this.openId ? this.piece(fromRevision, fromStateItem) : null);
    } finally {
      this.underWay -= 1;
    }
  }

  private piece(fromRevision: number, fromStateItem: number): RaftSnapshotReadOk {
    if (!this.isReachable) throw new Error("unreachable");
    const stateItems =
      fromRevision > REVISIONS ? this.snapshot.stateItemsFrom(fromStateItem, 2, 1 << 20) : [];
    return { records: this.snapshot.recordsFrom(fromRevision, PIECE_RECORDS, 1 << 20), stateItems };
  }
}

class Bench {
  readonly clock = new SimulatedClock();
  /** So long the disk takes for each piece. */
  diskMs = 0;
  readonly records = new MemoryRecordStore((callback) => {
    if (this.diskMs === 0) queueMicrotask(callback);
    else this.clock.after(this.diskMs, callback);
  });
  readonly store = MvccStore.open(this.records);
  readonly lines: string[] = [];
  readonly failures: unknown[] = [];
  readonly installed: FetchedSnapshot[] = [];
  readonly peers: ReadonlyMap<number, Giver>;
  readonly fetcher: SnapshotFetcher;
  commitIndex = 20;
  role: Role = "follower";
  installs = true;

  /** @param pieceBytes  by default, every piece counts as full, and is written alone */
  static async start(pieceBytes: number = 1): Promise<Bench> {
    return new Bench(
      new Map([
        [2, await Giver.start()],
        [3, await Giver.start()],
      ]),
      pieceBytes,
    );
  }

  private constructor(peers: ReadonlyMap<number, Giver>, pieceBytes: number) {
    this.peers = peers;
    const bench = this;
    this.fetcher = new SnapshotFetcher({
      raft: {
        get commitIndex() {
          return bench.commitIndex;
        },
        get role() {
          return bench.role;
        },
      },
      store: this.store,
      peers: { snapshotsOf: (server) => this.peers.get(server) },
      clock: new ProcessClock(this.clock, 9),
      pieceBytes,
      install: async (snapshot) => {
        if (this.installs) this.installed.push(snapshot);
        return this.installs;
      },
      onEvent: (event) => {
        if (event.kind === "receivingSnapshot") this.lines.push(`from ${event.from}: ${event.percent} %`);
        if (event.kind === "receivedSnapshot")
          this.lines.push(`from ${event.from}: all up to ${event.revision}`);
        if (event.kind === "snapshotRefused") this.lines.push(`from ${event.from}: ${event.problem}`);
      },
      onFailure: (error) => this.failures.push(error),
    });
  }

  get giver(): Giver {
    return this.peers.get(2)!;
  }

  /** Time goes on, and the node says at each tick from whom it needs a snapshot. */
  async pass(ms: number, from: number = 2): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.fetcher.need(from);
      await this.clock.advance(10);
    }
  }
}

test("nothing is fetched before it is needed", async () => {
  const bench = await Bench.start();
  await bench.pass(1_000, 0);
  assert.equal(bench.giver.calls, []);
  assert.is(bench.fetcher.isRunning, false);
});

test("a snapshot is fetched piece by piece, records and then state items, and handed over when all is there", async () => {
  const bench = await Bench.start();
  await bench.pass(100);
  const [first] = bench.installed;
  assert.is(first?.from, 2);
  assert.is(first?.offer.appliedIndex, 100);
  assert.is(first?.incoming.nextRevision, REVISIONS + 1);
  assert.equal(
    first?.stateItems.map((piece) => piece.map(([id, { lastUsedIndex }]) => `${id} ${lastUsedIndex}`)),
    [["s10 10", "s30 30"], ["s20 20"]],
  );
  const asked = Array.from({ length: 10 }, (_, at) => `records ${1 + at * PIECE_RECORDS}`);
  assert.equal(bench.giver.calls.slice(0, 13), ["open", ...asked, "sessions 0", "sessions 2"]);
  assert.equal(bench.lines.slice(0, 2), ["from 2: 0 %", `from 2: all up to ${REVISIONS}`]);
});

test("the percentage follows each piece, and is gone when the transfer has ended", async () => {
  const bench = await Bench.start();
  bench.diskMs = 10;
  const seen = new Set<number | undefined>();
  while (bench.installed.length === 0) {
    seen.add(bench.fetcher.receivedPercent);
    await bench.pass(10);
  }
  assert.equal([...seen].filter(Boolean).slice(0, 9), [10, 21, 31, 42, 52, 63, 73, 84, 94]);
  assert.is(bench.fetcher.receivedPercent, undefined);
});

test("one piece at most is on its way while one is written: memory is bounded", async () => {
  const bench = await Bench.start();
  let staging = 0;
  let most = 0;
  const stage = bench.records.stage.bind(bench.records);
  bench.records.stage = async (items) => {
    staging += 1;
    most = Math.max(most, staging + bench.giver.underWay);
    await new Promise<void>((resolve) => {
      bench.clock.after(5, resolve);
    });
    await stage(items);
    staging -= 1;
  };
  await bench.pass(200);
  assert.is(bench.installed.length, 1);
  assert.equal([bench.giver.mostUnderWay, most], [1, 2]);
});

for (const [pieceBytes, expected] of [
  [1 << 20, [40, 40, 15]],
  [1_200, [20, 20, 20, 20, 15]],
] as const) {
  test(`small pieces share a write, up to four pieces and ${pieceBytes} bytes`, async () => {
    const bench = await Bench.start(pieceBytes);
    const written: number[] = [];
    const stage = bench.records.stage.bind(bench.records);
    bench.records.stage = (items) => {
      written.push(items.length);
      return stage(items);
    };
    await bench.pass(100);
    assert.equal(written, expected);
    assert.is(bench.installed.length, 1);
  });
}

test("a transfer that fails among the pieces of one write resumes after the last write", async () => {
  const bench = await Bench.start(1 << 20);
  const { giver } = bench;
  giver.onRead = async (answer) => {
    if (giver.calls.at(-1) === "records 61" && giver.openId === 1) throw new Error("connection lost");
    return answer;
  };
  await bench.pass(300);
  assert.is(giver.calls[giver.calls.indexOf("open", 1) + 1], "records 41");
  assert.is(bench.installed.length, 1);
});

for (const [diskMs, restMs] of [
  [10, 0],
  [40, 40],
  [500, 100],
] as const) {
  test(`a disk that takes ${diskMs} ms for a piece is left alone for ${restMs} ms after it`, async () => {
    const bench = await Bench.start();
    bench.diskMs = diskMs;
    const beganMs: number[] = [];
    const stage = bench.records.stage.bind(bench.records);
    bench.records.stage = (items) => {
      beganMs.push(bench.clock.nowMs);
      return stage(items);
    };
    await bench.pass(10_000);
    const steps = beganMs.slice(1, 10).map((ms, at) => Math.round(ms - beganMs[at]!));
    assert.equal(steps, Array(9).fill(diskMs + restMs));
  });
}

test("when no answer comes it is tried again, and goes on where it was", async () => {
  const bench = await Bench.start();
  const { giver } = bench;
  giver.onRead = (answer) => {
    if (giver.calls.at(-1) === "records 51") giver.isReachable = false;
    return giver.isReachable ? Promise.resolve(answer) : Promise.reject(new Error("connection lost"));
  };
  await bench.pass(2_000);
  const tries = giver.calls.filter((call) => call === "open").length;
  assert.ok(tries > 5 && tries < 15, `${tries} tries in two seconds`);
  giver.onRead = (answer) => Promise.resolve(answer);
  giver.isReachable = true;
  giver.calls.length = 0;
  await bench.pass(500);
  assert.equal(giver.calls.slice(0, 2), ["open", "records 51"]);
  assert.is(bench.installed.length >= 1, true);
  assert.equal(bench.failures, []);
});

test("when the snapshot is gone another one is opened, and it goes on where it was", async () => {
  const bench = await Bench.start();
  const { giver } = bench;
  giver.onRead = (answer) => {
    // As if the server had started again.
    if (giver.calls.at(-1) === "records 31" && giver.openId === 1) giver.openId = 77;
    return Promise.resolve(answer);
  };
  await bench.pass(500);
  const again = giver.calls.indexOf("open", 1);
  assert.is(giver.calls[again + 1], "records 41");
  assert.ok(bench.installed.length > 0);
});

test("another leader: it is asked at once, and goes on where the one before it was", async () => {
  const bench = await Bench.start();
  bench.giver.onRead = (answer) =>
    bench.giver.calls.at(-1) === "records 41" ? new Promise(() => {}) : Promise.resolve(answer);
  await bench.pass(100);
  assert.is(bench.installed.length, 0);
  await bench.pass(50, 3);
  assert.equal(bench.peers.get(3)!.calls.slice(0, 2), ["open", "records 41"]);
  assert.is(bench.installed[0]?.from, 3);
});

test("what is of no use is not fetched: this server has come as far, or leads", async () => {
  const bench = await Bench.start();
  bench.commitIndex = 100;
  await bench.pass(100);
  bench.commitIndex = 20;
  bench.role = "leader";
  await bench.pass(400);
  assert.ok(bench.giver.calls.every((call) => call === "open"));
  bench.role = "follower";
  bench.giver.onRead = (answer) => {
    bench.commitIndex = 100;
    return Promise.resolve(answer);
  };
  await bench.pass(400);
  assert.equal(bench.giver.calls.filter((call) => call.startsWith("records")).length, 1);
  assert.is(bench.installed.length, 0);
  assert.equal(bench.failures, []);
});

test("a snapshot that is damaged on its way is refused, told, and tried again much later", async () => {
  const bench = await Bench.start();
  const { giver } = bench;
  giver.onRead = async (answer) => {
    const record = answer?.records[4];
    if (record !== undefined) record[12] = record[12]! ^ 1;
    return answer;
  };
  await bench.pass(1_000);
  assert.equal(bench.lines, [
    "from 2: 0 %",
    "from 2: the record of revision 5 is damaged: it fails its checksum",
  ]);
  assert.is(giver.calls.filter((call) => call === "open").length, 1);
  giver.onRead = (answer) => Promise.resolve(answer);
  await bench.pass(30_000);
  assert.ok(bench.installed.length > 0);
});

test("a snapshot that does not come to what it says is refused: too few records, state items, or others", async () => {
  for (const [change, problem] of [
    [{ storeHash: 1 }, /do not match .*hash/],
    [{ stateItemsSum: 1 }, /sessions do not match/],
    [{ stateItems: 2 }, /sessions do not match/],
    [{ stateItems: 4 }, /ends before its last session/],
    [{ revision: REVISIONS + 1 }, /ends before its last record/],
  ] as const) {
    const bench = await Bench.start();
    const { giver } = bench;
    const openIt = giver.openSnapshot.bind(giver);
    giver.openSnapshot = async () => ({ ...(await openIt())!, ...change });
    await bench.pass(500);
    assert.match(bench.lines.at(-1)!, problem);
    assert.is(bench.installed.length, 0);
  }
});

test("a full disk is told, and it is tried again every second; any other failure ends the server", async () => {
  const bench = await Bench.start();
  bench.records.failNextCommit(new CheckpointError("ENOSPC", "full"));
  await bench.pass(100);
  assert.is(bench.fetcher.shortage, "space");
  assert.equal(bench.failures, []);
  await bench.pass(1_000);
  assert.is(bench.fetcher.shortage, null);
  assert.ok(bench.installed.length > 0);
  const broken = new CheckpointError("EIO", "broken");
  const other = await Bench.start();
  other.records.failNextCommit(broken);
  await other.pass(100);
  assert.equal(other.failures, [broken]);
});

test("the fetcher reports its progress every five seconds", async () => {
  const bench = await Bench.start();
  bench.giver.onRead = (answer) =>
    new Promise((resolve) => {
      bench.clock.after(1_500, () => resolve(answer));
    });
  await bench.pass(15_000);
  assert.equal(bench.lines.slice(0, 3), ["from 2: 0 %", "from 2: 42 %", "from 2: 84 %"]);
});

test("a server that stops ends it, whatever it waits for", async () => {
  const bench = await Bench.start();
  bench.giver.onRead = () => new Promise(() => {});
  await bench.pass(50);
  assert.is(bench.fetcher.isRunning, true);
  await bench.clock.complete(bench.fetcher.stop(), 100, "it has stopped");
  assert.is(bench.fetcher.isRunning, false);
  await bench.pass(500);
  assert.is(bench.giver.calls.filter((call) => call === "open").length, 1);
});

test("a fetched state item does not keep its piece of the snapshot in memory", async () => {
  const bench = await Bench.start();
  const received = new Set<ArrayBufferLike>();
  bench.giver.onRead = async (answer) => {
    for (const { buffer } of answer?.stateItems ?? []) received.add(buffer);
    return answer;
  };
  await bench.pass(100);
  const items = bench.installed[0]!.stateItems.flat();
  assert.equal(
    items.map(([, { content }]) => received.has(content.buffer)),
    [false, false, false],
  );
});

test.run();
