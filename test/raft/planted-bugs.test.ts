// test-computes
// test-limit-ms: 240000
// test-budget-s: 25
import { test } from "uvu";
import * as assert from "uvu/assert";
import { variants } from "../support/variants.ts";
import { buggyModule, failuresWith } from "./support/planted-bug.ts";
import { PLANTED_BUGS } from "./support/planted-bugs.ts";
import { playSeed } from "./support/play-seed.ts";
import type { RaftModule } from "./support/raft-module.ts";

/** Some bugs need a long chain of bad luck to show. */
const SEEDS = 1500;

/** Whether a run notices that something is wrong. */
function isFoundAtRandom(module: RaftModule, from: number): boolean {
  for (let seed = from; seed < from + SEEDS; seed++) {
    try {
      playSeed(seed, module);
    } catch (error) {
      // The planted text names what the source does not have: that is not the bug.
      if (error instanceof ReferenceError) throw error;
      return true;
    }
  }
  return false;
}

// The others are planted in test/faults/simulation/planted/planted.test.ts.
for (const bug of variants(
  PLANTED_BUGS.filter(({ caughtBy }) => caughtBy !== "simulation"),
  3,
)) {
  const { name, caughtBy, fromSeed = 1 } = bug;
  test(`caught by ${caughtBy}: ${name}`, async () => {
    if (caughtBy === "random") assert.ok(isFoundAtRandom(await buggyModule(bug), fromSeed), "no run failed");
    else assert.ok((await failuresWith(bug, caughtBy)) > 0, "no test failed");
  });
}

test.run();
