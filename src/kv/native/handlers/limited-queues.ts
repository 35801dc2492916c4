import { countRefusal } from "../../front/monitor/client-activity.ts";
import type { WatcherSlots } from "../../front/watcher-slots.ts";
import { KV_WAIT_MAX_MS, type KvLockOk } from "../../gen/kv.ts";
import { StoreRecordKind } from "../../gen/store.ts";
import type { Clock } from "../../platform/ports.ts";
import type { KvContext } from "../../protocol/handlers.ts";
import { lockOf, placesOf } from "../../protocol/lease.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { ChangeWaiters, Interest } from "../node/change-waiters.ts";
import { holdingKeys, holdsLock, limitAt } from "../state/lock-queue.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface LimitedQueueParts {
  readonly clock: Clock;
  readonly machine: Pick<StateMachine, "leases" | "store" | "featureLevel">;
  readonly waiters: Pick<ChangeWaiters, "wait">;
  readonly watcherSlots: Pick<WatcherSlots, "enter">;
}

/** The calls that wait for one lock at this server. */
interface WatchedQueue {
  readonly name: Uint8Array;
  /** The functions that end the calls, by place in latin1. A place has several calls if its client has resent one. */
  readonly calls: Map<string, Set<() => void>>;
  /** Ends the wait for the next deletion in the queue. */
  stopWatching: (() => void) | undefined;
}

/**
 * Wakes the lock waiters whose limit is above 1. Any holder can make room, so a waiter cannot watch a
 * single key. The server watches each queue once, and after a deletion wakes the calls of the holders.
 * This never grants a lock: the woken call checks its own position.
 */
export class LimitedQueues {
  private readonly parts: LimitedQueueParts;
  private readonly queues = new Map<string, WatchedQueue>();

  constructor(parts: LimitedQueueParts) {
    this.parts = parts;
  }

  /**
   * Resolves when the place holds the lock or is deleted, after `waitMs`, or when the call cannot wait at this server.
   * @param revision  a revision at which the place was waiting. This server may be ahead of it, or behind it.
   */
  async wait(
    { place, revision }: Pick<KvLockOk, "place" | "revision">,
    waitMs: number,
    context: KvContext,
  ): Promise<void> {
    const { clock, machine, watcherSlots } = this.parts;
    const isDeleted = machine.store.revision >= revision && limitAt(machine, place) === undefined;
    if (isDeleted || holdsLock(machine, place)) return;
    const leave = watcherSlots.enter(context);
    if (leave === undefined) return countRefusal(context);
    const disposers = [leave];
    await new Promise<void>((wake) => {
      disposers.push(this.register(place, wake), clock.after(waitMs, wake), context.onGone(wake));
    });
    for (const dispose of disposers) dispose();
  }

  /** Adds a call to its lock's queue, and returns the function that removes it. */
  private register(place: Uint8Array, wake: () => void): () => void {
    const name = lockOf(place);
    const known = this.queues.get(toLatin1(name));
    const queue: WatchedQueue = known ?? { name, calls: new Map(), stopWatching: undefined };
    const key = toLatin1(place);
    const calls = queue.calls.get(key) ?? new Set();
    queue.calls.set(key, calls.add(wake));
    if (known === undefined) void this.watch(queue);
    return () => {
      calls.delete(wake);
      if (calls.size === 0) queue.calls.delete(key);
      if (queue.calls.size === 0) queue.stopWatching?.();
    };
  }

  /** Follows the deletions in a queue for as long as it has waiting calls. */
  private async watch(queue: WatchedQueue): Promise<void> {
    const { machine, waiters } = this.parts;
    const name = toLatin1(queue.name);
    const deleted: string[] = [];
    const interest: Interest = {
      name: `the queue of ${name}`,
      spans: [placesOf(queue.name)],
      gatherMs: 0,
      wants({ kind, key }) {
        if (kind === StoreRecordKind.STORE_PUT) return false;
        deleted.push(toLatin1(key));
        return true;
      },
    };
    const onUnused = (listener: () => void): (() => void) => {
      queue.stopWatching = listener;
      return () => {
        queue.stopWatching = undefined;
      };
    };
    this.queues.set(name, queue);
    while (queue.calls.size > 0) {
      // Skipping to the current revision loses no turn, because the holders were just read from the current store.
      const { kind } = await waiters.wait(interest, machine.store.revision + 1, KV_WAIT_MAX_MS, onUnused);
      if (kind === "stopping" || kind === "noLeader" || kind === "behind") break;
      wakeCalls(queue, deleted.splice(0));
      wakeCalls(queue, holdingKeys(machine, queue.name).map(toLatin1));
    }
    this.queues.delete(name);
    wakeCalls(queue, queue.calls.keys());
  }
}

function wakeCalls({ calls }: WatchedQueue, places: Iterable<string>): void {
  for (const place of places) for (const wake of calls.get(place) ?? []) wake();
}
