/** `idl/snapshot.x`: what is written is read again, and damage is found wherever it is, and told by its place. */
import { crc32 } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import { SnapshotFileError } from "../../../src/kv/snapshot-file/errors.ts";
import { HEADER_BYTES, type SnapshotAbout } from "../../../src/kv/snapshot-file/header.ts";
import { SnapshotFileReader } from "../../../src/kv/snapshot-file/reader.ts";
import { SnapshotFileWriter } from "../../../src/kv/snapshot-file/writer.ts";
import { failureOf } from "../../support/failure.ts";
import { MemoryRecordStore } from "../../support/memory-record-store.ts";
import { fileOf, type SnapshotParts, snapshotOf } from "../../support/snapshot-bytes.ts";
import { deleteKey } from "../../support/store-calls.ts";

const HASH_BYTES = 32;
const RECORDS = 12;

/** The file of a small store: keys that were made, changed, removed and made again. */
function makeFile(): Promise<SnapshotParts> {
  const store = MvccStore.open(new MemoryRecordStore());
  for (let at = 0; at < RECORDS - 3; at++) store.put(Buffer.from(`key ${at % 4}`), Buffer.alloc(at, at));
  deleteKey(store, Buffer.from("key 1"));
  store.put(Buffer.from("key 1"), Buffer.from("again"));
  deleteKey(store, Buffer.from("key 2"));
  const stateItems = ["one", "two"].map((id) => ({
    id: Buffer.from(id),
    state: Buffer.from(`state of ${id}`),
  }));
  const position = { logId: 1, appliedIndex: 40, appliedTerm: 3, logTimeMs: 99 };
  return store.checkpoint(position, stateItems).then(() => snapshotOf(store));
}

/** Reads a file that comes in pieces of `chunkBytes`. */
async function readBack(
  bytes: Uint8Array,
  chunkBytes: number,
): Promise<SnapshotFileReader & { items: Uint8Array[] }> {
  const reader = await SnapshotFileReader.open(fileOf(bytes, chunkBytes));
  const items: Uint8Array[] = [];
  for await (const { stateItems, records } of reader.pieces()) items.push(...stateItems, ...records);
  return Object.assign(reader, { items });
}

for (const chunkBytes of [1, 7, 64, 1 << 20]) {
  test(`a file that comes in pieces of ${chunkBytes} bytes is read as it was written`, async () => {
    const { about, stateItems, records, bytes } = await makeFile();
    const read = await readBack(bytes, chunkBytes);
    assert.equal(read.about, about);
    assert.equal(read.items.map(Buffer.from), [...stateItems, ...records].map(Buffer.from));
    assert.is(read.sizeBytes, bytes.length);
    assert.equal(Buffer.from(read.hash), bytes.subarray(-HASH_BYTES));
    assert.is(read.tally.keys, 3);
  });
}

/** Where the parts of the file begin: the header, each item, the end. */
function partsOf({ stateItems, records, bytes }: SnapshotParts): number[] {
  const starts = [0, HEADER_BYTES];
  for (const { length } of [...stateItems, ...records])
    starts.push(starts.at(-1)! + 4 + Math.ceil(length / 4) * 4);
  assert.is(starts.at(-1), bytes.length - HASH_BYTES);
  return starts;
}

test("a flipped bit of any byte is found, and named by the part that it is in", async () => {
  const made = await makeFile();
  const starts = partsOf(made);
  for (let at = 0; at < made.bytes.length; at++) {
    const damaged = Buffer.from(made.bytes);
    damaged[at]! ^= 1 << (at % 8);
    const error = await failureOf(readBack(damaged, 100));
    assert.instance(error, SnapshotFileError, `byte ${at}: ${error}`);
    const { offset } = error as SnapshotFileError;
    // Padding is covered by the hash of all alone. A length that became too long may lead to the end of the file.
    const isOfPart = offset === starts.filter((start) => start <= at).at(-1);
    assert.ok(isOfPart || offset === starts.at(-1), `byte ${at}: ${error}`);
  }
});

test("a file that ends early is refused, wherever it ends; so is one that goes on", async () => {
  const { bytes } = await makeFile();
  for (let length = 0; length < bytes.length; length++) {
    const error = await failureOf(readBack(bytes.subarray(0, length), 100));
    assert.instance(error, SnapshotFileError, `${length} bytes: ${error}`);
  }
  const error = await failureOf(readBack(Buffer.concat([bytes, Buffer.of(0)]), 100));
  assert.is(
    (error as Error).message,
    `/backup, byte ${bytes.length}: unexpected data after the end of the snapshot`,
  );
});

test("the writer refuses what would make a damaged file", async () => {
  const { about, stateItems, records } = await makeFile();
  const begun = (changes: Partial<SnapshotAbout> = {}): SnapshotFileWriter => {
    const writer = new SnapshotFileWriter({ ...about, ...changes });
    writer.items(stateItems);
    return writer;
  };
  assert.throws(() => begun().items(records.slice(1)), /revision 2 where revision 1 was expected/);
  const flipped = Buffer.from(records[0]!);
  flipped[9]! ^= 1;
  assert.throws(() => begun().items([flipped]), /the record of revision 1 is damaged: it fails its checksum/);
  for (const [changes, problem] of [
    [{ storeHash: 5 }, /the records do not match the hash in the header/],
    [{ stateItemsSum: 5 }, /the sessions do not match the header/],
  ] as const) {
    const writer = begun(changes);
    writer.items(records);
    assert.throws(() => writer.end(), problem);
  }
});

test("the writer names a damaged item, wherever it is among the items of a call", async () => {
  const { about, stateItems, records } = await makeFile();
  const items = [...stateItems, ...records];
  for (const [at, item] of items.entries()) {
    const name =
      at < stateItems.length ? `session ${at + 1}` : `the record of revision ${at - stateItems.length + 1}`;
    const write = (damaged: Uint8Array) => () => new SnapshotFileWriter(about).items(items.with(at, damaged));
    const flipped = Buffer.from(item);
    flipped[flipped.length - 1]! ^= 1;
    assert.throws(write(flipped), new RegExp(`^${name} is damaged: it fails its checksum$`));
    const tooLong = Buffer.concat([item, Buffer.alloc(4)]);
    tooLong.writeUInt32BE(crc32(tooLong.subarray(4)));
    assert.throws(write(tooLong), new RegExp(`^${name} is damaged: it cannot be decoded`));
  }
});

test.run();
