/** Records a lock with several holders in a release's data, and checks that its limit is still known. */
import * as assert from "uvu/assert";
import { KV_LEASE_MAX_MS } from "../../../src/kv/gen/kv.ts";
import { type KvClient, KvRefusedError } from "../../../src/kv/index.ts";
import { failureOfClass } from "../../support/failure.ts";

/** Takes a lock twice, with different limits, and returns its name. */
export async function holdLimitedLock(kv: KvClient): Promise<string> {
  const name = "limited";
  for (const limit of [2, 3]) await kv.lock(name, { limit, ttlMs: KV_LEASE_MAX_MS });
  return name;
}

export async function requireLimit(kv: KvClient, name: string): Promise<void> {
  assert.match(
    (await failureOfClass(KvRefusedError, kv.lock(name, { waitMs: 0 }))).message,
    "in use with a limit of 2",
  );
}
