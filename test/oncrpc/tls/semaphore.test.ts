import { test } from "uvu";
import * as assert from "uvu/assert";
import { Semaphore } from "../../../src/oncrpc/tls/semaphore.ts";
import { turns as letRun } from "../../support/until.ts";

test("so many begin at once, the others in the order in which they came", () => {
  const turns = new Semaphore(2);
  const begun: string[] = [];
  for (const name of ["a", "b", "c", "d"]) turns.take(() => begun.push(name));
  assert.equal(begun, ["a", "b"]);
  assert.is(turns.waiters, 2);
  turns.give();
  assert.equal(begun, ["a", "b", "c"]);
  for (let i = 0; i < 3; i++) turns.give();
  assert.equal(begun, ["a", "b", "c", "d"]);
  for (const name of ["e", "f", "g"]) turns.take(() => begun.push(name));
  assert.equal(begun.slice(4), ["e", "f"]);
});

test("who gives up waiting is passed by, and takes no turn", () => {
  const turns = new Semaphore(1);
  const begun: string[] = [];
  const giveUp = ["a", "b", "c"].map((name) => turns.take(() => begun.push(name)));
  giveUp[0]!();
  giveUp[1]!();
  assert.is(turns.waiters, 1);
  turns.give();
  assert.equal(begun, ["a", "c"]);
  turns.give();
  turns.take(() => begun.push("d"));
  assert.equal(begun, ["a", "c", "d"]);
});

test("only a few tasks start in one pass of the event loop; the rest follow in order, up to the limit", async () => {
  const turns = new Semaphore(10, 4);
  const started: number[] = [];
  for (let i = 0; i < 20; i++) turns.take(() => started.push(i));
  assert.is(started.length, 4);
  await letRun();
  assert.is(started.length, 10);
  for (let i = 0; i < 10; i++) turns.give();
  assert.is(started.length, 14);
  await letRun();
  assert.equal(started, [...Array(20).keys()]);
});

test.run();
