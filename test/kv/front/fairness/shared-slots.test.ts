import { test } from "uvu";
import * as assert from "uvu/assert";
import { SharedSlots } from "../../../../src/kv/front/fairness/shared-slots.ts";

test("one caller can take all regular slots, and each further caller half of the remaining reserve", () => {
  const slots = new SharedSlots(20, 8);
  const takeAll = (caller: string) =>
    Array.from({ length: 30 }, () => slots.take(caller)).filter(Boolean).length;
  assert.equal(["a", "b", "c", "d", "e", "f"].map(takeAll), [20, 4, 2, 1, 1, 0]);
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
