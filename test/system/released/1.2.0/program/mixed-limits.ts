/** Waits for a lock that is in use with another limit, and observes that wait. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { KvClient, observeCalls } from "sundial-kv";

export async function useMixedLimits(address: string): Promise<void> {
  const kv = new KvClient({ servers: [address], timeoutMs: 60_000, reportLockWaits: true });
  const lock = (limit: number) => kv.lock("mixed-limits", { limit, ttlMs: 600_000 });
  const calls = new EventEmitter();
  const stopObserving = observeCalls(({ operation }) => void calls.emit(operation));
  const first = await lock(2);
  const second = await lock(3);
  const third = lock(3);
  await once(calls, "wait");
  stopObserving();

  await first.release();
  assert.ok(second.isHeld && (await third).isHeld && (await lock(3)).isHeld);
  await kv.shutdown();
}
