// test-computes
/** One client's writes that read from the disk do not cost another client its lock. */
import { test } from "uvu";
import { BURSTS, runColdBurst } from "./cold-burst.ts";

for (const [seed, kind] of Object.keys(BURSTS).entries()) {
  const holderCallsFollower = seed % 2 === 0;
  test(`a lock survives a burst of ${kind}`, () =>
    runColdBurst({ seed, kind, holderCallsFollower, changesLeader: false }));
  test(`a lock survives a burst of ${kind} during which the leader changes`, () =>
    runColdBurst({ seed, kind, holderCallsFollower: !holderCallsFollower, changesLeader: true }));
}

test.run();
