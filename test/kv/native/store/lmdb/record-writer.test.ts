import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { STORE_PAGE_BYTES } from "../../../../../src/kv/native/policy.ts";
import { CheckpointError } from "../../../../../src/kv/native/store/format/errors.ts";
import { environmentOptions, sizesOf } from "../../../../../src/kv/native/store/lmdb/lmdb-environment.ts";
import { loadLmdb } from "../../../../../src/kv/native/store/lmdb/lmdb-library.ts";
import { LmdbRecordStore } from "../../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { makeLmdbFile } from "../../../../../src/kv/native/store/lmdb/make-lmdb-file.ts";
import { failureOfClass } from "../../../../support/failure.ts";
import { scratchDirectory } from "../../../../support/scratch-directory.ts";

const RECORD_BYTES = 1_060;
const recordAt = (revision: number) => Buffer.alloc(RECORD_BYTES, `record ${revision};`);
const newPath = () => join(scratchDirectory(), "store.mdb");

function commit(store: LmdbRecordStore, firstRevision: number, lastRevision: number) {
  const meta = Buffer.from(`up to ${lastRevision}`);
  return store.commit({ firstRevision, lastRevision, recordAt, recordBytes: 0, stateItems: new Map(), meta });
}

test("records of 1 kB fill their pages", async () => {
  const store = await LmdbRecordStore.open(newPath());
  for (let last = 500; last <= 3_000; last += 500) await commit(store, last - 499, last);
  const ratio = sizesOf(store["file"]).usedBytes / (3_000 * RECORD_BYTES);
  assert.ok(ratio < 1.15, `they take ${ratio} times their size`);
  await store.close();
});

test("a checkpoint stores its records before, over and after those that a snapshot has left", async () => {
  const store = await LmdbRecordStore.open(newPath());
  await store.stage([5, 6, 12].map((revision) => ({ revision, item: Buffer.alloc(RECORD_BYTES) })));
  await commit(store, 1, 20);
  for (let revision = 1; revision <= 20; revision++)
    assert.ok(recordAt(revision).equals(store.record(revision)!));
  await store.close();
});

test("a checkpoint fails without effect if LMDB refuses an append", async () => {
  const store = await LmdbRecordStore.open(newPath());
  await commit(store, 1, 3);
  await store.stage([{ revision: 5, item: recordAt(5) }]);
  // Hide the staged record, so that the writer takes revision 4 for the last.
  store["file"].records.getKeys = (() => [3]) as never;
  const { code, message } = await failureOfClass(CheckpointError, commit(store, 4, 8));
  assert.equal([code, String(store.meta())], ["EIO", "up to 3"]);
  assert.match(message, "LMDB did not store all records up to revision 8");
  await store.close();
});

test("a file with the pages of an earlier release keeps them until it shrinks, and its loader follows", async () => {
  const path = newPath();
  await makeLmdbFile(await loadLmdb(), path, { ...environmentOptions(path), pageSize: 4096 });
  const store = await LmdbRecordStore.open(path, async () => 2 ** 40);
  await commit(store, 1, 20);
  const span = { first: 1, last: 20, limitRecords: 5, limitBytes: 1 << 20 };
  const state = async () => [
    sizesOf(store["file"]).pageBytes,
    await store.loader.loadSpan(span, (read) => read()),
  ];
  assert.equal(await state(), [4096, 5]);
  const copy = await store.beginCopy();
  await copy.add(Array.from({ length: 20 }, (_, at) => ({ revision: at + 1, item: recordAt(at + 1) })));
  await copy.replace();
  assert.equal(await state(), [STORE_PAGE_BYTES, 5]);
  await store.close();
});

test.run();
