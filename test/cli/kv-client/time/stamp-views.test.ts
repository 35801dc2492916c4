import { test } from "uvu";
import * as assert from "uvu/assert";
import { stampCells } from "../../../../src/cli/kv-client/time/stamp-views.ts";

function authorCell(author: string): string {
  return stampCells({ time: undefined, author, isExpiry: false })[1];
}

test("an unknown time and author are shown neither as 1970 nor as an empty name", () => {
  assert.equal(stampCells({ time: undefined, author: undefined, isExpiry: false }), [
    "(unknown)",
    "(unknown)",
  ]);
});

test("a name cannot control the terminal, add a column or a line, or pass for a label", () => {
  assert.is(authorCell("a\x1b[2J\tb\nc\u202e\u009b"), "a\\x1b[2J\\tb\\nc\\u202e\\x9b");
  assert.is(authorCell("(expiry)"), "\\(expiry)");
  assert.is(authorCell("Zoë (ops)"), "Zoë (ops)");
});

test.run();
