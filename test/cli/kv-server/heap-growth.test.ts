import { test } from "uvu";
import * as assert from "uvu/assert";
import { HeapGrowth } from "../../../src/cli/kv-server/heap-growth.ts";
import { SAMPLES_UNTIL_BUSY, SAMPLES_UNTIL_QUIET } from "../../../src/cli/policy.ts";

const BUSY = 0.1;
const QUIET = 0.005;

/** Returns the young generation's growth factors that are set for these runs of equal samples. */
function factorsAfter(...runs: [share: number, samples: number][]): number[] {
  const factors: number[] = [];
  const growth = new HeapGrowth((flags) => factors.push(Number(/growth-factor=(\d+)/.exec(flags)?.[1])));
  for (const [share, samples] of runs) for (let sample = 0; sample < samples; sample++) growth.sample(share);
  return factors;
}

test("short bursts do not let the young generation grow", () => {
  const burst = SAMPLES_UNTIL_BUSY - 1;
  assert.equal(factorsAfter([BUSY, burst], [QUIET, 1], [BUSY, burst], [QUIET, 100]), [1]);
});

test("a lasting load lets it grow, and lulls do not stop that", () => {
  const lull = SAMPLES_UNTIL_QUIET - 1;
  assert.equal(factorsAfter([BUSY, SAMPLES_UNTIL_BUSY], [QUIET, lull], [BUSY, 1], [QUIET, lull]), [1, 2]);
});

test("it stops growing after the load has ended, until the next load", () => {
  assert.equal(
    factorsAfter([BUSY, 100], [QUIET, SAMPLES_UNTIL_QUIET], [BUSY, SAMPLES_UNTIL_BUSY]),
    [1, 2, 1, 2],
  );
});

test.run();
