import { test } from "uvu";
import * as assert from "uvu/assert";
import { LULL_MS, LULL_WAIT_MAX_MS } from "../../../../src/kv/client/policy.ts";
import { Lull } from "../../../../src/kv/client/watches/lull.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

const STEP_MS = LULL_MS / 2;

/** Starts a wait every `STEP_MS`, and returns when each wait ended. */
async function endsOfWaits(count: number): Promise<number[]> {
  const clock = new SimulatedClock();
  const lull = new Lull(new ProcessClock(clock, 0));
  const ends: Promise<number>[] = [];
  for (let at = 0; at < count; at++) {
    ends.push(lull.wait().then(() => clock.nowMs));
    await clock.advance(STEP_MS);
  }
  return clock.complete(Promise.all(ends), 1_000, "all waits have ended");
}

test("the waits of a burst end together, after its last response", async () => {
  assert.equal(await endsOfWaits(1), [LULL_MS]);
  assert.equal(await endsOfWaits(4), Array(4).fill(3 * STEP_MS + LULL_MS));
});

test("an endless stream of responses delays each wait only for a limited time", async () => {
  const ends = await endsOfWaits(100);
  const waitsMs = ends.map((endMs, at) => endMs - at * STEP_MS);
  assert.is(Math.max(...waitsMs), LULL_WAIT_MAX_MS);
});

test.run();
