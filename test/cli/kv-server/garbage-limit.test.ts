import { test } from "uvu";
import * as assert from "uvu/assert";
import { limitGarbage } from "../../../src/cli/kv-server/garbage-limit.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;

/** Returns the most garbage that a server with this much state keeps, if it makes 1 MiB before each of 200 checks. */
function mostGarbageMib(stateMib: number): number {
  let garbageMib = 0;
  let mostMib = 0;
  const plan = memoryPlan(512 * MIB, "native");
  const oldBytes = () => (stateMib + garbageMib) * MIB;
  const account = new MemoryAccount(plan, () => plan.runtimeBytes + oldBytes());
  account.open("state", () => stateMib * MIB);
  limitGarbage(account, {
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

test("garbage may take half of the free memory, and 16 MiB if none is free", () => {
  assert.equal([0, 256, 322].map(mostGarbageMib), [161, 34, 17]);
});

test.run();
