/** Observes a client's calls, as a tracing library does. */
import assert from "node:assert/strict";
import { type KvCallEnd, type KvCallHook, type KvCallStart, KvClient, observeCalls } from "sundial-kv";

export async function useCallHook(address: string): Promise<void> {
  const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
  const ends: KvCallEnd[] = [];
  const hook: KvCallHook = ({ operation, background }: KvCallStart) => {
    if (operation === "put" && !background) return (end) => ends.push(end);
    return undefined;
  };
  const stopObserving: () => void = observeCalls(hook);
  await kv.put("observed", "yes");
  stopObserving();
  await kv.put("observed", "no");
  kv.close();

  assert.equal(ends.length, 1);
  const { operation, outcome, server, attempts, queuedMs, durationMs } = ends[0]!;
  assert.deepEqual([operation, outcome, server], ["put", "OK", address]);
  assert.ok(attempts >= 1);
  assert.ok(queuedMs <= durationMs);
}
