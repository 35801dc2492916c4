import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_READ } from "../../../../src/kv/gen/kv.ts";
import { Allowance } from "../../../../src/kv/protocol/model/allowance.ts";
import fc from "../../../support/fast-check.ts";

const KEYS = ["a", "a/", "a/b", "a0", "b", "c"];

function keysIn({ start, end }: { start: Uint8Array; end: Uint8Array }): string[] {
  return KEYS.filter((key) => key >= String(start) && (end.length === 0 || key < String(end)));
}

test("the readable parts of a range have each granted key that is not denied, once and in order", async () => {
  const bound = fc.constantFrom("", ...KEYS).map((key) => Buffer.from(key));
  const bounds = { start: bound, end: bound };
  const permissions = fc.array(fc.record({ ...bounds, denied: fc.boolean() }), { maxLength: 5 });
  const property = fc.property(fc.record(bounds), permissions, (span, rights) => {
    const allowance = new Allowance(rights.map((right) => ({ ...right, who: "user:ann", may: KV_MAY_READ })));
    const granted = rights.filter((right) => !right.denied).flatMap(keysIn);
    const denied = rights.filter((right) => right.denied).flatMap(keysIn);
    const expected = keysIn(span).filter((key) => granted.includes(key) && !denied.includes(key));
    assert.equal(allowance.readableParts(span).flatMap(keysIn), expected);
  });
  await fc.assert(property, { numRuns: 1_000 });
});

test.run();
