import { test } from "uvu";
import * as assert from "uvu/assert";
import { returnFreeMemory } from "../../../src/cli/kv-server/memory-return.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;

/** A process in 512 MiB, whose allocator keeps freed memory until it is trimmed. */
function newProcess(mayTrimRoutinely = true, hasBeenIdle = () => false) {
  const state = { liveMib: 100, garbageMib: 0, keptMib: 0, nowMs: 0, trimMs: 0, trims: 0, collections: 0 };
  const measure = () => (state.liveMib + state.garbageMib + state.keptMib) * MIB;
  const account = new MemoryAccount(memoryPlan(512 * MIB, "native"), measure);
  const collectAll = () => {
    state.collections += 1;
    state.keptMib += state.garbageMib;
    state.garbageMib = 0;
  };
  const trim = () => {
    state.trims += 1;
    state.keptMib = 0;
    state.nowMs += state.trimMs;
  };
  const oldBytes = () => (state.liveMib + state.garbageMib) * MIB;
  returnFreeMemory(
    account,
    { oldBytes, collectAll, hasBeenIdle },
    { trim, mayTrimRoutinely },
    { nowMs: () => state.nowMs },
  );
  const checkFor = (durationMs: number) => {
    for (const endMs = state.nowMs + durationMs; state.nowMs < endMs; state.nowMs += 10) account.check();
  };
  return { state, account, checkFor };
}

test("garbage and freed memory never make memory short", () => {
  const { state, account } = newProcess(false);
  Object.assign(state, { liveMib: 400, garbageMib: 30, keptMib: 50 });
  account.check();
  assert.equal([account.isShort, account.measuredBytes / MIB], [false, 400]);
});

/** Returns the most garbage that a server with this much state keeps, if it makes 1 MiB before each of 200 checks. */
function mostGarbageMib(stateMib: number): number {
  const { state, account } = newProcess();
  state.liveMib = stateMib + account.plan.runtimeBytes / MIB;
  account.open("state", () => stateMib * MIB);
  account.check();
  let mostMib = 0;
  for (let check = 0; check < 200; check++) {
    state.garbageMib += 1;
    state.keptMib = 0;
    mostMib = Math.max(mostMib, state.garbageMib);
    account.check();
    assert.ok(stateMib > 388 || account.usedBytes < account.plan.fullBytes, "garbage has filled the memory");
  }
  return mostMib;
}

test("garbage may take half of the free memory, 16 MiB if none is free, and 4 MiB of the last memory", () => {
  assert.equal([0, 256, 322, 388, 424].map(mostGarbageMib), [161, 33, 16, 4, 4]);
});

test("memory that a burst has left is returned within a second, although the heap does not grow", () => {
  const { state, account, checkFor } = newProcess();
  state.liveMib = 460;
  checkFor(500);
  Object.assign(state, { liveMib: 400, garbageMib: 60 });
  checkFor(1_000);
  assert.not.ok(account.isShort);
});

test("an idle server collects the garbage of its last load, once", () => {
  let isIdle = false;
  const { state, checkFor } = newProcess(true, () => isIdle);
  state.garbageMib = 40;
  checkFor(2_000);
  assert.is(state.collections, 0);
  isIdle = true;
  checkFor(5_000);
  assert.equal([state.collections, state.garbageMib, state.keptMib], [1, 0, 0]);
});

test("while memory is ample, the allocator is trimmed every five seconds, and no collection is forced", () => {
  const { state, checkFor } = newProcess();
  checkFor(10_000);
  assert.equal([state.trims, state.collections], [2, 0]);
});

test("slow trims become rare", () => {
  const { state, checkFor } = newProcess();
  state.trimMs = 50;
  checkFor(60_000);
  assert.is(state.trims, 6);
});

test("an operator's own threshold ends the regular trims", () => {
  const { state, checkFor } = newProcess(false);
  checkFor(10_000);
  assert.is(state.trims, 0);
});

test.run();
