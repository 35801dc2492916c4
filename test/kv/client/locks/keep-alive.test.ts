/** For how long the holder of a lease or lock relies on it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ClientWorld } from "../../../../src/kv/client/client-world.ts";
import { KeepAlive, now } from "../../../../src/kv/client/locks/keep-alive.ts";
import { SimulatedClock } from "../../../support/simulated/clock.ts";

const TTL_MS = 3_000;

test("a renewal counts from when it was asked for, however late its answer comes", async () => {
  const clock = new SimulatedClock();
  const nowMs = () => clock.nowMs;
  const world = { nowMs, bootMs: nowMs, timeOfDayMs: nowMs, after: clock.after.bind(clock) } as ClientWorld;
  const askedMs: number[] = [];
  const kept = new KeepAlive(
    { world, kept: new Set() },
    "the lock",
    { since: now(world), validMs: TTL_MS },
    () => {
      // The first answer is slow, and no other comes.
      const isFirst = askedMs.push(clock.nowMs) === 1;
      return new Promise((resolve) => isFirst && clock.after(TTL_MS / 2, () => resolve(TTL_MS)));
    },
  );
  await clock.until(() => kept.signal.aborted, 10 * TTL_MS, "it is lost");
  assert.is(kept.isHeld, false);
  assert.ok(clock.nowMs > TTL_MS, "the renewal has counted");
  // The servers may have renewed it at once, and then give it away.
  assert.ok(clock.nowMs < askedMs[0]! + TTL_MS, `asked at ${askedMs[0]}, held until ${clock.nowMs}`);
});

test("a lease of a day is renewed by half of its time, and a step of the time of day does not end it", async () => {
  const clock = new SimulatedClock();
  const [nowMs, validMs] = [() => clock.nowMs, 86_400_000];
  let stepMs = 0;
  const timeOfDayMs = () => clock.nowMs + stepMs;
  const world = { nowMs, bootMs: nowMs, timeOfDayMs, after: clock.after.bind(clock) } as ClientWorld;
  const timeouts: number[] = [];
  const since = { ms: -validMs / 2, timeOfDayMs: -validMs / 2 };
  const kept = new KeepAlive(
    { world, kept: new Set() },
    "the lease",
    { since, validMs },
    async (timeoutMs) => {
      timeouts.push(timeoutMs);
      return validMs;
    },
  );
  await clock.until(() => kept.leftMs > validMs / 2, 1_000, "it is renewed");
  stepMs = 2 * validMs;
  assert.ok(kept.isHeld);
  await clock.until(() => timeouts.length === 2, 1_000, "it asks whether it still has the lease");
  assert.ok(!kept.warning.aborted && timeouts.every((ms) => ms <= 240_000));
  kept.end();
});

test("a loss during synchronous work is reported before any timer runs", () => {
  let ms = 0;
  const world = { bootMs: () => ms, timeOfDayMs: () => ms, after: () => () => {} } as unknown as ClientWorld;
  const keep = (): KeepAlive =>
    new KeepAlive(
      { world, kept: new Set() },
      "the lock",
      { since: now(world), validMs: TTL_MS },
      async () => TTL_MS,
    );
  const observed = keep();
  const saved = keep().signal;
  const savedForThrow = keep().signal;
  const closed = keep();
  closed.close();
  closed.throwIfExpired();
  ms = TTL_MS;
  assert.ok(observed.signal.aborted);
  assert.ok(saved.aborted);
  assert.throws(() => savedForThrow.throwIfAborted(), /is lost/);
  assert.throws(() => closed.throwIfExpired(), /is lost/);
});

test.run();
