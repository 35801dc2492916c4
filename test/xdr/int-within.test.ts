import { test } from "uvu";
import * as assert from "uvu/assert";
import { intWithin, narrowInt } from "../../src/xdr/index.ts";

test("intWithin accepts both ends of its range, and rejects the values beyond them", () => {
  for (const value of [-128, 0, 127]) assert.is(intWithin(value, -128, 127), value);
  for (const value of [-129, 128, Number.NaN])
    assert.throws(() => intWithin(value, -128, 127, "s.f"), /^s\.f: \S+ is not of type int of -128 to 127$/);
});

test("narrowInt corrects an unsigned char that was extended with its sign, and no other value", () => {
  assert.is(narrowInt(0xffff_ff80, 0, 255), 128);
  assert.is(narrowInt(0xffff_ffff, 0, 255), 255);
  for (const value of [0, 255, 256, 0xffff_ff7f]) assert.is(narrowInt(value, 0, 255), value);
});

test("narrowInt corrects a signed char that was extended with zeros, and no other value", () => {
  assert.is(narrowInt(128, -128, 127), -128);
  assert.is(narrowInt(255, -128, 127), -1);
  for (const value of [-129, -128, 127, 256, 0xffff_ffff]) assert.is(narrowInt(value, -128, 127), value);
});

test.run();
