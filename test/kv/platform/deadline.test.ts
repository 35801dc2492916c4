import { test } from "uvu";
import * as assert from "uvu/assert";
import { TIMER_MAX_MS } from "../../../src/base/timer-delay.ts";
import { Deadline } from "../../../src/kv/platform/deadline.ts";
import { sleep } from "../../../src/kv/platform/sleep.ts";
import { SimulatedClock } from "../../support/simulated/clock.ts";

const NEVER = new Promise<never>(() => {});

/** A simulated clock that counts the timers that are neither cancelled nor due. */
function bench() {
  const time = new SimulatedClock();
  const timers = new Set<() => void>();
  const clock = {
    nowMs: () => time.nowMs,
    after(delayMs: number, callback: () => void) {
      const cancel = time.after(delayMs, () => {
        timers.delete(cancel);
        callback();
      });
      timers.add(cancel);
      return () => {
        timers.delete(cancel);
        cancel();
      };
    },
  };
  /** Resolves with the simulated time at which `promise` resolved, and its value. */
  const timed = async <T>(promise: Promise<T>) => {
    const outcome = promise.then((value) => [time.nowMs, value]);
    await time.advance(1_000);
    return outcome;
  };
  return { time, clock, timers, timed };
}

test("a deadline counts down to 0 without a timer, and an infinite deadline never passes", async () => {
  const { time, clock, timers } = bench();
  const deadline = new Deadline(clock, 100);
  const endless = new Deadline(clock, Number.POSITIVE_INFINITY);
  assert.is(timers.size, 0);
  await time.advance(99);
  assert.equal([deadline.leftMs, deadline.hasPassed], [1, false]);
  await time.advance(1);
  assert.equal([deadline.leftMs, deadline.hasPassed], [0, true]);
  await time.advance(1);
  assert.equal([deadline.leftMs, endless.hasPassed], [0, false]);
});

test("a race settles like its work, and leaves no timer", async () => {
  const { time, clock, timers } = bench();
  assert.is(await new Deadline(clock, 100).race(Promise.resolve("done")), "done");
  const failure = new Error("failed");
  assert.is(await new Deadline(clock, 100).race(Promise.reject(failure)).catch((error) => error), failure);
  await time.advance(1);
  assert.is(timers.size, 0);
});

test("a race gets only the time that is left", async () => {
  const { time, clock, timed } = bench();
  const deadline = new Deadline(clock, 100);
  await time.advance(60);
  assert.equal(await timed(deadline.race(NEVER)), [100, undefined]);
});

test("a signal ends a race, a deadline's work and a sleep, also if it was aborted before", async () => {
  const untilAborted = async (signal: AbortSignal) => {
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  };
  for (const abortMs of [0, 30, 500]) {
    const { time, clock, timed } = bench();
    const stop = new AbortController();
    if (abortMs === 0) stop.abort();
    else time.after(abortMs, () => stop.abort());
    const deadline = new Deadline(clock, 100, stop.signal);
    const waits = [deadline.race(NEVER), deadline.withSignal(untilAborted), sleep(clock, 100, stop.signal)];
    const endMs = Math.min(abortMs, 100);
    const [, ends] = await timed(Promise.all(waits.map((wait) => wait.then(() => time.nowMs))));
    assert.equal(ends, [endMs, endMs, endMs]);
  }
});

test("a pause moves the deadline by its duration", async () => {
  const { time, clock, timed } = bench();
  const deadline = new Deadline(clock, 100);
  await time.advance(30);
  const paused = deadline.pauseFor(() => sleep(clock, 500));
  assert.equal(await timed(paused.then(() => deadline.leftMs)), [530, 70]);
});

test("a sleep can be ended through its waker, which it then removes", async () => {
  const { clock, timers, timed } = bench();
  const wakers = new Set<() => void>();
  const sleeping = sleep(clock, 100, undefined, wakers);
  for (const wake of wakers) wake();
  assert.equal([wakers.size, timers.size], [0, 0]);
  assert.equal(await timed(sleeping), [0, undefined]);
});

test("no timer is longer than Node.js allows, which would make it fire at once", async () => {
  const delays: number[] = [];
  const clock = {
    // At this time, adding and subtracting the longest delay rounds up.
    nowMs: () => 1000.3,
    after(delayMs: number) {
      delays.push(delayMs);
      return () => {};
    },
  };
  assert.ok(new Deadline(clock, TIMER_MAX_MS).leftMs > TIMER_MAX_MS);
  for (const timeoutMs of [TIMER_MAX_MS, Number.POSITIVE_INFINITY]) {
    await new Deadline(clock, timeoutMs).race(Promise.resolve());
    await new Deadline(clock, timeoutMs).withSignal(async () => {});
  }
  assert.equal(delays, Array(4).fill(TIMER_MAX_MS));
});

test.run();
