/** Snapshots from store to store: a checkpoint's records, state items and position (§7; checklist 5, 9, 26). */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { StoreRecordKind, storeRecordCodec } from "../../../../src/kv/gen/store.ts";
import type { StateItemChange } from "../../../../src/kv/native/store/checkpoint-writer.ts";
import {
  CheckpointError,
  SnapshotError,
  StoreDamagedError,
} from "../../../../src/kv/native/store/format/errors.ts";
import type { RecordStore, StagedRecord } from "../../../../src/kv/native/store/format/record-store.ts";
import type { IncomingSnapshot } from "../../../../src/kv/native/store/incoming-snapshot.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { OutgoingSnapshot } from "../../../../src/kv/native/store/outgoing-snapshot.ts";
import { seal } from "../../../../src/kv/record-format/record-codec.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { deleteKey } from "../../../support/store-calls.ts";
import { install, ORIGIN, open, transfer } from "./snapshot-transfer.ts";
import { bytes, contentOf, text } from "./store-model.ts";

const NO_PAUSE = async (): Promise<void> => {};

function position(appliedIndex: number) {
  return { logId: 3, appliedIndex, appliedTerm: 2, logTimeMs: appliedIndex * 10 };
}

function stateItems(...states: readonly (readonly [string, string | null])[]): StateItemChange[] {
  return states.map(([id, state]) => ({ id: bytes(id), state: state === null ? null : bytes(state) }));
}

function stateItemsOf(store: MvccStore): string[] {
  return store.recoveredStateItems.map(({ id, state }) => `${text(id)}=${text(state)}`).sort();
}

/** So many changes of some keys, from where the store stands: the same on all servers. */
function fill(store: MvccStore, count: number): void {
  for (let at = 0; at < count; at++) {
    const next = store.revision + 1;
    if (next % 7 === 0 && deleteKey(store, bytes(`key ${(next * 5) % 40}`)) !== 0) continue;
    store.put(bytes(`key ${next % 40}`), bytes(`value ${next} ${"x".repeat(next % 90)}`));
  }
}

/** A server that went on to `revision` while another one was away. */
async function giver(revision: number = 1000): Promise<{ store: MvccStore; records: MemoryRecordStore }> {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records);
  fill(store, revision);
  await store.checkpoint(position(revision + 5), stateItems(["s", "new"], ["u", "new"]));
  return { store, records };
}

/** The one that was away: at revision 100 on the disk, at `revision` in memory. */
async function receiver(records: RecordStore, revision: number = 100): Promise<MvccStore> {
  const store = MvccStore.open(records);
  fill(store, 100);
  await store.checkpoint(position(105), stateItems(["s", "old"], ["t", "old"]));
  fill(store, revision - 100);
  return store;
}

function requireEqual(store: MvccStore, expected: MvccStore): void {
  assert.equal(
    [store.revision, store.hash, store.keyCount],
    [expected.revision, expected.hash, expected.keyCount],
  );
  const revisions = [0, 50, 100, 101, 500, 999];
  assert.equal(contentOf(store, revisions), contentOf(expected, revisions));
}

const IMPLEMENTATIONS: readonly [string, (use: (records: RecordStore) => Promise<void>) => Promise<void>][] =
  [
    ["in memory", (use) => use(new MemoryRecordStore())],
    [
      "in LMDB",
      async (use) => {
        const directory = await mkdtemp(join(tmpdir(), "sundial-snapshot-"));
        const records = await LmdbRecordStore.open(join(directory, "store.mdb"));
        try {
          await use(records);
        } finally {
          await records.close();
          await rm(directory, { recursive: true });
        }
      },
    ],
  ];

function stagedFrom(outgoing: OutgoingSnapshot, revision: number): StagedRecord[] {
  return outgoing.recordsFrom(revision, 50, 1 << 20).map((item, at) => ({ revision: revision + at, item }));
}

