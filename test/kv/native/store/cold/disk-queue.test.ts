import { setImmediate } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  APPLYING,
  BACKGROUND,
  DiskQueue,
  REMOVING,
  type Reader,
} from "../../../../../src/kv/native/store/cold/disk-queue.ts";

/** A disk whose reads end when the test ends them, oldest first. */
function disk(concurrency: number) {
  const queue = new DiskQueue(concurrency);
  const started: Reader[] = [];
  const running: (() => void)[] = [];
  return {
    started,
    async ask(reader: Reader, count: number) {
      const read = () => {
        started.push(reader);
        return new Promise<void>((resolve) => running.push(resolve));
      };
      for (let at = 0; at < count; at++) void queue.turnsOf(reader)(read);
      await setImmediate();
    },
    async end(count: number) {
      for (let at = 0; at < count; at++) {
        running.shift()!();
        await setImmediate();
      }
    },
  };
}

test("one client leaves half of the threads to others, and all together stay within the limit", async () => {
  const { ask, started } = disk(4);
  for (const client of ["a", "b", "c"]) await ask(client, 100);
  assert.equal(started, ["a", "a", "b", "b"]);
});

test("clients take turns, and applying the log goes first", async () => {
  const { ask, end, started } = disk(1);
  await ask("a", 100);
  await ask("b", 2);
  await ask(APPLYING, 2);
  await end(7);
  assert.equal(started, ["a", APPLYING, APPLYING, "a", "b", "a", "b", "a"]);
});

test("the removal of history gets half of the threads, however many clients wait", async () => {
  const { ask, end, started } = disk(8);
  for (let client = 0; client < 12; client++) await ask(`client ${client}`, 100);
  await ask(REMOVING, 100);
  await end(80);
  assert.is(started.slice(8).filter((reader) => reader === REMOVING).length, 40);
});

test("background work has one read at a time while a client needs the disk, and more afterwards", async () => {
  const { ask, end, started } = disk(8);
  await ask("a", 1);
  await ask(BACKGROUND, 100);
  assert.equal(started, ["a", BACKGROUND]);
  await end(1);
  assert.is(started.length, 5);
});

test.run();
