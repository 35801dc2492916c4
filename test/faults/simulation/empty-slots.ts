import { KV_LOCK_LIMIT_MAX } from "../../../src/kv/gen/kv.ts";
import { LimitedQueues } from "../../../src/kv/native/handlers/limited-queues.ts";
import { limitAt } from "../../../src/kv/native/state/lock-queue.ts";
import { violated } from "../../../src/kv/platform/invariant.ts";
import { OWN_QUEUE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { lockOf, startOfPlaces } from "../../../src/kv/protocol/lease.ts";

const LOOK_MS = 50;

/**
 * Asserts that no slot of a lock stays empty while somebody waits: a server must not keep a call waiting whose place
 * holds the lock in that server's own store. This holds under every fault, because it involves no other process.
 */
export function watchForEmptySlots(): void {
  const { wait } = LimitedQueues.prototype;
  LimitedQueues.prototype.wait = function (waiter, ...rest) {
    const { clock, machine } = this["parts"];
    const { place } = waiter;
    // The rise of the level frees the slots of data keys, but wakes nobody. The call then ends after its usual wait.
    const countsData = machine.featureLevel < OWN_QUEUE_LEVEL;
    let hadRoom = false;
    let isWaiting = true;
    const look = (): void => {
      // A timer that became due while the process was paused still runs after it has been cancelled.
      if (!isWaiting) return;
      const { store } = machine;
      const search = store.search({
        start: startOfPlaces(lockOf(place)),
        end: place,
        limit: KV_LOCK_LIMIT_MAX,
        revision: store.revision,
      });
      search.advance(Number.POSITIVE_INFINITY);
      const limitOf = (key: Uint8Array) => (key.length === place.length ? limitAt(machine, key) : undefined);
      const limits = search
        .keys()
        .items.flatMap((key) => limitOf(key) ?? (countsData ? KV_LOCK_LIMIT_MAX : []));
      const ahead = limits.length;
      const limit = Math.min(limitAt(machine, place) ?? 0, ...limits);
      if (hadRoom && ahead < limit) violated("no slot stays empty while somebody waits", { ahead, limit });
      hadRoom = ahead < limit;
      cancel = clock.after(LOOK_MS, look);
    };
    let cancel = clock.after(LOOK_MS, look);
    return wait.call(this, waiter, ...rest).finally(() => {
      isWaiting = false;
      cancel();
    });
  };
}
