import type { KvClient, KvLock } from "../../../src/kv/index.ts";
import { LockWitness } from "../../support/locking-program.ts";

const LIMITS = [4, 4, 2, 3, 4, 1, 3];

/** Makes the clients take turns at one lock with changing limits. The returned function stops them, and returns what they saw. */
export function contendWithMixedLimits(clients: readonly KvClient[]): () => Promise<LockWitness> {
  const witness = new LockWitness("mixed-limits", true);
  let requests = 0;
  let isOver = false;
  const takeTurns = async (kv: KvClient): Promise<void> => {
    while (!isOver) {
      const limit = LIMITS[requests++ % LIMITS.length]!;
      const work = async (lock: KvLock): Promise<void> => {
        witness.took(lock, limit);
        await kv.txn().if(lock.place).exists().put(lock.place, "done").commit();
        witness.gave(lock);
      };
      await kv.withLock(witness.name, work, { limit, ttlMs: 600_000 });
    }
  };
  const ended = Promise.all(clients.map(takeTurns)).catch((error: unknown) => {
    witness.problem ??= `a turn at the lock has failed: ${error}`;
  });
  return async () => {
    isOver = true;
    await ended;
    return witness;
  };
}
