/** When a new server may vote (dissertation §4.2.1; checklist 24). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CatchUp } from "../../../../src/kv/native/members/catch-up.ts";

test("a server has caught up when a round took no longer than an election", () => {
  const catchUp = new CatchUp(100);
  assert.is(catchUp.hasCaughtUp(4, 0, 500, 0), false, "the first round begins");
  assert.is(catchUp.hasCaughtUp(4, 499, 800, 900), false);
  assert.is(catchUp.hasCaughtUp(4, 500, 900, 1_000), false, "it took too long; another one begins");
  assert.is(catchUp.hasCaughtUp(4, 899, 950, 1_050), false);
  assert.is(catchUp.hasCaughtUp(4, 900, 950, 1_100), true);
});

test("a server that is not there never catches up, and others are not held up by it", () => {
  const catchUp = new CatchUp(100);
  for (let nowMs = 0; nowMs < 1_000; nowMs += 10) assert.is(catchUp.hasCaughtUp(4, 0, 1, nowMs), false);
  assert.is(catchUp.hasCaughtUp(5, 1, 1, 1_000), false);
  assert.is(catchUp.hasCaughtUp(5, 1, 1, 1_010), true);
});

test("after a reset all begin anew", () => {
  const catchUp = new CatchUp(100);
  catchUp.hasCaughtUp(4, 1, 1, 0);
  catchUp.reset();
  assert.is(catchUp.hasCaughtUp(4, 1, 1, 10), false);
  assert.is(catchUp.hasCaughtUp(4, 1, 1, 20), true);
});

test.run();
