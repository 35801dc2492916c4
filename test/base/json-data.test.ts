import { test } from "uvu";
import * as assert from "uvu/assert";
import { jsonData } from "../../src/base/json-data.ts";

test("a view is shown as text if it is valid UTF-8, and as hex otherwise", () => {
  const viewOf = (hex: string): Uint8Array => Uint8Array.fromHex(`ff${hex}ff`).subarray(1, -1);
  assert.equal(jsonData("key", viewOf("")), { key: "" });
  assert.equal(jsonData("key", viewOf("efbbbfc3bcefbfbd")), { key: "\ufeffü\ufffd" });
  assert.equal(jsonData("key", viewOf("61c3")), { keyHex: "61c3" });
  assert.equal(jsonData("key", viewOf("61"), true), { keyHex: "61" });
});

test.run();
