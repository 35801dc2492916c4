import { test } from "uvu";
import * as assert from "uvu/assert";
import { MemoryPool } from "../../../../src/kv/front/fairness/memory-pool.ts";

const MIB = 1 << 20;

test("a pool that has shrunk below the cost of a call admits one such call at a time", () => {
  const pool = new MemoryPool(32 * MIB);
  pool.fitInto(3 * MIB);
  assert.ok(pool.admits(0, 4 * MIB));
  pool.usedBytes += 4 * MIB;
  assert.not.ok(pool.admits(0, 4 * MIB));
});

test("a pool grows back, but not beyond its first size", () => {
  const pool = new MemoryPool(32 * MIB);
  pool.fitInto(3 * MIB);
  pool.fitInto(1_000 * MIB);
  assert.is(pool.limitBytes, 32 * MIB);
});

test.run();
