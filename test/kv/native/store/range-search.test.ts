import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ListSearch } from "../../../../src/kv/native/store/list-search.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import fc from "../../../support/fast-check.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { deleteKey, pairsFound } from "../../../support/store-calls.ts";
import { bytes, range, readable, StoreModel } from "./store-model.ts";

function newStore(): MvccStore {
  return MvccStore.open(new MemoryRecordStore());
}

function revisionsOf(search: ListSearch): number[] {
  return pairsFound(search).pairs.map(({ modRevision }) => modRevision);
}

test("a queue whose jobs are done costs nothing: what was deleted is not looked at", async () => {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records);
  for (let job = 0; job < 2_000; job++) {
    store.put(bytes(`job/${job}`), bytes("x"));
    deleteKey(store, bytes(`job/${job}`));
  }
  store.put(bytes("job/next"), bytes("x"));
  await store.checkpoint({ logId: 1, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 }, []);
  for (const one of [store, MvccStore.open(records)]) {
    const search = one.search(range("job/", "job0", one.revision, 1));
    assert.is(search.advance(Number.POSITIVE_INFINITY), 1);
    assert.equal(revisionsOf(search), [4_001]);
    const empty = one.search(range("job/", "job/next", one.revision, 1));
    assert.is(empty.advance(Number.POSITIVE_INFINITY), 0);
  }
});

test("a search in the past stops after as many keys as it may look at, and goes on there", () => {
  const store = newStore();
  store.put(bytes("k50"), bytes("x"));
  for (let key = 10; key < 100; key++) store.put(bytes(`k${key}`), bytes("y"));
  const search = store.search(range("", "", 1));
  const steps: number[] = [];
  while (!search.isDone) steps.push(search.advance(25));
  assert.equal(steps, [25, 25, 25, 15]);
  assert.equal(revisionsOf(search), [1]);
  assert.is(search.next, undefined);
});

const KEYS = ["a", "b", "b\0", "c", "d", "\xff"];
const write = fc.record({ key: fc.constantFrom(...KEYS), isPut: fc.boolean() });

test("a range that is read in steps is as of one revision, whatever is written between them", async () => {
  const property = fc.property(
    fc.array(write, { minLength: 1, maxLength: 30 }),
    fc.array(write, { maxLength: 30 }),
    fc.record({ at: fc.nat(30), limit: fc.nat(6), step: fc.integer({ min: 1, max: 3 }) }),
    fc.tuple(fc.constantFrom("", ...KEYS), fc.constantFrom("", ...KEYS)),
    (before, later, { at, limit, step }, [start, end]) => {
      const store = newStore();
      const model = new StoreModel();
      const carryOut = ({ key, isPut }: { key: string; isPut: boolean }): void => {
        if (isPut) model.put(key, `${store.put(bytes(key), bytes(`${model.revision + 1}`)).revision}`);
        else assert.is(deleteKey(store, bytes(key)) > 0, model.delete(key));
      };
      for (const one of before) carryOut(one);
      const revision = Math.min(at, store.revision);
      const search = store.search(range(start, end, revision, limit));
      const asOf = search.revision;
      const expected = asOf === 0 ? [] : model.at(asOf);
      for (const one of later) {
        if (!search.isDone) search.advance(step);
        carryOut(one);
      }
      while (!search.isDone) search.advance(step);
      const inRange = expected.filter(({ key }) => key >= start && (end === "" || key < end));
      const { pairs, more } = pairsFound(search);
      assert.equal(pairs.map(readable), inRange.slice(0, limit));
      assert.is(more, inRange.length > limit);
    },
  );
  await fc.assert(property, { numRuns: 400 });
});

test.run();
