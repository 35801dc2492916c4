import { test } from "uvu";
import * as assert from "uvu/assert";
import { limitGarbage, releaseFreePages } from "../../../src/cli/kv-server/garbage-limit.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;

const IDLE_HEAP = { oldBytes: () => 0, collectAll() {}, pageBytes: () => 0, releasePages() {} };

/** Returns the most garbage that a server with this much state keeps, if it makes 1 MiB before each of 200 checks. */
function mostGarbageMib(stateMib: number): number {
  let garbageMib = 0;
  let mostMib = 0;
  const plan = memoryPlan(512 * MIB, "native");
  const oldBytes = () => (stateMib + garbageMib) * MIB;
  const account = new MemoryAccount(plan, () => plan.runtimeBytes + oldBytes());
  account.open("state", () => stateMib * MIB);
  limitGarbage(account, {
    ...IDLE_HEAP,
    oldBytes,
    collectAll() {
      garbageMib = 0;
    },
  });
  for (let check = 0; check < 200; check++) {
    garbageMib += 1;
    mostMib = Math.max(mostMib, garbageMib);
    account.check();
  }
  return mostMib;
}

test("garbage may take half of the free memory, 16 MiB if none is free, and 4 MiB without a margin", () => {
  assert.equal([0, 256, 322, 424].map(mostGarbageMib), [161, 33, 16, 4]);
});

test("free pages are released only near the limit, after the heap has been larger, and not too often", () => {
  const plan = memoryPlan(512 * MIB, "native");
  let [measuredMib, heapMib, nowMs, releases] = [100, 20, 0, 0];
  const account = new MemoryAccount(plan, () => measuredMib * MIB);
  const heap = { ...IDLE_HEAP, pageBytes: () => heapMib * MIB, releasePages: () => void releases++ };
  releaseFreePages(account, heap, { nowMs: () => nowMs });
  const steps = [
    [440, 20, 0],
    [300, 80, 0],
    [440, 20, 0],
    [440, 80, 9_000],
    [440, 20, 10_000],
    [440, 20, 60_000],
  ] as const;
  const counts = steps.map((step) => {
    [measuredMib, heapMib, nowMs] = step;
    account.check();
    return releases;
  });
  assert.equal(counts, [0, 0, 1, 1, 2, 2]);
});

test.run();
