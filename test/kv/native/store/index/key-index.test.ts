// test-alone
// test-computes
/** The index of keys against a sorted list of all that ever happened to them, and what it takes in memory. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeyIndex } from "../../../../../src/kv/native/store/index/key-index.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { firstSeed } from "../../../../support/seeds.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

/** V8 frees arrays beside other work, some time after it has found that nobody has them. */
function arrayBytes(): number {
  let bytes = Number.POSITIVE_INFINITY;
  for (;;) {
    collectGarbage();
    const now = process.memoryUsage().arrayBuffers;
    if (now === bytes) return bytes;
    bytes = now;
  }
}

/** As keys come from a client, in no order. */
function keyOf(at: number): Buffer {
  const scattered = (Math.imul(at, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0");
  return Buffer.from(`jobs/${scattered}-${at}`);
}

/** Changes a key as the store does. */
function change(index: KeyIndex, key: Uint8Array, revision: number, keyVersion: number): void {
  const state = {
    recordRevision: revision,
    behind: 0,
    createRevision: revision,
    keyVersion,
    recordBytes: 100,
  };
  index.change(key, index.find(key), state);
}

/** Each change of a key: the revision, negative for a deletion. */
type Model = Map<string, number[]>;

function valueIn(changes: readonly number[], revision: number): number {
  return Math.max(0, changes.filter((one) => Math.abs(one) <= revision).at(-1) ?? 0);
}

function requireSame(index: KeyIndex, model: Model, revision: number, start: Uint8Array): void {
  const found: [string, number][] = [];
  index.walk(start, undefined, revision, (ref) => {
    const change = index.valueAt(ref, revision);
    if (change !== 0) found.push([Buffer.from(index.entries.key(ref)).toString("latin1"), change]);
    return true;
  });
  const expected = [...model]
    .filter(([key]) => Buffer.compare(Buffer.from(key, "latin1"), start) >= 0)
    .map(([key, changes]): [string, number] => [key, valueIn(changes, revision)])
    .filter(([, change]) => change !== 0)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  assert.equal(found, expected);
  // A backward walk skips the same deleted keys.
  for (const end of [undefined, start, keyOf(revision)]) {
    const forwards: number[] = [];
    const backwards: number[] = [];
    index.walk(start, end, revision, (ref) => forwards.push(ref) > 0);
    index.walkBack(start, end, revision, (ref) => backwards.push(ref) > 0);
    assert.equal(backwards.reverse(), forwards);
  }
}

test("keys come, change and go in any order: the index has at each revision what there was", () => {
  const seed = firstSeed(1);
  const random = seededRandom(seed);
  const below = (count: number): number => Math.floor(random() * count);
  const index = new KeyIndex({ low: seed, high: below(2 ** 32) });
  const model: Model = new Map();
  const keys = 5_000;
  let revision = 0;
  for (let phase = 0; phase < 6; phase++) {
    // Phases in which nearly all keys are deleted, so that blocks become empty, and in which they come in their order.
    for (let step = 0; step < keys; step++) {
      const key = phase === 2 ? Buffer.from(`x${String(step).padStart(6, "0")}`) : keyOf(below(keys));
      const changes = model.get(key.toString("latin1")) ?? [];
      const isDeletion = (changes.at(-1) ?? 0) > 0 && below(10) < (phase % 2 === 1 ? 9 : 2);
      revision += 1;
      change(index, key, revision, isDeletion ? 0 : 1);
      changes.push(isDeletion ? -revision : revision);
      model.set(key.toString("latin1"), changes);
    }
    requireSame(index, model, revision, Buffer.alloc(0));
    requireSame(index, model, 1 + below(revision), keyOf(below(keys)));
  }
  assert.is(index.liveCount, [...model.values()].filter((changes) => changes.at(-1)! > 0).length);
});

test("of a key that changed often each revision is found, and those are told that others have replaced", () => {
  const index = new KeyIndex();
  const key = Buffer.from("hot");
  const last = 9_000;
  for (let revision = 1; revision <= last; revision++) change(index, key, revision * 2, revision);
  const ref = index.find(key);
  for (const revision of [1, 2, 3, 2_047, 2_048, 4_097, 17_998, 17_999, 18_000, 20_000])
    assert.is(index.valueAt(ref, revision), revision === 1 ? 0 : Math.min(2 * last, revision & ~1));
  assert.equal(index.replacedIn(ref, 5_000, 5_006), [5_004, 5_002, 5_000]);
  assert.equal(index.replacedIn(ref, 0, 6), [4, 2]);
  index.forgetBefore(ref, 17_000);
  assert.is(index.valueAt(ref, 17_001), 17_000);
  assert.is(index.valueAt(ref, 17_999), 17_998);
});

test("the memory of keys that keep changing depends on their retained history, and not on their age", () => {
  const index = new KeyIndex();
  const keys = Array.from({ length: 2_000 }, (_, at) => keyOf(at));
  let revision = 0;
  const bytesAfter = (rounds: number): number => {
    for (let round = 0; round < rounds; round++) {
      for (const key of keys) change(index, key, ++revision, 2);
      index.forgetReplacedUpTo(revision - 10 * keys.length);
    }
    return index.bytes;
  };
  const young = bytesAfter(15);
  const old = bytesAfter(150);
  assert.ok(old < 1.2 * young, `${old} bytes after ${young}`);
  const oldest = revision - 10 * keys.length;
  assert.is(index.valueAt(index.find(keys.at(-1)!), oldest), oldest);
});

test("the index takes as much memory as it says, and what was forgotten is used again", () => {
  const before = arrayBytes();
  const index = new KeyIndex();
  const keys = 30_000;
  let revision = 0;
  const changeAll = (keyVersion: number): void => {
    for (let at = 0; at < keys; at++) change(index, keyOf(at), ++revision, keyVersion);
  };
  for (let version = 1; version <= 9; version++) changeAll(version);
  const taken = arrayBytes() - before;
  assert.ok(Math.abs(taken / index.bytes - 1) < 0.15, `${taken} bytes where it says ${index.bytes}`);
  const { bytes } = index;
  for (let round = 0; round < 5; round++) {
    for (let at = 0; at < keys; at++) index.forgetBefore(index.find(keyOf(at)), revision);
    for (let version = 0; version < 8; version++) changeAll(9);
  }
  assert.ok(index.bytes < 1.5 * bytes, `${index.bytes} bytes after ${bytes}`);
});

test.run();
