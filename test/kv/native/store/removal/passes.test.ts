// test-computes
/** A pass of cleaning or purging can be interrupted, copied or backed up after any of its steps. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClientSnapshots } from "../../../../../src/kv/native/snapshots/for-clients.ts";
import { readKeyImage } from "../../../../../src/kv/native/store/index/key-image.ts";
import { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { InvariantError } from "../../../../../src/kv/platform/invariant.ts";
import { revisionOf } from "../../../../../src/kv/record-format/record-codec.ts";
import { SnapshotTally } from "../../../../../src/kv/snapshot-file/tally.ts";
import { failureOfClass } from "../../../../support/failure.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { removalViolation } from "../../../../support/removal-rules.ts";
import { SimulatedDisk } from "../../../../support/simulated/disk.ts";
import { AMPLE_MEMORY } from "../../support/defaults.ts";
import { install, open, transfer } from "../snapshot-transfer.ts";
import { bytes } from "../store-model.ts";
import {
  age,
  assertContent,
  checkpoint,
  FINAL_RECORDS,
  KEY_COUNT,
  REVISION,
  step,
  writeUpTo,
} from "./aged-store.ts";

const OPTIONS = { purgedMin: 1 };

/** Returns an empty store whose removals are checked, and the revisions that it reads and removes. */
function observedStore() {
  const records = new MemoryRecordStore();
  const seen = { read: [] as number[], removed: [] as number[] };
  records.onRemoved = (items) => {
    assert.is(removalViolation(records, items), undefined);
    seen.removed.push(...items.map(revisionOf));
  };
  const mounted = records.mount();
  mounted.view = (revision) => {
    seen.read.push(revision);
    return records.view(revision);
  };
  mounted.scan = (first, last, visit) =>
    records.scan(first, last, (revision, item) => {
      seen.read.push(revision);
      return visit(revision, item);
    });
  return { records, seen, store: MvccStore.open(mounted, OPTIONS) };
}

/** Reads a backup as a client does, and returns the number of keys that the client counts. */
async function keysInBackup(store: MvccStore) {
  const snapshots = new ClientSnapshots({
    memory: AMPLE_MEMORY,
    machine: { appliedIndex: 0, store },
    checkpointer: { reach: async () => "reached" },
    clock: { nowMs: () => 0, endOfTurn: setImmediate } as never,
    random: { identifier: () => 1 } as never,
    pieceBytes: 1 << 20,
    requestTimeoutMs: 0,
  });
  const opened = await snapshots.openNow(false);
  assert.ok("id" in opened);
  const missing = snapshots.history(opened.id)!;
  const tally = new SnapshotTally({ ...opened, cluster: 1, stateItems: 0, stateItemsSum: 0, missing });
  while (!tally.isComplete) {
    const args = { id: opened.id, fromSession: 0, fromRevision: tally.revision + 1 };
    const piece = snapshots.read((await snapshots.seek(args)) ?? args);
    assert.ok(piece !== null && piece !== "unexplained" && piece.records.count > 0);
    tally.addRun(piece.records);
  }
  tally.requireWhole();
  return tally.keys;
}

test("cleaning and purging each remove in the order of the file, and read little else", async () => {
  const { store, seen } = observedStore();
  await age(store);
  const { reclaimer } = store;
  for (const isDue of [() => reclaimer.isToBeCleaned, () => reclaimer.isToBePurged(REVISION)]) {
    Object.assign(seen, { read: [], removed: [] });
    while (isDue()) await step(store);
    assert.ok(seen.removed.length > 1_000, `${seen.removed.length} records fit into one commit`);
    assert.equal(
      seen.removed,
      seen.removed.toSorted((a, b) => a - b),
    );
    assert.ok(seen.read.length < 1.1 * seen.removed.length, `${seen.read.length} reads`);
  }
  assert.is(reclaimer.memoryBytes, 0);
});

test("a small compaction of many keys does not walk through the index", async () => {
  const { store, seen } = observedStore();
  await writeUpTo(store, REVISION);
  store.put(bytes("key"), bytes("old"));
  for (const isSmall of [false, true]) {
    if (isSmall) store["index"].walkChangedBack = () => assert.unreachable("the index was walked");
    for (let count = 0; count < 100; count++) store.put(bytes("key"), bytes("new"));
    store.compact(store.revision);
    await checkpoint(store);
    seen.removed = [];
    while (store.reclaimer.isToBeCleaned) await step(store);
  }
  assert.is(seen.removed.length, 100);
});

for (const hasImage of [false, true])
  test(`a power cut after any commit changes no content, ${hasImage ? "with" : "without"} a key image`, async () => {
    const observed = observedStore();
    const { records } = observed;
    let { store } = observed;
    await age(store);
    const { hash } = store;
    const file = await new SimulatedDisk({ random: () => 0 }).mount().create("image");
    await store.writeImage(file, async () => {});
    let cuts = 0;
    for (let count = records.recordCount; await step(store); count = records.recordCount) {
      if (records.recordCount === count) continue;
      records.crash();
      cuts += 1;
      store = MvccStore.open(records.mount(), {
        ...OPTIONS,
        image: hasImage ? await readKeyImage(file) : undefined,
      });
      assert.is(store.imageRevision, hasImage ? REVISION : 0);
      assert.equal([store.hash, store.liveBytes + store.historyBytes], [hash, records.recordBytes]);
      assertContent(store);
      assert.is(await keysInBackup(store), KEY_COUNT);
    }
    assert.ok(cuts >= 6, `${cuts} cuts`);
    assert.is(records.recordCount, FINAL_RECORDS);
    assertContent(MvccStore.open(records));
  });

