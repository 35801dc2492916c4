/** What a server's metrics may wait for. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { recent } from "../../../../src/kv/native/process/data-holdings.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

test("a recent value is returned while the next is measured; an old one is not", async () => {
  let nowMs = 0;
  const pending: ((value: number) => void)[] = [];
  const read = recent(() => new Promise<number>((resolve) => pending.push(resolve)), 0, {
    nowMs: () => nowMs,
    after: () => () => {},
  });
  const first = read();
  pending.shift()!(1);
  assert.is(await first, 1);
  nowMs = 5_000;
  assert.is(await Promise.race([read(), new Promise(setImmediate)]), 1);
  nowMs = 60_000;
  const late = read();
  pending.pop()!(2);
  assert.is(await late, 2);
});

test("a measurement that hangs blocks no scrape, and is not started again", async () => {
  const clock = new SimulatedClock();
  let started = 0;
  const hang = () => new Promise<number>(() => started++);
  const read = recent(hang, -1, new ProcessClock(clock, 0));
  assert.is(await clock.complete(read(), 1_000, "the first scrape ends"), -1);
  assert.is(await clock.complete(read(), 1_000, "the second scrape ends"), -1);
  assert.is(started, 1);
});

test.run();
