import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeyFilter } from "../../src/nfs/adapter/key-filter.ts";

test("the filter keeps every key, and rules out neighbouring inodes and other devices", () => {
  const filter = new KeyFilter();
  const keys = Array.from({ length: 1_000 }, (_, i) => 2n ** 63n + BigInt(i * 3));
  for (const key of keys) filter.add(key);
  assert.ok(keys.every((key) => filter.mayHave(key)));
  assert.not(keys.some((key) => filter.mayHave(key + 1n) || filter.mayHave(key + 2n ** 40n)));
});

test.run();
