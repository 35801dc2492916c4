import { test } from "uvu";
import * as assert from "uvu/assert";
import { RefusalPace } from "../../../../src/kv/front/fairness/refusal-pace.ts";
import { PROMPT_REFUSALS, REFUSAL_INTERVAL_MS } from "../../../../src/kv/front/policy.ts";

const delaysOf = (pace: RefusalPace, count: number, nowMs: number, limitMs: number): number[] =>
  Array.from({ length: count }, () => pace.nextDelayMs(nowMs, limitMs));

test("the first refusals are prompt and the others evenly spaced, also after a quiet period", () => {
  const pace = new RefusalPace();
  const expected = [...Array(PROMPT_REFUSALS).fill(0), REFUSAL_INTERVAL_MS, 2 * REFUSAL_INTERVAL_MS];
  for (const nowMs of [0, 60_000]) assert.equal(delaysOf(pace, expected.length, nowMs, 1_000), expected);
});

test("no refusal waits longer than its poll, and short polls leave no debt", () => {
  const pace = new RefusalPace();
  assert.is(Math.max(...delaysOf(pace, 10_000, 0, 50)), 50);
  assert.is(pace.nextDelayMs(50, 60_000), REFUSAL_INTERVAL_MS);
});

test.run();
