import { test } from "uvu";
import * as assert from "uvu/assert";
import { Searches } from "../../../../src/kv/native/handlers/searches.ts";
import type { ListSearch } from "../../../../src/kv/native/store/list-search.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import type { Clock } from "../../../../src/kv/platform/ports.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { bytes, everything } from "../store/store-model.ts";

/** Turns of the event loop by hand. */
class Turns implements Clock {
  nowMilliseconds = 0;
  private due: (() => void)[] = [];

  nowMs(): number {
    return this.nowMilliseconds;
  }

  timeOfDayMs(): number {
    return this.nowMilliseconds;
  }

  after(): () => void {
    throw new Error("searches wait for turns, not for time");
  }

  endOfTurn(callback: () => void): void {
    this.due.push(callback);
  }

  /** Returns false when nothing was to be done. */
  next(): boolean {
    const { due } = this;
    this.due = [];
    for (const callback of due) callback();
    return due.length > 0;
  }
}

const KEYS = 15_000;
const TURN_KEYS = 6_000;

/** A store in which all keys came after the first revision. */
function storeOfKeys(): MvccStore {
  const store = MvccStore.open(new MemoryRecordStore());
  for (let key = 0; key <= KEYS; key++) store.put(bytes(`k${key}`), bytes(""));
  return store;
}

function counted(search: ListSearch, looked: { keys: number }): ListSearch {
  const advance = search.advance.bind(search);
  search.advance = (keys) => {
    const count = advance(keys);
    looked.keys += count;
    return count;
  };
  return search;
}

test("however many read the past, a turn of the event loop looks at some thousand keys, and all get their answer", async () => {
  const store = storeOfKeys();
  const turns = new Turns();
  const searches = new Searches(store.cold, turns, 1_000);
  const looked = { keys: 0 };
  const answers = Array.from({ length: 4 }, () =>
    searches.complete(counted(store.search(everything(1)), looked), "client"),
  );
  let sum = 0;
  do {
    assert.ok(looked.keys <= TURN_KEYS, `${looked.keys} keys in a turn`);
    sum += looked.keys;
    looked.keys = 0;
  } while (turns.next());
  assert.equal(await Promise.all(answers), [true, true, true, true]);
  assert.is(sum, 4 * (KEYS + 1));
});

test("a small search does not wait for the large ones before it", async () => {
  const store = storeOfKeys();
  const turns = new Turns();
  const searches = new Searches(store.cold, turns, 1_000);
  const large = store.search(everything(1));
  void searches.complete(large, "client");
  const small = store.search({ ...everything(1), start: bytes("k0"), end: bytes("k1") });
  const answer = searches.complete(small, "client");
  turns.next();
  assert.is(await answer, true);
  assert.is(large.isDone, false);
});

test("what takes longer than a request may is given up", async () => {
  const store = storeOfKeys();
  const turns = new Turns();
  const searches = new Searches(store.cold, turns, 1_000);
  const answer = searches.complete(store.search(everything(1)), "client");
  turns.nowMilliseconds = 1_000;
  turns.next();
  assert.is(await answer, false);
  assert.is(turns.next(), false, "nothing goes on");
});

test.run();
