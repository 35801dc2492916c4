import { test } from "uvu";
import * as assert from "uvu/assert";
import { StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import fc from "../../../support/fast-check.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { rangeOf } from "../../../support/store-calls.ts";
import { bytes, range, readable, text } from "./store-model.ts";

const POSITION = { logId: 3, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 };
const CACHE_BYTES = 32 << 10;

class CountingRecordStore extends MemoryRecordStore {
  reads = 0;

  override view(revision: number): Uint8Array | undefined {
    this.reads += 1;
    return super.view(revision);
  }
}

const keyOf = (number: number): string => String(number).padStart(5, "0");
const isDamage = (error: unknown): boolean => error instanceof StoreDamagedError;

/** A store whose records are all on disk. About 180 records of the default size fit into its cache. */
async function storeOf(keys: number, valueBytes: (key: number) => number = () => 100) {
  const disk = new CountingRecordStore();
  const store = MvccStore.open(disk, { cacheBytes: CACHE_BYTES });
  const valueAt = (key: number): string => "".padEnd(valueBytes(key), `${key},`);
  for (let first = 0; first < keys; first += 2)
    store.changeTogether(
      [first, first + 1].map((key) => ({ at: store.locate(bytes(keyOf(key))), value: bytes(valueAt(key)) })),
    );
  await store.checkpoint(POSITION, []);
  /** Reads a range several times, and returns the number of disk reads of the last time. */
  const diskReads = (first: number, end: number, times = 1): number => {
    for (let time = 0; time < times; time++) {
      disk.reads = 0;
      rangeOf(store, range(keyOf(first), keyOf(end)));
    }
    return disk.reads;
  };
  return { disk, store, diskReads, valueAt };
}

test("a range comes from the cache after its third read", async () => {
  const { diskReads } = await storeOf(100);
  assert.is(diskReads(0, 100, 3), 100);
  assert.is(diskReads(0, 100), 0);
});

test("scans of ten times the cache do not evict the working set, even if each record ends a page", async () => {
  const { store, diskReads } = await storeOf(2000);
  diskReads(0, 100, 3);
  assert.is(diskReads(0, 2000, 4), 1900);
  for (let key = 0; key < 2000; key++) rangeOf(store, range(keyOf(key), "", 0, 2, 1));
  assert.is(diskReads(0, 100), 0);
});

test("listings fetch a large record only once", async () => {
  const { disk, store } = await storeOf(2, () => 100_000);
  const metadata = () => store.changes.metadataAt(1, bytes(keyOf(0)));
  const first = metadata();
  disk.reads = 0;
  const second = metadata();
  assert.is(disk.reads, 0);
  assert.equal({ ...second, value: second.value.length }, { ...first, value: 100_000 });
});

test("a new working set replaces the old one", async () => {
  const { diskReads } = await storeOf(600);
  for (let first = 0; first < 600; first += 100) assert.is(diskReads(first, first + 100, 4), 0);
  assert.is(diskReads(0, 100), 100);
});

test("the record check finds damage on disk while the cache holds the record", async () => {
  const { disk, store, diskReads, valueAt } = await storeOf(2);
  diskReads(0, 2, 3);
  disk.overwriteRecord(1, Uint8Array.from(disk.view(1)!).fill(0, 60, 64));
  assert.is(text(store.get(bytes(keyOf(0)))!.value), valueAt(0));
  assert.throws(() => store.reclaimer.check.beginningOf({ first: 1, last: 2, oldest: 0 }), isDamage);
});

test("a damaged record never enters the cache", async () => {
  const { disk, diskReads } = await storeOf(2);
  disk.overwriteRecord(1, Uint8Array.from(disk.view(1)!).fill(0, 60, 64));
  for (let time = 0; time < 5; time++) assert.throws(() => diskReads(0, 2), isDamage);
});

test("a pair from the cache keeps its bytes when the cache is overwritten", async () => {
  const { store, diskReads, valueAt } = await storeOf(400);
  diskReads(0, 1, 3);
  const pair = store.get(bytes(keyOf(0)))!;
  for (let first = 100; first < 400; first += 100) diskReads(first, first + 100, 3);
  assert.is(text(pair.value), valueAt(0));
});

test("cached and uncached reads return the same pairs and pages, for records of any size", async () => {
  const { store, valueAt } = await storeOf(400, (key) => (key * key) % 1100);
  for (const first of await fc.sample(fc.nat(390), { seed: 1, numRuns: 200 })) {
    const read = () => rangeOf(store, range(keyOf(first), "", 0, 10, 3000)).pairs.map(readable);
    const pairs = read();
    for (let time = 0; time < 3; time++) assert.equal(read(), pairs);
    for (const [index, pair] of pairs.entries()) {
      const key = first + index;
      const revision = key - (key % 2) + 2;
      assert.equal(pair, {
        key: keyOf(key),
        value: valueAt(key),
        createRevision: revision,
        modRevision: revision,
        keyVersion: 1,
      });
      assert.equal(readable(store.peek(bytes(keyOf(key)), store.revision)), pair);
    }
  }
});

test.run();
