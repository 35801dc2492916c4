import { test } from "uvu";
import * as assert from "uvu/assert";
import { json } from "../../../../src/kv/index.ts";

test("json() rejects a stored number that it would round", () => {
  for (const text of [
    '{"id":1798526997123456789}',
    '["\\\\",-9007199254740993]',
    "1152921504606846976",
    "0.1234567890123456789",
    "1e400",
    "1e-400",
  ])
    assert.throws(() => json().fromBytes(Buffer.from(text)), /would be rounded/, text);
});

test("json() reads floats, the integers that it writes, and digits in strings", () => {
  for (const text of [
    "0.1",
    "[1e300,-0]",
    "5e-324",
    "0.10000000000000001",
    "1.50000000000000000000",
    "1798526997123456800",
    '"\\"1798526997123456789"',
  ])
    assert.equal(json().fromBytes(Buffer.from(text)), JSON.parse(text));
});

test.run();