for (const [where, withRecords] of IMPLEMENTATIONS) {
  test(`${where}: a snapshot brings records, state items and position, in memory and on the disk`, () =>
    withRecords(async (records) => {
      const from = await giver();
      const store = await receiver(records, 130);
      const outgoing = await open(from.store);
      const incoming = store.receiveSnapshot();
      assert.is(incoming.nextRevision, 101, "what is on the disk is not sent again");
      await transfer(outgoing, incoming);
      await install(store, incoming, outgoing);
      requireEqual(store, from.store);
      assert.is(store.uncheckpointedBytes, 0);

      const again = MvccStore.open(records);
      requireEqual(again, from.store);
      assert.equal(again.recovered, { ...position(1005), logId: 3 });
      assert.equal(again.recoveredOrigin, ORIGIN);
      assert.equal(stateItemsOf(again), ["s=new", "u=new"], "those that are gone there are gone here");
    }));

  test(`${where}: writes and checkpoints go on behind a snapshot, and then the store is this server's own`, () =>
    withRecords(async (records) => {
      const from = await giver();
      const store = await receiver(records);
      const outgoing = await open(from.store);
      const incoming = store.receiveSnapshot();
      await transfer(outgoing, incoming);
      await install(store, incoming, outgoing);
      fill(store, 50);
      fill(from.store, 50);
      await store.checkpoint(position(1055), stateItems(["u", null], ["v", "1"]));
      requireEqual(store, from.store);
      const again = MvccStore.open(records);
      requireEqual(again, from.store);
      assert.equal(stateItemsOf(again), ["s=new", "v=1"]);
      assert.is(again.recoveredOrigin, null);
    }));

  test(`${where}: what was staged counts for nothing before the switch, and is not fetched again`, () =>
    withRecords(async (records) => {
      const from = await giver();
      const outgoing = await open(from.store);
      await transfer(outgoing, (await receiver(records)).receiveSnapshot(), { stopAt: 700 });

      const restarted = MvccStore.open(records);
      assert.equal([restarted.revision, restarted.recovered], [100, position(105)]);
      assert.equal(stateItemsOf(restarted), ["s=old", "t=old"]);
      const incoming = restarted.receiveSnapshot();
      while (incoming.takeLeftovers(outgoing.position.revision));
      assert.is(incoming.nextRevision, 701);
      await transfer(outgoing, incoming);
      await install(restarted, incoming, outgoing);
      requireEqual(restarted, from.store);
    }));

  test(`${where}: thousands of state items, of which the store had others`, () =>
    withRecords(async (records) => {
      const store = await receiver(records);
      await store.checkpoint(
        position(105),
        Array.from({ length: 2500 }, (_, at) => ({ id: bytes(`s${at}`), state: bytes("old") })),
      );
      const from = MvccStore.open(new MemoryRecordStore());
      fill(from, 200);
      await from.checkpoint(
        position(205),
        Array.from({ length: 2500 }, (_, at) => ({ id: bytes(`s${at + 1000}`), state: bytes("new") })),
      );
      const outgoing = await open(from);
      assert.is(outgoing.position.stateItems, 2500);
      const incoming = store.receiveSnapshot();
      await transfer(outgoing, incoming);
      await install(store, incoming, outgoing);
      const found = stateItemsOf(MvccStore.open(records));
      const expected = Array.from({ length: 2500 }, (_, at) => `s${at + 1000}=new`);
      assert.equal(found, expected.sort());
    }));
}

test("a store without a checkpoint has nothing to give", async () => {
  assert.is(await MvccStore.open(new MemoryRecordStore()).openSnapshot(), null);
});

test("all of a snapshot is of one checkpoint, whatever is written and checkpointed meanwhile (checklist 5)", async () => {
  const from = await giver(1000);
  const outgoing = await open(from.store);
  fill(from.store, 500);
  await from.store.checkpoint(position(1505), stateItems(["s", "newest"], ["u", null]));
  const records = new MemoryRecordStore();
  const store = await receiver(records);
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming);
  await install(store, incoming, outgoing);
  assert.is(store.revision, 1000);
  assert.equal(stateItemsOf(MvccStore.open(records)), ["s=new", "u=new"]);
});

test("checkpoint, snapshot and staged records take turns: none sees the half of another", async () => {
  const pending: (() => void)[] = [];
  const records = new MemoryRecordStore((callback) => pending.push(callback));
  const store = MvccStore.open(records);
  fill(store, 10);
  const first = store.checkpoint(position(10), stateItems(["s", "1"]));
  const reading = store.openSnapshot();
  fill(store, 10);
  await null;
  pending.shift()!();
  await first;
  assert.is((await reading)?.position.revision, 10, "not before the checkpoint that was under way");
  const second = store.checkpoint(position(20), stateItems(["s", "2"]));
  const { store: other } = await giver(60);
  const outgoing = await open(other);
  const incoming = store.receiveSnapshot();
  const adding = incoming.addRecords(outgoing.recordsFrom(incoming.nextRevision, 15, 1 << 20));
  await null;
  assert.is(pending.length, 1, "the checkpoint alone");
  pending.shift()!();
  await second;
  for (let i = 0; i < 5; i++) await null;
  assert.is(pending.length, 1);
  const before = records.record(15);
  pending.shift()!();
  await adding;
  assert.is(incoming.nextRevision, 26);
  assert.equal(records.record(15), before);
});

