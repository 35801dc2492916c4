/** Uses a lock that admits two holders. */
import assert from "node:assert/strict";
import { KvClient, KvRefusedError, KvTakenError } from "sundial-kv";

export async function useLockLimit(address: string): Promise<void> {
  const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
  const options = { limit: 2, ttlMs: 600_000 };
  const first = await kv.lock("two-holders", options);
  const second = await kv.lock("two-holders", options);
  assert.ok(first.isHeld && second.isHeld);
  await assert.rejects(kv.lock("two-holders", { ...options, waitMs: 0 }), KvTakenError);
  await assert.rejects(
    kv.lock("two-holders", { waitMs: 0 }),
    KvRefusedError,
    "all holders must use the same limit",
  );

  await first.release();
  assert.ok(await kv.withLock("two-holders", async () => second.isHeld, options));
  await kv.shutdown();
}
