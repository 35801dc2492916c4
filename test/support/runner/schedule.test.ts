import { setImmediate } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runAll } from "./schedule.ts";

/** Twelve jobs; the test says when one ends, and what each look at the processors finds. */
function scene(processors = 2, memoryBytes = Infinity) {
  const ends: (() => void)[] = [];
  let tell: (idle: number) => void = () => {};
  const jobs = Array.from({ length: 12 }, () => () => new Promise<void>((end) => ends.push(end)));
  const done = runAll(jobs, {
    processors,
    memoryBytes,
    idle: () => new Promise((resolve) => (tell = resolve)),
  });
  const startedAfter = async (step: () => void): Promise<number> => {
    step();
    await setImmediate();
    return ends.length;
  };
  return {
    done,
    look: (idle: number) => startedAfter(() => tell(idle)),
    end: (job: number) => startedAfter(ends[job]!),
  };
}

test("busy processors get a job each, and the next when one ends", async () => {
  const { look, end } = scene();
  assert.is(await look(0), 2);
  assert.is(await end(1), 3);
  assert.is(await look(0.1), 3);
});

test("a job that was added for an idle processor is not replaced when that is busy again", async () => {
  const { look, end } = scene();
  assert.is(await look(1), 3);
  assert.is(await end(0), 3);
  assert.is(await end(1), 4);
});

test("processors that always look idle get four jobs each, and the run ends with the last job", async () => {
  const { done, look, end } = scene();
  for (let i = 0; i < 20; i++) await look(2);
  assert.is(await look(2), 8);
  let isDone = false;
  void done.then(() => (isDone = true));
  for (let job = 0; job < 11; job++) await end(job);
  assert.not(isDone);
  await end(11);
  assert.ok(isDone);
});

test("the memory limits the jobs, however many processors are idle", async () => {
  const { look, end } = scene(64, 2 * 2 ** 30);
  assert.is(await look(61), 3);
  assert.is(await end(0), 4);
  assert.is(await scene(64, 2 ** 28).look(63), 1);
});

test.run();
