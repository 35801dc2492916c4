// test-computes
// test-budget-s: 20
/** One client's writes that read from the disk do not cost another client its lock. */
import { test } from "uvu";
import { variants } from "../../support/variants.ts";
import { BURSTS, runColdBurst } from "./cold-burst.ts";

const PLANS = Object.keys(BURSTS).flatMap((kind, seed) =>
  [false, true].map((changesLeader) => ({
    seed,
    kind,
    changesLeader,
    holderCallsFollower: (seed % 2 === 0) !== changesLeader,
  })),
);

for (const plan of variants(PLANS, 3)) {
  const during = plan.changesLeader ? " during which the leader changes" : "";
  test(`a lock survives a burst of ${plan.kind}${during}`, () => runColdBurst(plan));
}

test.run();
