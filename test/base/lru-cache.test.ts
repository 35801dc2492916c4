import { test } from "uvu";
import * as assert from "uvu/assert";
import { LruCache } from "../../src/base/lru-cache.ts";

test("what is used stays, and of the rest between once and twice the limit", () => {
  const recent = new LruCache<number, number>(100, (weight) => weight);
  for (let key = 0; key < 1_000; key++) {
    recent.set(key, 10);
    assert.is(recent.get(0), 10);
  }
  assert.equal([recent.get(979), recent.get(991)], [undefined, 10]);
});

test.run();
