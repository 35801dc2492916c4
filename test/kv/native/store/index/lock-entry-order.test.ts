import { test } from "uvu";
import * as assert from "uvu/assert";
import { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { firstSeed } from "../../../../support/seeds.ts";

const VALUE = new Uint8Array(0);
const ALL = { start: Buffer.from("k"), end: Buffer.from("l") };
const KEY_BYTES = 5;

test("the lock entries stay in order while their number grows over several blocks, and falls to none", () => {
  const random = seededRandom(firstSeed(1));
  const anyKey = (): string => `k${1_000 + Math.floor(random() * 4_000)}`;
  const store = MvccStore.open(new MemoryRecordStore());
  const entries = new Set<string>();
  const listed = (isBackwards: boolean): string[] =>
    store.lockEntries
      .withLength(KEY_BYTES, ALL, Number.POSITIVE_INFINITY, isBackwards)
      .map((key) => Buffer.from(key).toString());
  const requireSame = (): void => {
    const sorted = [...entries].sort();
    const [start, end] = [anyKey(), anyKey()];
    const between = sorted.filter((key) => key >= start && key < end);
    assert.is(store.lockEntries.size, sorted.length);
    assert.is(store.lockEntries.count(Buffer.from(start), Buffer.from(end)), between.length);
    assert.is(listed(false).join(), sorted.join());
    assert.is(listed(true).join(), sorted.toReversed().join());
  };
  const remove = (key: string): void => {
    store.deleteAt(store.locate(Buffer.from(key)));
    entries.delete(key);
  };

  for (let step = 1; step <= 6_000; step++) {
    const key = anyKey();
    const at = store.locate(Buffer.from(key));
    const chance = random();
    if (at.modRevision === 0 && chance < 0.7) {
      store.putLockEntry(at, VALUE);
      entries.add(key);
    } else if (at.modRevision !== 0 && chance < 0.3) remove(key);
    else store.putAt(at, VALUE);
    if (step < 30 || step % 500 === 0) requireSame();
  }
  assert.ok(entries.size > 1_500);

  const records = new Set([...entries].map((key) => store.recordAt(store.locate(Buffer.from(key)))));
  store.findLockEntries(records.size, Math.min(...records), (record) => records.has(record));
  requireSame();

  for (const key of entries) {
    remove(key);
    if (entries.size < 10 || entries.size % 300 === 0) requireSame();
  }
});

test.run();
