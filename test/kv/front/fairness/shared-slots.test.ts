import { test } from "uvu";
import * as assert from "uvu/assert";
import { SharedSlots } from "../../../../src/kv/front/fairness/shared-slots.ts";

test("one caller can take all regular slots, and each further caller half of the remaining reserve", () => {
  const slots = new SharedSlots(20, 8);
  const takeAll = (caller: string) =>
    Array.from({ length: 30 }, () => slots.take(caller)).filter(Boolean).length;
  assert.equal(["a", "b", "c", "d", "e", "f"].map(takeAll), [20, 4, 2, 1, 1, 0]);
});

test("a user with many addresses leaves the second reserve to other users, and is named as one holder", () => {
  const slots = new SharedSlots(20, 8, 4);
  const takeAll = (address: string, user: string) =>
    Array.from({ length: 30 }, () => slots.take(`${user} at ${address}`, user)).filter(Boolean).length;
  const ofWeb = ["a", "b", "c", "d", "e", "f"].map((address) => takeAll(address, "web"));
  assert.equal(ofWeb, [20, 4, 2, 1, 1, 0]);
  assert.is(takeAll("a", "pay"), 2);
  assert.equal(Object.fromEntries(slots.use.holders!()), { web: 28, pay: 2 });
});

test("a slot that is released twice is freed once", () => {
  const slots = new SharedSlots(1, 0);
  const release = slots.take("a")!;
  release();
  release();
  assert.ok(slots.take("b"));
  assert.not(slots.take("c"));
});

test.run();
