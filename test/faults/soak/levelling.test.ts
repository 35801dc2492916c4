import { test } from "uvu";
import * as assert from "uvu/assert";
import { judgeLevelling } from "./levelling.ts";

const ALLOWED_GROWTH = 5;

function hasLevelledOff(sampleAt: (at: number) => number): boolean {
  const samples = Array.from({ length: 300 }, (_, at) => sampleAt(at));
  return judgeLevelling(samples, ALLOWED_GROWTH).hasLevelledOff;
}

/** Its teeth are ten times as high as the allowed growth, and their period does not divide a quarter of the run. */
const sawTooth = (at: number): number => 100 + (50 * (at % 23)) / 23;

test("a flat line is level", () => {
  assert.equal(judgeLevelling(new Array(30).fill(7), 0), {
    levels: [7, 7, 7, 7],
    growth: 0,
    hasLevelledOff: true,
  });
});

test("growth that ends in the first quarter is level", () => {
  assert.ok(hasLevelledOff((at) => Math.min(at, 75)));
});

test("a saw-tooth is level, wherever the run ends", () => {
  for (let phase = 0; phase < 23; phase++) assert.ok(hasLevelledOff((at) => sawTooth(at + phase)));
});

test("a brief dip or peak is level", () => {
  assert.ok(hasLevelledOff((at) => (at >= 150 && at < 160 ? 0 : 100)));
  assert.ok(hasLevelledOff((at) => (at >= 290 ? 900 : 100)));
});

test("a slow leak is not level, even under a saw-tooth that is much higher", () => {
  assert.not.ok(hasLevelledOff((at) => 100 + at / 10));
  assert.not.ok(hasLevelledOff((at) => sawTooth(at) + at / 10));
});

test("a leak in steps is not level", () => {
  assert.not.ok(hasLevelledOff((at) => 100 + 8 * Math.floor(at / 70)));
});

test("too few samples are an error, and not a pass", () => {
  assert.throws(() => judgeLevelling([1, 2, 3], ALLOWED_GROWTH), /at least 24 samples are needed; got 3/);
});

test.run();
