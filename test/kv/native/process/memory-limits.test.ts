import { test } from "uvu";
import * as assert from "uvu/assert";
import { ATTACHED_KEY_MEMORY_BYTES, LEASE_MEMORY_BYTES } from "../../../../src/kv/native/policy.ts";
import {
  defaultKeyBytes,
  leaseLimitBytes,
  memoryLimits,
} from "../../../../src/kv/native/process/memory-limits.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";

const MIB = 2 ** 20;

test("the backlog and the cache shrink with the memory, and stop growing at 2 GiB", () => {
  assert.equal(memoryLimits(512 * MIB), {
    keyBytes: 256 * MIB,
    backlogBytes: 64 * MIB,
    cacheBytes: 16 * MIB,
  });
  assert.equal(memoryLimits(8192 * MIB), {
    keyBytes: 4096 * MIB,
    backlogBytes: 256 * MIB,
    cacheBytes: 64 * MIB,
  });
});

test("a decimal container limit gives a size that the cache accepts", () => {
  assert.is(memoryLimits(700_000_001).cacheBytes % 1_024, 0);
});

test("a million expiring keys of 100 bytes fit into 512 MiB", () => {
  assert.ok(
    leaseLimitBytes(512 * MIB, 1e6 * 150, Infinity) > 1e6 * (LEASE_MEMORY_BYTES + ATTACHED_KEY_MEMORY_BYTES),
  );
});

test("leases get the memory that keys leave, but at least a sixteenth", () => {
  const limitsMib = [0, 256, 400].map((keysMib) => leaseLimitBytes(512 * MIB, keysMib * MIB, Infinity) / MIB);
  assert.equal(limitsMib, [320, 64, 32]);
});

test("keys get half of the process's own limit, and what the margins leave of a parent's", () => {
  const plan = memoryPlan(512 * MIB, "native");
  const limitsMib = [512, 600, 24_000].map(
    (ownMib) => defaultKeyBytes({ ownBytes: ownMib * MIB }, plan) / MIB,
  );
  assert.equal(limitsMib, [256, 300, 322]);
});

test.run();
