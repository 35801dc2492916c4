import { test } from "uvu";
import * as assert from "uvu/assert";
import { HistoryThrottle } from "../../../../../src/kv/native/node/background/history-throttle.ts";

function throttled() {
  const store = { historyBytes: 2 ** 30, historyBytesEver: 2 ** 30 };
  const throttle = new HistoryThrottle(store);
  const add = (bytes: number) => {
    store.historyBytes += bytes;
    store.historyBytesEver += bytes;
    return throttle.roomBytes;
  };
  const remove = (bytes: number, isBehind = true) => {
    store.historyBytes -= bytes;
    throttle.noteStep(isBehind);
    return throttle.roomBytes;
  };
  return { throttle, add, remove };
}

test("writers may add less than the last step has removed, and cannot save up", () => {
  const { add, remove } = throttled();
  assert.is(remove(100_000), 80_000);
  assert.is(remove(100_000), 80_000);
  assert.is(add(90_000), -10_000);
  assert.is(remove(100_000), 70_000);
});

test("after a huge deletion, writers wait for only a few steps, even if these remove nothing", () => {
  const { add, remove } = throttled();
  remove(100_000);
  add(2 ** 30);
  for (let step = 0; step < 8; step++) assert.ok(remove(0) <= 0);
  assert.ok(remove(0) > 0);
});

test("writers run at full speed once the removal has caught up or paused", () => {
  const { throttle, remove } = throttled();
  remove(100_000);
  assert.is(remove(100_000, false), Number.POSITIVE_INFINITY);
  remove(100_000);
  throttle.release();
  assert.is(throttle.roomBytes, Number.POSITIVE_INFINITY);
});

test.run();
