// test-quick
// test-computes
// test-limit-ms: 300000
/** A few simulated clusters for the quick suite. `seeds.test.ts` runs more, and looks for rare situations. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { replayCommand } from "./command-line.ts";
import { runSeeds } from "./run-seeds.ts";

const SEEDS = 4;

test(`seeds 1 to ${SEEDS}: no guarantee is violated, and most operations complete`, async () => {
  const failures: string[] = [];
  const { answered, operations } = await runSeeds({
    from: 1,
    count: SEEDS,
    jobs: 1,
    limits: {},
    twiceEvery: 100,
    stopsAtFirst: false,
    onFailure: ({ seed, violation }) =>
      failures.push(`seed ${seed}: ${violation} (${replayCommand(seed, {})})`),
  });
  assert.equal(failures, []);
  assert.ok(answered > operations / 2, `only ${answered} of ${operations} operations completed`);
});

test.run();
