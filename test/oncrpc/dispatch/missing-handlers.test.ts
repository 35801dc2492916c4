import { test } from "uvu";
import * as assert from "uvu/assert";
import { isUnimplemented } from "../../../src/oncrpc/dispatch/missing-handlers.ts";

test("a procedure named like a method of Object has a handler only if the program defines that method", () => {
  const row = { method: "toString", procedure: { name: "TO_STRING" } };
  assert.is(isUnimplemented(row, { handlers: {} }), true);
  assert.is(isUnimplemented(row, { handlers: Object.create(null) }), true);
  assert.is(isUnimplemented(row, { handlers: { toString: () => "text" } }), false);
});

test.run();
