import { test } from "uvu";
import * as assert from "uvu/assert";
import { CleaningPace } from "../../../../../src/kv/native/node/background/cleaning-pace.ts";

const ALL = Number.POSITIVE_INFINITY;

function busy(isUrgent = false) {
  const store = {
    revision: 0,
    historyBytes: 2 ** 30,
    historyBytesEver: 2 ** 30,
    reclaimer: { isToBeCleaned: true },
  };
  let nowMs = 0;
  const pace = new CleaningPace(store, { nowMs: () => nowMs }, () => isUrgent);
  const after = (ms: number, changes: number, mib = 0) => {
    nowMs += ms;
    store.revision += changes;
    store.historyBytes += mib * 2 ** 20;
    store.historyBytesEver += Math.max(0, mib) * 2 ** 20;
    pace.poll();
    return pace.allowed;
  };
  after(0, 500);
  after(0, 500);
  pace.take();
  return { store, pace, after };
}

test("beside writers, cleaning goes a little faster than they do", () => {
  const { pace, after } = busy();
  let cleaned = 0;
  for (let ms = 0; ms < 1_000; ms++) if (after(1, 10) > 0) cleaned += pace.take();
  assert.ok(cleaned > 11_000 && cleaned < 15_000, String(cleaned));
});

test("cleaning runs at full speed once writes have stopped, but not during a short gap", () => {
  const { after } = busy();
  assert.is(after(10, 0), 0);
  assert.is(after(500, 0), ALL);
});

test("cleaning runs at full speed until it has freed more than was added", () => {
  const { store, after } = busy();
  assert.is(after(1, 1, -500), 0);
  assert.is(after(1, 1, 80), ALL);
  assert.is(after(1, 1, -80), ALL);
  assert.is(after(1, 1, -10), 0);
  store.reclaimer.isToBeCleaned = false;
  after(1, 1, 500);
  store.reclaimer.isToBeCleaned = true;
  assert.is(after(1, 1), 0);
});

test("neither a trickle of writes slows it, nor many when memory or disk is full", () => {
  const { after } = busy();
  after(500, 1);
  for (let step = 0; step < 200; step++) assert.is(after(100, 10), ALL);
  assert.is(busy(true).after(1, 1), ALL);
});

test("tombstones that wait to be purged keep the removal behind", () => {
  const { store, pace, after } = busy();
  after(1, 1, 80);
  store.reclaimer.isToBeCleaned = false;
  pace.poll(true);
  assert.is(pace.isBehind, true);
  pace.poll(false);
  assert.is(pace.isBehind, false);
});

test("the steps in a cold store grow only while the removal is behind and the disk is quick", () => {
  const { pace, after } = busy();
  const sizeAfter = (tookMs: number) => {
    pace.noteStep(tookMs);
    return pace.coldRemovals;
  };
  assert.is(sizeAfter(10), 128);
  after(1, 1, 80);
  assert.equal([0, 10, 10, 10, 500, 5_000].map(sizeAfter), [256, 512, 1_000, 1_000, 500, 128]);
});

test.run();
