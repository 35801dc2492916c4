import { test } from "uvu";
import * as assert from "uvu/assert";
import { Ticker } from "../../../../src/kv/native/node/ticker.ts";
import { TICK_MS } from "../../../../src/kv/native/policy.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

/** Counts ticks, each of which matters that comes when `quiet` is 0. */
function bench(quiet: number): {
  clock: SimulatedClock;
  ticker: Ticker;
  world: { quiet: number; ticks: number };
} {
  const clock = new SimulatedClock();
  const world = { quiet, ticks: 0 };
  const ticker = new Ticker(new ProcessClock(clock, 12_345.678), {
    tick: () => {
      world.ticks += 1;
      world.quiet = world.quiet === 0 ? quiet : world.quiet - 1;
    },
    quietTicks: () => world.quiet,
  });
  ticker.start();
  return { clock, ticker, world };
}

test("the process wakes for the ticks that matter, and all are counted", async () => {
  const { clock, world } = bench(9);
  await clock.advance(100 * TICK_MS);
  assert.is(world.ticks, 100);
  assert.is(clock.steps, 10);
});

test("an input finds counted what has passed before it", async () => {
  const { clock, ticker, world } = bench(9);
  await clock.advance(3.5 * TICK_MS);
  assert.is(world.ticks, 0);
  ticker.catchUp();
  assert.is(world.ticks, 3);
  await clock.advance(6.5 * TICK_MS);
  assert.is(world.ticks, 10);
});

test("what makes a tick matter earlier sets the timer earlier", async () => {
  const { clock, ticker, world } = bench(9);
  await clock.advance(2 * TICK_MS);
  ticker.catchUp();
  world.quiet = 0;
  ticker.plan();
  await clock.advance(TICK_MS);
  assert.is(world.ticks, 3);
});

test("of the time in which the process stood still, no more counts than was awaited", async () => {
  const clock = { nowMs: 0, timer: (): void => {} };
  let ticks = 0;
  const ticker = new Ticker(
    {
      nowMs: () => clock.nowMs,
      timeOfDayMs: () => clock.nowMs,
      after: (_, callback) => {
        clock.timer = callback;
        return () => {};
      },
      endOfTurn: () => {},
    },
    { tick: () => (ticks += 1), quietTicks: () => 4 },
  );
  ticker.start();
  clock.nowMs = 60_000;
  clock.timer();
  assert.is(ticks, 5);
  clock.nowMs += TICK_MS;
  ticker.catchUp();
  assert.is(ticks, 6);
});

test("a ticker that was stopped counts nothing more", async () => {
  const { clock, ticker, world } = bench(0);
  await clock.advance(5 * TICK_MS);
  ticker.stop();
  await clock.advance(5 * TICK_MS);
  ticker.catchUp();
  assert.is(world.ticks, 5);
});

test.run();