test("a snapshot from any step gives a lagging server the same content, even in the middle of its own pass", async () => {
  const { store } = observedStore();
  await age(store);
  while (store.reclaimer.isToBeCleaned) {
    await step(store);
    assert.is(await keysInBackup(store), KEY_COUNT);
    const { store: receiver, records } = observedStore();
    await writeUpTo(receiver, 4_500);
    receiver.compact(4_500);
    await checkpoint(receiver);
    await step(receiver);
    assert.ok(receiver.reclaimer.memoryBytes > 0, "the receiver's pass has ended");
    const snapshot = await open(store);
    const incoming = receiver.receiveSnapshot(snapshot.missing);
    await transfer(snapshot, incoming);
    await install(receiver, incoming, snapshot);
    assert.is(await keysInBackup(receiver), KEY_COUNT);
    await checkpoint(receiver);
    while (await step(receiver));
    assert.equal([receiver.hash, records.recordCount], [store.hash, FINAL_RECORDS]);
    assertContent(MvccStore.open(records));
  }
});

test("a backup does not read a long run of records that the pass will remove", async () => {
  const { store, seen } = observedStore();
  for (let at = 1; at <= 20_000; at++) store.put(bytes(at === 9_000 ? "quiet" : "hot"), bytes(""));
  store.compact(store.revision);
  await checkpoint(store);
  await step(store);
  seen.read = [];
  assert.is(await keysInBackup(store), 2);
  assert.ok(seen.read.length < 1_200, `${seen.read.length} reads`);
});

test("a step that may no longer remove keeps its records on the list", async () => {
  const { store, records } = observedStore();
  await age(store);
  const { recordCount } = records;
  const terms = { scale: 5, mayRemove: () => false };
  for (let count = 0; count < 3; count++) assert.is((await store.reclaimer.clean(terms)).removedBytes, 0);
  assert.is(records.recordCount, recordCount);
  while (await step(store));
  assert.is(records.recordCount, FINAL_RECORDS);
});

test("a short step reads at most 200 records, also after a longer one has been given up", async () => {
  const { store, records, seen } = observedStore();
  await age(store);
  await store.reclaimer.clean({ scale: 5, mayRemove: () => false });
  for (const terms = { scale: 1, mayRemove: () => true }; store.reclaimer.isToBeCleaned;) {
    seen.read = [];
    await store.reclaimer.clean(terms);
    assert.ok(seen.read.length <= 200, `${seen.read.length} reads`);
  }
  while (await step(store));
  assert.is(records.recordCount, FINAL_RECORDS);
});

test("the store estimates how much compacted history is still on disk", async () => {
  const { store } = observedStore();
  await age(store);
  const { compactedBytes, historyBytes } = store;
  while (store.reclaimer.isToBeCleaned) await step(store);
  const ratio = compactedBytes / (historyBytes - store.historyBytes);
  assert.ok(ratio > 0.6 && ratio < 1.2, `the estimate was ${ratio} times the truth`);
  assert.is(store.compactedBytes, 0);
});

test("a purge that is interrupted survives the cleaning of deletions on its list", async () => {
  const store = MvccStore.open(new MemoryRecordStore().mount());
  const { reclaimer } = store;
  const keys = Array.from({ length: 1_500 }, (_, at) => bytes(`key ${at}`));
  const cleanAfter = async (change: (key: Uint8Array) => unknown) => {
    for (const key of keys) change(key);
    store.put(bytes("newest"), bytes("value"));
    store.compact(store.revision);
    await checkpoint(store);
    while (reclaimer.isToBeCleaned) await reclaimer.clean();
  };
  const put = (key: Uint8Array) => store.put(key, bytes("value"));
  const remove = (key: Uint8Array) => store.deleteAt(store.locate(key));
  await cleanAfter(put);
  await cleanAfter(remove);
  await reclaimer.purge(store.revision);
  assert.not.ok(reclaimer.hasDeleted, "too few deleted keys are left, so the server interrupts the pass");

  await cleanAfter(put);
  await cleanAfter(remove);
  while (reclaimer.isToBePurged(store.revision)) await reclaimer.purge(store.revision);

  assert.is(store["index"].deletedCount, 0);
});

test("a readable record on the list stops the server before it is removed", async () => {
  const { store, records } = observedStore();
  await age(store);
  await step(store);
  store.reclaimer["cleaner"]["pass"]!.plan.list.add(REVISION - 1);
  const finish = async () => {
    while (await step(store));
  };
  const { rule } = await failureOfClass(InvariantError, finish());
  assert.is(rule, "compaction removes no record that can still be read");
  assert.ok(records.record(REVISION - 1));
});

test.run();
