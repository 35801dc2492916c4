import { test } from "uvu";
import * as assert from "uvu/assert";
import { ArgumentError } from "../../../../src/kv/client/arguments/argument-error.ts";
import { problemOf } from "../../../../src/kv/front/http/problem.ts";

test("an argument that the client rejects is a bad request", () => {
  const problem = problemOf(new ArgumentError("limit must be at least 1"));
  assert.is(problem?.status, 400);
  assert.is(problem?.code, "INVALID");
});

test("any other RangeError is a server error", () => {
  assert.is(problemOf(new RangeError("Invalid array length")), undefined);
});

test("applications see an argument error as a RangeError", () => {
  const error = new ArgumentError("limit must be at least 1");
  assert.instance(error, RangeError);
  assert.is(error.name, "RangeError");
});

test.run();
