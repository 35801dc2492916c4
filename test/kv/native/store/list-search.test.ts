import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvListWhat } from "../../../../src/kv/gen/kv.ts";
import type { ListSearch } from "../../../../src/kv/native/store/list-search.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { ListQuery } from "../../../../src/kv/protocol/model/list-query.ts";
import fc from "../../../support/fast-check.ts";
import { latin1, listEntries } from "../../../support/list-model.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { deleteKey, pairsFound } from "../../../support/store-calls.ts";
import { bytes, StoreModel } from "./store-model.ts";

const SLASH = 0x2f;
const EVERYTHING: ListQuery = {
  ...{ start: bytes(""), end: bytes(""), from: bytes(""), isBackwards: false, separator: undefined },
  ...{ limit: Number.POSITIVE_INFINITY, isCount: false, revision: 0 },
};

function newStore(): MvccStore {
  return MvccStore.open(new MemoryRecordStore());
}

function found(search: ListSearch): string[] {
  return search.keys(Number.POSITIVE_INFINITY).items.map(latin1);
}

test("a level costs the same however many keys are in it, forwards and backwards", () => {
  const store = newStore();
  for (const level of ["a", "b", "c"])
    for (let key = 0; key < 3_000; key++) store.put(bytes(`${level}/${key}`), bytes("x"));
  for (const isBackwards of [false, true]) {
    const search = store.search({
      ...EVERYTHING,
      ...{ separator: SLASH, isBackwards, revision: store.revision },
    });
    const looked = search.advance(Number.POSITIVE_INFINITY);
    assert.ok(looked <= 100, `it looked at ${looked} keys`);
    assert.equal(found(search), isBackwards ? ["c/", "b/", "a/"] : ["a/", "b/", "c/"]);
  }
});

test("backwards, a search looks only at what it finds", () => {
  const store = newStore();
  for (let key = 1_000; key < 4_000; key++) store.put(bytes(`k${key}`), bytes("x"));
  const query = { ...EVERYTHING, isBackwards: true, revision: store.revision, limit: 2 };
  const search = store.search({ ...query, end: bytes("k3000") });
  assert.is(search.advance(Number.POSITIVE_INFINITY), 3);
  assert.equal(found(search), ["k2999", "k2998"]);
  assert.is(latin1(search.next!), "k2997");
});

test("keys are found without their records, pairs with them", async () => {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records);
  store.put(bytes("a"), bytes("1"));
  await store.checkpoint({ logId: 1, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 }, []);
  let reads = 0;
  for (const method of ["record", "view"] as const) {
    const read = records[method].bind(records);
    records[method] = (revision) => {
      reads += 1;
      return read(revision);
    };
  }
  const search = store.search({ ...EVERYTHING, revision: 1 });
  search.advance(Number.POSITIVE_INFINITY);
  assert.equal(found(search), ["a"]);
  assert.is(reads, 0);
  assert.is(latin1(pairsFound(search, 1).pairs[0]!.value), "1");
  assert.is(reads, 1);
});

const KEYS = [
  "/",
  "/a",
  "a",
  "a/",
  "a/b",
  "a/b/c",
  "a//b",
  "ab",
  "b",
  "b\0",
  "b/\xff/x",
  "\x80/",
  "\xff/\xff",
  "\xff\xff",
];
const write = fc.record({ key: fc.constantFrom(...KEYS), isPut: fc.boolean() });
const anyKey = fc.constantFrom("", "", ...KEYS, "a0", "a/z");
const question = fc.record({
  start: anyKey,
  end: anyKey,
  isBackwards: fc.boolean(),
  separator: fc.constantFrom(undefined, SLASH, 0x61, 0x00, 0xff),
  limit: fc.integer({ min: 1, max: 5 }),
  at: fc.nat(40),
  step: fc.integer({ min: 1, max: 8 }),
});