test("records that a checkpoint of this server has by now are not written over, but for checking they count", async () => {
  const from = await giver(300);
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records, 180);
  const incoming = store.receiveSnapshot();
  await store.checkpoint(position(185), []);
  const staged: number[] = [];
  const stage = records.stage.bind(records);
  records.stage = (items) => {
    staged.push(items[0]!.revision, items.at(-1)!.revision);
    return stage(items);
  };
  await incoming.addRecords(outgoing.recordsFrom(101, 100, 1 << 20));
  await transfer(outgoing, incoming, { records: 60 });
  assert.equal(staged, [181, 200, 201, 260, 261, 300]);
  await install(store, incoming, outgoing);
  requireEqual(store, from.store);
});

test("a snapshot in progress goes on with that of another server, or of a later checkpoint", async () => {
  const from = await giver(500);
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records);
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming, { stopAt: 300 });
  const other = await giver(1000);
  const later = await open(other.store);
  await transfer(later, incoming);
  await install(store, incoming, later);
  requireEqual(store, other.store);
});

test("reads see one revision after the other while a snapshot is taken in, never a mixture", async () => {
  const from = await giver(5000);
  const outgoing = await open(from.store);
  const store = await receiver(new MemoryRecordStore(), 130);
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming);
  const { appliedIndex, appliedTerm, logTimeMs } = outgoing.position;
  await store.install(incoming, { logId: 3, appliedIndex, appliedTerm, logTimeMs }, ORIGIN, NO_PAUSE);
  const seen: number[] = [];
  do {
    seen.push(store.revision);
    assert.equal(contentOf(store), contentOf(from.store, [store.revision]));
  } while (store.catchUp(1 << 20));
  assert.equal(seen, [130, 1130, 2130, 3130, 4130]);
  requireEqual(store, from.store);
});

test("a snapshot that cannot be switched to for lack of room changes nothing, and can be later", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records, 130);
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming);
  records.failNextCommit(new CheckpointError("ENOSPC", "full"));
  await failureOfClass(CheckpointError, install(store, incoming, outgoing));
  assert.equal([store.revision, MvccStore.open(records).revision], [130, 100]);
  fill(store, 5);
  await store.checkpoint(position(140), []);
  await install(store, incoming, outgoing);
  requireEqual(store, from.store);
});

test("records that cannot be staged for lack of room are to come again", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records);
  const incoming = store.receiveSnapshot();
  records.failNextCommit(new CheckpointError("ENOSPC", "full"));
  await failureOfClass(CheckpointError, incoming.addRecords(outgoing.recordsFrom(101, 100, 1 << 20)));
  assert.is(incoming.nextRevision, 101);
  await transfer(outgoing, incoming);
  await install(store, incoming, outgoing);
  requireEqual(store, from.store);
});

/** What `incoming` says to the records 101 to 110 with a change. */
async function refusal(change: (items: Uint8Array[]) => void): Promise<string> {
  const outgoing = await open((await giver()).store);
  const incoming: IncomingSnapshot = (await receiver(new MemoryRecordStore())).receiveSnapshot();
  const items = outgoing.recordsFrom(101, 10, 1 << 20);
  change(items);
  const error = await failureOfClass(SnapshotError, incoming.addRecords(items));
  assert.is(incoming.nextRevision, 101, "none of them counts");
  return error.message;
}

test("a record that is damaged on the way, missing or in another's place is refused", async () => {
  assert.match(
    await refusal((items) => {
      items[3]![20] = items[3]![20]! ^ 1;
    }),
    /the record of revision 104 is damaged: it fails its checksum/,
  );
  assert.match(
    await refusal((items) => items.splice(4, 1)),
    /expected the record of revision 105, but received revision 106/,
  );
  assert.match(
    await refusal((items) => {
      items[9] = new Uint8Array(2);
    }),
    /revision 110 is damaged/,
  );
});

