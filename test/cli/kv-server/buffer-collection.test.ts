import { constants } from "node:perf_hooks";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BufferCollector, processHeap } from "../../../src/cli/kv-server/buffer-collection.ts";
import { BUFFER_CHECKS_UNTIL_QUIET, YOUNG_BUFFER_BYTES } from "../../../src/cli/policy.ts";
import { until } from "../../support/until.ts";

const STEP_BYTES = YOUNG_BUFFER_BYTES / 4;

/** A collector on a heap whose garbage is freed only after the collection has returned, as in V8. */
function simulated(liveBytes = 0) {
  const state = {
    liveBytes,
    garbageBytes: 0,
    isSweeping: false,
    collections: 0,
    timers: [] as (() => void)[],
  };
  const heap = {
    bufferBytes: () => state.liveBytes + state.garbageBytes,
    collectYoung() {
      state.collections += 1;
      state.isSweeping = true;
    },
  };
  const clock = {
    after(_: number, callback: () => void) {
      state.timers.push(callback);
      return () => {};
    },
  };
  const run = (checks: number, garbageBytes: number) => {
    for (let check = 0; check < checks; check++) {
      if (state.isSweeping) state.garbageBytes = 0;
      state.isSweeping = false;
      state.garbageBytes += garbageBytes;
      for (const timer of state.timers.splice(0)) timer();
    }
  };
  return { collector: new BufferCollector(heap, clock), state, run };
}

test("garbage stays bounded for as long as it is produced, whatever else is in use", () => {
  const { collector, state, run } = simulated(1 << 30);
  collector.watch();
  for (let check = 0; check < 10 * BUFFER_CHECKS_UNTIL_QUIET; check++) {
    run(1, STEP_BYTES);
    assert.ok(state.garbageBytes <= YOUNG_BUFFER_BYTES + STEP_BYTES);
  }
  assert.is(state.collections, (10 * BUFFER_CHECKS_UNTIL_QUIET) / 5);
});

test("buffers that stay in use cause one collection, and then the timer stops", () => {
  const { collector, state, run } = simulated();
  collector.watch();
  state.liveBytes = 10 * YOUNG_BUFFER_BYTES;
  run(1 + BUFFER_CHECKS_UNTIL_QUIET, 0);
  assert.is(state.collections, 1);
  assert.is(state.timers.length, 0);
});

test("each full collection resumes the watch, with only one timer", () => {
  const { collector, state, run } = simulated();
  collector.watch();
  collector.watch();
  assert.is(state.timers.length, 1);
  run(BUFFER_CHECKS_UNTIL_QUIET, 0);
  collector.watch();
  run(4, STEP_BYTES);
  assert.is(state.collections, 1);
});

test("this Node.js counts buffers, and frees them with a minor collection", async () => {
  const heap = await processHeap();
  heap.collectYoung();
  const kinds: number[] = [];
  const observer = new PerformanceObserver((list) => {
    for (const { detail } of list.getEntries() as unknown as { detail: { kind: number } }[])
      kinds.push(detail.kind);
  });
  observer.observe({ type: "gc" });
  Buffer.allocUnsafeSlow(YOUNG_BUFFER_BYTES);
  const withGarbage = heap.bufferBytes();
  heap.collectYoung();
  await until(() => heap.bufferBytes() <= withGarbage - YOUNG_BUFFER_BYTES / 2, "the buffer is freed");
  await until(() => kinds.includes(constants.NODE_PERFORMANCE_GC_MINOR), "a minor collection is reported");
  observer.disconnect();
});

test("the buffers have been freed when a full collection returns", async () => {
  const heap = await processHeap();
  heap.collectAll();
  const held = [Buffer.allocUnsafeSlow(YOUNG_BUFFER_BYTES)];
  const withBuffer = heap.bufferBytes();
  heap.collectAll();
  held.pop();
  heap.collectAll();
  assert.ok(heap.bufferBytes() <= withBuffer - YOUNG_BUFFER_BYTES / 2);
});

test.run();
