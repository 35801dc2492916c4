/** A run must give the same verdict as a check of each of its items. */
import { syncBuiltinESMExports } from "node:module";
import zlib from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ItemRun, ItemRunBuilder } from "../../../src/kv/record-format/item-run.ts";

function sealed(bodyBytes: number, seed: number): Buffer {
  const item = Buffer.from(Array.from({ length: 4 + bodyBytes }, (_, at) => at * 31 + seed));
  item.writeUInt32BE(zlib.crc32(item.subarray(4)));
  return item;
}

function itemsOf(...bodySizes: number[]): Buffer[] {
  return bodySizes.map(sealed);
}

test("a run returns copies of its items, also after its buffer has grown", () => {
  const items = itemsOf(8, 0, 5, 300, 4);
  const builder = new ItemRunBuilder(16);
  for (const item of items) {
    const source = Buffer.from(item);
    builder.add(source);
    source.fill(0);
  }
  const run = builder.finish();
  const visited: Uint8Array[] = [];
  run.visitItems((bytes, start, end) => {
    visited.push(bytes.subarray(start, end));
  });
  for (const copies of [run.items(), visited]) assert.equal(copies.map(Buffer.from), items);
});

test("intact items are verified with one call of crc32", () => {
  const run = ItemRun.of(itemsOf(8, 0, 120, 4, 64));
  const { crc32 } = zlib;
  let calls = 0;
  zlib.crc32 = (...args) => {
    calls += 1;
    return crc32(...args);
  };
  syncBuiltinESMExports();
  try {
    assert.equal([run.isWhole(), calls], [true, 1]);
  } finally {
    zlib.crc32 = crc32;
    syncBuiltinESMExports();
  }
});

for (const [name, sizes] of [
  ["one item", [12]],
  ["several items", [8, 0, 72, 4, 16]],
  ["items with padding", [8, 5, 2]],
] as const) {
  test(`every flipped bit is detected in a run of ${name}`, () => {
    const items = itemsOf(...sizes);
    assert.ok(ItemRun.of(items).isWhole());
    for (const [number, item] of items.entries())
      for (let bit = 0; bit < 8 * item.length; bit++) {
        item[bit >> 3]! ^= 1 << (bit & 7);
        assert.not(ItemRun.of(items).isWhole(), `item ${number}, bit ${bit}`);
        item[bit >> 3]! ^= 1 << (bit & 7);
      }
  });
}

test("the same damage in two items does not cancel out, and neither do swapped checksums", () => {
  const twice = [sealed(16, 1), sealed(16, 1)];
  for (const item of twice) item[9]! ^= 4;
  assert.not(ItemRun.of(twice).isWhole());
  const [a, b] = itemsOf(16, 16) as [Buffer, Buffer];
  const withChecksumOf = (other: Buffer, item: Buffer) =>
    Buffer.concat([other.subarray(0, 4), item.subarray(4)]);
  assert.not(ItemRun.of([withChecksumOf(b, a), withChecksumOf(a, b)]).isWhole());
});

test("an item that is too short for a checksum is damaged", () => {
  for (const length of [0, 1, 3]) assert.not(ItemRun.of([sealed(8, 1), new Uint8Array(length)]).isWhole());
});

test("damage is detected in a run of large items", () => {
  const items = itemsOf(300_000, 300_000);
  assert.ok(ItemRun.of(items).isWhole());
  items[1]![299_999]! ^= 1;
  assert.not(ItemRun.of(items).isWhole());
});

test.run();
