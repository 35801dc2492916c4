/** What a server's metrics may wait for. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { recent } from "../../../../src/kv/native/process/data-holdings.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { turns } from "../../../support/until.ts";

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

test("a measurement that fails in the background keeps the recent value, and is tried again", async () => {
  const results = [
    () => Promise.resolve(1),
    () => Promise.reject(new Error("EIO")),
    () => Promise.resolve(2),
  ];
  const read = recent(
    () => results.shift()?.() ?? Promise.resolve(3),
    0,
    new ProcessClock(new SimulatedClock(), 0),
  );
  const values: number[] = [];
  for (let scrape = 0; scrape < 4; scrape++) {
    values.push(await read());
    await turns(1);
  }
  assert.equal(values, [1, 1, 1, 2]);
});

test.run();
