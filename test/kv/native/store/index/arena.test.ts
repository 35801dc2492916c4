import { test } from "uvu";
import * as assert from "uvu/assert";
import { Arena } from "../../../../../src/kv/native/store/index/arena.ts";
import { CHUNK_BYTES, CHUNK_UNITS, chunkOf, unitOf } from "../../../../../src/kv/native/store/index/ref.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { firstSeed } from "../../../../support/seeds.ts";

test("items of any size come and go without touching each other, and all their space comes back", () => {
  const random = seededRandom(firstSeed(1));
  const below = (count: number) => Math.floor(random() * count);
  const arena = new Arena();
  const items: { ref: number; content: Float64Array; mark: number }[] = [];
  const releaseOne = () => {
    const { ref, content, mark } = items.splice(below(items.length), 1)[0]!;
    assert.ok(content.every((number) => number === mark));
    arena.release(ref, content.length);
  };
  for (const largest of [1030, 4, 70, 1030, 300]) {
    while (items.length < 2_000) {
      const [units, mark] = [2 + below(largest), random()];
      const ref = arena.allocate(units);
      assert.ok(unitOf(ref) + units <= CHUNK_UNITS);
      const content = arena.numbers[chunkOf(ref)]!.subarray(unitOf(ref), unitOf(ref) + units);
      items.push({ ref, mark, content: content.fill(mark) });
      if (below(10) < 7) releaseOne();
    }
    while (items.length > 200) releaseOne();
  }
  while (items.length > 0) releaseOne();
  assert.ok(arena.bytes.length <= 10, `${arena.bytes.length} chunks for 8 of content`);
  assert.ok(arena.takenBytes < 1.1 * CHUNK_BYTES, `${arena.takenBytes}`);
});

test("scattered holes count as little room; merged, they take larger items", () => {
  const arena = new Arena();
  const refs = Array.from({ length: CHUNK_UNITS - 1 }, () => arena.allocate(8));
  for (const [at, ref] of refs.entries()) if (at % 2 === 0) arena.release(ref, 8);
  assert.is(arena.takenBytes, (8 - 1 - 3 / 8) * CHUNK_BYTES);
  for (const [at, ref] of refs.entries()) if (at % 2 === 1) arena.release(ref, 8);
  for (let item = 0; item < 10_000; item++) arena.allocate(100);
  assert.is(arena.bytes.length, 8);
});

test("chunks that become empty are returned, and their refs are used again", () => {
  const arena = new Arena();
  const fill = () => Array.from({ length: 2_000 }, () => arena.allocate(500));
  const refs = fill();
  const { length: chunks } = arena.bytes;
  const kept = refs.splice(1_000, 1)[0]!;
  arena.numbers[chunkOf(kept)]![unitOf(kept)] = 42;
  for (const ref of refs) arena.release(ref, 500);
  // The first chunk, the last one and that of the item remain.
  assert.is(arena.bytes.filter(({ length }) => length > 0).length, 3);
  assert.is(arena.takenBytes + arena.gapBytes, 3 * CHUNK_BYTES);
  for (const ref of fill()) arena.numbers[chunkOf(ref)]!.fill(1, unitOf(ref), unitOf(ref) + 500);
  assert.equal([arena.takenBytes + arena.gapBytes, arena.bytes.length], [chunks * CHUNK_BYTES, chunks]);
  assert.is(arena.numbers[chunkOf(kept)]![unitOf(kept)], 42);
});

test.run();
