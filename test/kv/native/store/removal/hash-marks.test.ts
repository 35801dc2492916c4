// test-computes
/** Hash marks spare a pass its scan, also after a restart or a snapshot, and never give the store a wrong hash. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readKeyImage } from "../../../../../src/kv/native/store/index/key-image.ts";
import { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { HashMarks } from "../../../../../src/kv/native/store/removal/hash-marks.ts";
import { StoreHash } from "../../../../../src/kv/record-format/store-hash.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { SimulatedDisk } from "../../../../support/simulated/disk.ts";
import { install, open, transfer } from "../snapshot-transfer.ts";
import { bytes } from "../store-model.ts";
import { checkpoint } from "./aged-store.ts";

const VALUE = new Uint8Array(4_000);
const KEPT_KEYS = 3_000;

/** Writes many values that stay, and among them a few that are overwritten. */
async function fill(store: MvccStore, name = "kept") {
  for (let at = 1; at <= KEPT_KEYS; at++) {
    store.put(bytes(`${name} ${at}`), VALUE);
    if (at % 100 !== 0) continue;
    store.put(bytes("changing"), VALUE);
    await checkpoint(store);
  }
}

async function imageOf(store: MvccStore) {
  const file = await new SimulatedDisk({ random: () => 0 }).mount().create("image");
  await store.writeImage(file, async () => {});
  return file;
}

/** Removes the history up to `revision`, checks that the store still opens, and returns the records that were scanned. */
async function scannedToCompact(
  store: MvccStore,
  records: MemoryRecordStore,
  revision = store.revision - 50,
) {
  store.compact(revision);
  await checkpoint(store);
  let scanned = 0;
  const { cold } = store;
  const scan = cold.scan.bind(cold);
  cold.scan = (first, last, visit) => scan(first, last, (...record) => ++scanned > 0 && visit(...record));
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  assert.is(MvccStore.open(records).hash, store.hash);
  return scanned;
}

async function filled() {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records.mount());
  await fill(store);
  return { records, store };
}

for (const hasImage of [false, true])
  test(`after a kill, a pass scans little, ${hasImage ? "with" : "without"} a key image`, async () => {
    const { records, store } = await filled();
    const image = hasImage ? await readKeyImage(await imageOf(store)) : undefined;
    records.crash();
    const restarted = MvccStore.open(records.mount(), { image });
    assert.is(restarted.imageRevision, hasImage ? store.revision : 0);
    assert.ok((await scannedToCompact(restarted, records)) <= 100);
  });

test("a server that has received a snapshot scans little", async () => {
  const { store } = await filled();
  const records = new MemoryRecordStore();
  const receiver = MvccStore.open(records.mount());
  const snapshot = await open(store);
  const incoming = receiver.receiveSnapshot(snapshot.missing);
  await transfer(snapshot, incoming);
  await install(receiver, incoming, snapshot);
  assert.ok((await scannedToCompact(receiver, records)) <= 1_000);
});

test("damaged marks cost a scan, and the image is still used", async () => {
  const { records, store } = await filled();
  const file = await imageOf(store);
  const size = await file.size();
  const endBytes = Buffer.from(await file.read(size - 4, 4)).readUInt32BE();
  const lastHashAt = size - 4 - endBytes - 1;
  await file.write(lastHashAt, Uint8Array.of(~(await file.read(lastHashAt, 1))[0]!));
  const restarted = MvccStore.open(records.mount(), { image: await readKeyImage(file) });
  assert.is(restarted.imageRevision, store.revision);
  assert.ok((await scannedToCompact(restarted, records)) > KEPT_KEYS - 50);
});

test("the marks in the image of another history are not used", async () => {
  const { records, store } = await filled();
  const other = MvccStore.open(new MemoryRecordStore());
  await fill(other, "other");
  const restarted = MvccStore.open(records.mount(), { image: await readKeyImage(await imageOf(other)) });
  assert.equal([restarted.imageRevision, restarted.hash], [0, store.hash]);
  assert.ok((await scannedToCompact(restarted, records)) <= 100);
});

test("marks stay right through kills, images and compactions in any order", async () => {
  const random = seededRandom(1);
  const records = new MemoryRecordStore();
  let store = MvccStore.open(records.mount());
  let file = await imageOf(store);
  const hashes = new Map<number, number>();
  for (let round = 0; round < 300; round++) {
    for (let count = 0; count < 40 * random(); count++) {
      store.put(bytes(`key ${Math.floor(200 * random())}`), new Uint8Array(Math.floor(20_000 * random())));
      hashes.set(store.revision, store.hash);
    }
    if (random() < 0.1) store.compact(Math.ceil(store.revision * (1 - random() / 4)));
    if (random() < 0.1) file = await imageOf(store);
    if (random() < 0.7) await checkpoint(store);
    if (store.reclaimer.isToBeCleaned) await store.reclaimer.clean({ scale: 1, mayRemove: () => true });
    if (random() < 0.2) {
      records.crash();
      store = MvccStore.open(records.mount(), { image: await readKeyImage(file) });
    }
    for (const { revision, hash } of store.reclaimer.marks.all) assert.is(hash.value, hashes.get(revision));
  }
  assert.ok(store.reclaimer.cleanedRevision > 0);
});

test("many marks are thinned out evenly, also after a leap of the revisions", () => {
  const marks = new HashMarks();
  const leap = 2 ** 50;
  for (const first of [0, leap])
    for (let at = 1; at <= 10_000; at++) marks.note({ revision: first + 10 * at, hash: new StoreHash() });
  assert.is(marks.all.length, 512);
  for (const first of [0, leap])
    for (let revision = first + 10; revision <= first + 100_000; revision += 100)
      assert.ok(revision - marks.latestUpTo(revision)!.revision < 1_000);
});

test.run();
