import { test } from "uvu";
import * as assert from "uvu/assert";
import { releaseFreePages } from "../../../src/cli/kv-server/garbage-limit.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;

test("free pages are released only near the limit, after the heap has been larger, and not too often", () => {
  const plan = memoryPlan(512 * MIB, "native");
  let [measuredMib, heapMib, nowMs, releases] = [100, 20, 0, 0];
  const account = new MemoryAccount(plan, () => measuredMib * MIB);
  const heap = { pageBytes: () => heapMib * MIB, releasePages: () => void releases++ };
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