test("another history than that of the giver is refused before anything counts", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records);
  const incoming = store.receiveSnapshot();
  const forged = {
    kind: StoreRecordKind.STORE_PUT,
    recordRevision: 101,
    createRevision: 101,
    keyVersion: 1,
    key: bytes("forged"),
    value: bytes("x"),
  };
  await incoming.addRecords([seal(storeRecordCodec, forged)]);
  const error = await failureOfClass(SnapshotError, transfer(outgoing, incoming));
  assert.match(error.message, /do not match .*hash/);
  assert.is(MvccStore.open(records).revision, 100);
});

test("leftovers of an earlier try that turn out to be wrong are fetched anew", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records);
  const other = MvccStore.open(new MemoryRecordStore());
  for (let at = 0; at < 200; at++) other.put(bytes("other"), bytes(`${at}`));
  await other.checkpoint(position(200), []);
  await records.stage(stagedFrom(await open(other), 101));
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming);
  await install(store, incoming, outgoing);
  requireEqual(store, from.store);
});

test("leftovers are used up to the first that is damaged", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const records = new MemoryRecordStore();
  const store = await receiver(records);
  await records.stage(stagedFrom(outgoing, 101));
  const bad = records.record(120)!;
  bad[9] = bad[9]! ^ 1;
  records.overwriteRecord(120, bad);
  const incoming = store.receiveSnapshot();
  while (incoming.takeLeftovers(1000));
  assert.is(incoming.nextRevision, 120);
});

test("state items that are missing, come twice or are damaged are refused (checklist 26)", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const incoming = (await receiver(new MemoryRecordStore())).receiveSnapshot();
  await transfer(outgoing, incoming);
  const items = outgoing.stateItemsFrom(0, 10, 1 << 20);
  assert.throws(() => incoming.addStateItems(items), /a session appears twice/);
  incoming.dropStateItems();
  incoming.addStateItems(items.slice(1));
  assert.throws(() => incoming.verifyStateItems(outgoing.position), /sessions do not match/);
  const damaged = Uint8Array.from(items[0]!);
  damaged[10] = damaged[10]! ^ 1;
  assert.throws(() => incoming.addStateItems([damaged]), /a session is damaged/);
  assert.equal(
    incoming.addStateItems(items.slice(0, 1)).map(([id, state]) => [id, text(state)]),
    [["s", "new"]],
  );
  incoming.verifyStateItems(outgoing.position);
});

test("what is damaged at the giver does not leave it, and is its own to tell", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const bad = from.records.record(500)!;
  bad[30] = bad[30]! ^ 1;
  from.records.overwriteRecord(500, bad);
  assert.throws(
    () => outgoing.recordsFrom(450, 100, 1 << 20),
    (error: unknown) => error instanceof StoreDamagedError && error.revision === 500,
  );
  from.records.overwriteRecord(500, undefined);
  assert.is(outgoing.recordsFrom(450, 100, 1 << 20).length, 50);
  assert.throws(() => outgoing.recordsFrom(500, 100, 1 << 20), /the record is missing/);
});

test("a piece holds as many records as fit, at least one, and none behind the snapshot", async () => {
  const outgoing = await open((await giver()).store);
  assert.is(outgoing.recordsFrom(1, 1000, 1).length, 1);
  assert.is(outgoing.recordsFrom(1, 7, 1 << 20).length, 7);
  const some = outgoing.recordsFrom(1, 1000, 2000);
  const size = some.reduce((bytesSoFar, item) => bytesSoFar + item.length, 0);
  assert.ok(size <= 2000 && size > 1700);
  assert.is(outgoing.recordsFrom(990, 1000, 1 << 20).length, 11);
  assert.equal(outgoing.recordsFrom(1001, 10, 1), []);
  const counts = [
    outgoing.stateItemsFrom(0, 9, 1),
    outgoing.stateItemsFrom(0, 9, 1000),
    outgoing.stateItemsFrom(1, 9, 1000),
  ];
  assert.equal(
    counts.map(({ length }) => length),
    [1, 2, 1],
  );
});

test("a store that is not what the disk says stops when the snapshot is taken in", async () => {
  const from = await giver();
  const outgoing = await open(from.store);
  const store = await receiver(new MemoryRecordStore());
  store.put(bytes("not"), bytes("of this history"));
  const incoming = store.receiveSnapshot();
  await transfer(outgoing, incoming);
  const error = await failureOfClass(StoreDamagedError, install(store, incoming, outgoing));
  assert.match(error.message, /the store in memory differed/);
});

test.run();
