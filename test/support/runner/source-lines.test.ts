import { test } from "uvu";
import * as assert from "uvu/assert";
import { withSourceLines } from "./source-lines.ts";

test("a stack trace of this file's bundle names the line of its source", () => {
  assert.match(withSourceLines(new Error().stack!), "/test/support/runner/source-lines.test.ts:6:32");
});

test("places without a map stay as they are", () => {
  const line = "at run (file:///nowhere/index.mjs:33:8)";
  assert.is(withSourceLines(line), line);
});

test.run();
