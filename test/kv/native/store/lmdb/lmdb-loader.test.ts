/** The loader is only a hint, so no result shows its mistakes. These tests look at the bytes that it reads. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { endingOnDamage } from "../../../../../src/kv/native/process/connection-errors.ts";
import { toServerError } from "../../../../../src/kv/native/process/to-server-error.ts";
import type { DiskTurn } from "../../../../../src/kv/native/store/format/record-loader.ts";
import { sizesOf } from "../../../../../src/kv/native/store/lmdb/lmdb-environment.ts";
import { LmdbLoader } from "../../../../../src/kv/native/store/lmdb/lmdb-loader.ts";
import { LmdbRecordStore } from "../../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { failureOf } from "../../../../support/failure.ts";
import { scratchDirectory } from "../../../../support/scratch-directory.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";

const RECORDS = 3_000;
/** Some records fill their pages exactly, or need just one byte of another page. */
const SIZES: Record<number, number> = { 100: 4_072, 200: 4_073, 300: 4_090, 400: 1 << 20, 2900: 70_000 };
const GAP = Array.from({ length: 200 }, (_, at) => 2_000 + at);
const STATE_ITEMS = new Map(
  Array.from({ length: 300 }, (_, at) => [`${at}`, Buffer.alloc(at === 7 ? 9_000 : 500, `state ${at};`)]),
);

const recordAt = (revision: number) => Buffer.alloc(SIZES[revision] ?? 1_000, `record ${revision};`);
const atOnce: DiskTurn = (read) => read();

let content: Buffer;
let pageBytes: number;

test.before(async () => {
  const store = await LmdbRecordStore.open(join(scratchDirectory(), "store.mdb"));
  const records = { firstRevision: 1, lastRevision: RECORDS, recordBytes: 0, recordAt };
  await store.commit({ ...records, stateItems: STATE_ITEMS, removed: GAP, meta: Buffer.from("meta") });
  ({ pageBytes } = sizesOf(store["file"]));
  await store.close();
  content = readFileSync(store.path);
});

/** Returns a loader, and a copy of the file that has only the parts that it has read. */
function loaderOf(file = content) {
  const loaded = Buffer.alloc(file.length);
  const reads = { count: 0, pages: 0 };
  const read = async (target: Buffer, _offset: number, length: number, position: number) => {
    reads.count += 1;
    reads.pages += length / pageBytes;
    file.copy(loaded, position, position, position + length);
    file.copy(target, 0, position, position + length);
  };
  const loader = new LmdbLoader("store.mdb", { read } as never, pageBytes, () => {});
  return { loader, loaded, reads, has: (revision: number) => loaded.includes(recordAt(revision)) };
}

test("a record is loaded with all its pages, and with few others", async () => {
  for (const revision of [1, 100, 200, 300, 400, 1_234, 1_999, 2_200, RECORDS]) {
    const { loader, reads, has } = loaderOf();
    await loader.loadRecords([revision], atOnce);
    assert.ok(has(revision), `record ${revision}`);
    assert.ok(reads.pages <= 8 + recordAt(revision).length / pageBytes, `${reads.pages} pages`);
  }
});

test("neighbouring records share their reads, and missing records do no harm", async () => {
  const { loader, reads, has } = loaderOf();
  const revisions = Array.from({ length: 64 }, (_, at) => 1_064 - at);
  await loader.loadRecords([...revisions, 2_100, 9_999], atOnce);
  assert.ok(revisions.every(has));
  assert.ok(reads.count <= 14, `${reads.count} reads`);
});

test("a span ends at its last revision or at either limit, and continues after a gap", async () => {
  const spans = [
    { first: 500, last: 520, limitRecords: 1_000, through: 520 },
    { first: 500, last: RECORDS, limitRecords: 900, through: 1_399 },
    { first: 350, last: RECORDS, limitRecords: 1_000, through: 400 },
    { first: 2_050, last: RECORDS, limitRecords: 1, through: 2_200 },
    { first: 2_890, last: 9_999, limitRecords: 1_000, through: 9_999 },
  ];
  for (const { through, ...span } of spans) {
    const { loader, reads, has } = loaderOf();
    assert.is(await loader.loadSpan({ ...span, limitBytes: 1 << 20 }, atOnce), through);
    for (let revision = Math.min(through, RECORDS); revision >= span.first; revision -= 10)
      assert.ok(GAP.includes(revision) || has(revision), `record ${revision}`);
    assert.ok(reads.count <= 30, `${reads.count} reads`);
  }
});

test("a removal loads the neighbouring leaf, and ends with the value that reaches its limit", async () => {
  const plain = loaderOf();
  const removal = loaderOf();
  await plain.loader.loadRecords([1_234], atOnce);
  assert.is(await removal.loader.loadForRemoval([1_234], 1 << 20, atOnce), 1);
  const near = Array.from({ length: 60 }, (_, at) => 1_200 + at);
  assert.ok(near.filter(removal.has).length > near.filter(plain.has).length);
  assert.is(await removal.loader.loadForRemoval([1, 300, 400], 1_001, atOnce), 2);
  assert.equal([300, 400].map(removal.has), [true, false]);
});

test("a removal reads consecutive leaves once and together, and limits the number of scattered leaves", async () => {
  const { loader, reads, has } = loaderOf();
  const dense = Array.from({ length: 1_000 }, (_, at) => 500 + at);
  assert.is(await loader.loadForRemoval(dense, 4 << 20, atOnce), dense.length);
  assert.ok(dense.every((revision) => revision % 7 !== 0 || has(revision)));
  assert.ok(reads.count <= 15 && reads.pages * pageBytes < 1_300_000, JSON.stringify(reads));
  const scattered = Array.from({ length: RECORDS / 20 }, (_, at) => 1 + 20 * at);
  assert.ok((await loader.loadForRemoval(scattered, 4 << 20, atOnce)) < scattered.length);
});

test("a read error of the disk ends the server, with the file and the error", async () => {
  const read = () => Promise.reject(Object.assign(new Error("i/o error"), { code: "EIO", syscall: "read" }));
  const loader = new LmdbLoader("data/store.mdb", { read } as never, pageBytes, () => {});
  const error = await failureOf(loader.loadRecords([1], atOnce));
  const kinds: string[] = [];
  endingOnDamage(({ kind }) => kinds.push(kind))({
    kind: "callFailed",
    procedure: "get",
    peer: "a:1",
    error,
  });
  const { code, message } = toServerError(error, "data");
  assert.equal([kinds, code], [["failed"], "DISK_FAILED"]);
  assert.match(message, /^data\/store\.mdb: .*EIO/);
});

test("all state items are loaded", async () => {
  const { loader, loaded } = loaderOf();
  await loader.loadStateItems(atOnce);
  assert.ok([...STATE_ITEMS.values()].every((item) => loaded.includes(item)));
});

test("pages that change during a walk never make it fail, or stop a scan from advancing", async () => {
  const random = seededRandom(1);
  for (let round = 0; round < 30; round++) {
    const file = Buffer.from(content);
    for (let at = 0; at < 20_000; at++) file[Math.floor(random() * file.length)] = random() * 256;
    const { loader } = loaderOf(file);
    await loader.loadRecords([1, 400, 1_234, RECORDS], atOnce);
    await loader.loadForRemoval([1, 400, 1_234, RECORDS], 1 << 20, atOnce);
    await loader.loadStateItems(atOnce);
    const through = await loader.loadSpan(
      { first: 500, last: RECORDS, limitRecords: 900, limitBytes: 1 << 20 },
      atOnce,
    );
    assert.ok(through >= 500 && through <= RECORDS);
  }
});

test.run();