test("whatever the store went through, lists are as of one revision, page by page, as a simple model has them", async () => {
  const property = fc.property(
    fc.array(write, { minLength: 1, maxLength: 40 }),
    fc.array(write, { maxLength: 20 }),
    question,
    (before, later, { start, end, isBackwards, separator, limit, at, step }) => {
      const store = newStore();
      const model = new StoreModel();
      const carryOut = ({ key, isPut }: { key: string; isPut: boolean }): void => {
        if (isPut) model.put(key, `${store.put(bytes(key), bytes("x")).revision}`);
        else assert.is(deleteKey(store, bytes(key)) > 0, model.delete(key));
      };
      for (const one of before) carryOut(one);
      const revision = Math.min(at, store.revision) || store.revision;
      const query = { ...EVERYTHING, start: bytes(start), end: bytes(end), isBackwards, separator, revision };
      const what = separator === undefined ? KvListWhat.KV_LIST_KEYS : KvListWhat.KV_LIST_LEVELS;
      const expected =
        revision === 0
          ? []
          : listEntries(
              model.at(revision).map(({ key }) => ({ key: bytes(key) })),
              {
                ...{ span: query, what, backwards: isBackwards },
                ...{ separator: separator ?? 0, from: bytes("") },
              },
            );
      if (revision === store.revision && separator === undefined)
        assert.is(store.count(query), expected.length);

      const pages: string[][] = [];
      const writes = [...later];
      for (let from: Uint8Array | undefined = bytes(""); from !== undefined;) {
        const search: ListSearch = store.search({ ...query, limit, from });
        while (!search.isDone) {
          search.advance(step);
          const next = writes.shift();
          if (next !== undefined) carryOut(next);
        }
        pages.push(found(search));
        from = search.next;
      }
      const names = expected.map(({ name }) => name);
      assert.equal(pages.flat(), names);
      assert.is(pages.length, Math.max(1, Math.ceil(names.length / limit)));
      const counting = store.search({ ...query, isCount: true });
      while (!counting.isDone) counting.advance(step);
      assert.equal([counting.count, found(counting)], [names.length, []]);
    },
  );
  await fc.assert(property, { numRuns: 1_000 });
});

test("among thousands of keys, backwards is the reverse of forwards, and counts are right", () => {
  const store = newStore();
  const alive = new Set<string>();
  // Every key in an order that jumps about, and every third one deleted.
  for (let at = 0; at < 5_000; at++) {
    const key = `k${(at * 1_237) % 5_000}`;
    store.put(bytes(key), bytes("x"));
    if (at % 3 === 0) deleteKey(store, bytes(key));
    else alive.add(key);
  }
  const sorted = [...alive].sort();
  const revision = store.revision;
  const namesOf = (isBackwards: boolean): string[] => {
    const search = store.search({ ...EVERYTHING, isBackwards, revision });
    search.advance(Number.POSITIVE_INFINITY);
    return found(search);
  };
  assert.equal(namesOf(false), sorted);
  assert.equal(namesOf(true), sorted.toReversed());
  for (let at = 0; at < 5_000; at += 97) {
    const [start, end] = [`k${at}`, `k${(at * 31) % 5_000}`];
    const expected = sorted.filter((key) => key >= start && key < end).length;
    assert.is(store.count({ ...EVERYTHING, start: bytes(start), end: bytes(end) }), expected);
  }
});

test("a search that is given up says where to go on, also right behind a level", () => {
  const store = newStore();
  for (const key of ["a/1", "a/2", "b/1", "c"]) store.put(bytes(key), bytes("x"));
  for (const [isBackwards, expected] of [
    [false, ["a/", "b/", "c"]],
    [true, ["c", "b/", "a/"]],
  ] as const) {
    const names: string[] = [];
    for (let from: Uint8Array | undefined = bytes(""); from !== undefined;) {
      const search: ListSearch = store.search({
        ...EVERYTHING,
        ...{ separator: SLASH, isBackwards, from, revision: 4 },
      });
      search.advance(1);
      names.push(...found(search));
      from = search.next;
    }
    assert.equal(names, expected);
  }
});

test.run();
