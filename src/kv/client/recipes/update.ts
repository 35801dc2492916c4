import { orTimeout } from "../../platform/or-timeout.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { throwIfAborted } from "../arguments/read-arguments.ts";
import { KvUnavailableError } from "../errors.ts";
import type { Scope } from "../keys/scope.ts";
import type { Store } from "./store.ts";
import { type KvUpdate, UpdateAttempt } from "./update-attempt.ts";
import { commit, type Footprint, isInRange, type Snapshot } from "./update-commit.ts";
import { type Turn, UpdateQueues } from "./update-queues.ts";

/** The longest pause after a conflict, as a multiple of the attempt's duration and in milliseconds. */
const BACKOFF_MAX_ATTEMPTS = 64;
const BACKOFF_MAX_MS = 2_000;

const queuesOfClients = new WeakMap<Store, UpdateQueues>();

/** Implements `KvClient.update`. */
export async function update<Value, Result>(
  store: Store,
  scope: Scope<Value>,
  work: (tx: KvUpdate<Value>) => Result | Promise<Result>,
  { signal, timeoutMs }: KvCallOptions,
): Promise<Result> {
  const { core } = store;
  const { world } = core;
  const queues = queuesOf(store);
  const endMs = world.nowMs() + (timeoutMs ?? Number.POSITIVE_INFINITY);
  const limits = (): KvCallOptions => {
    throwIfAborted({ signal });
    core.lifecycle.requireOpen();
    const leftMs = endMs - world.nowMs();
    if (leftMs <= 0) throw new KvUnavailableError(`the update was not committed within ${timeoutMs} ms`, []);
    return { signal, timeoutMs: timeoutMs && Math.min(leftMs, timeoutMs) };
  };
  let snapshot: Snapshot | undefined;
  let turn: Turn | undefined;
  try {
    for (let failures = 1; ; failures++) {
      limits();
      const startMs = world.nowMs();
      const attempt: UpdateAttempt<Value> = new UpdateAttempt(store, scope, limits, snapshot);
      const outcome = await attempt.run(work);
      const { footprint, revision = 0 } = attempt;
      if (outcome !== undefined && footprint.writes.size === 0) return outcome.result;
      const contended = turn === undefined ? contendedKeys(footprint) : [];
      const queued = contended.find((name) => queues.has(name));
      snapshot = undefined;
      if (outcome !== undefined && queued === undefined) {
        const committed = await commit(core, footprint, revision, limits);
        snapshot = committed.snapshot;
        if (committed.isApplied) return outcome.result;
      }
      if (contended.length > 0) {
        turn = queues.join(queued ?? changedKey(contended, footprint, snapshot));
        // The wait is limited, so that a callback that hangs does not block other updates.
        const inherited = await orTimeout(world, core.timeoutOf(limits()), turn.ready, signal);
        // Reuse the keys that the previous update in the queue has read, unless they are older than this update's own
        // reads. Older keys could lack writes that had completed before this update began.
        if (inherited !== undefined && inherited.revision >= (snapshot?.revision ?? revision))
          snapshot = inherited;
      } else if (snapshot === undefined || failures % 2 === 0) {
        // Back off before retrying. If the failed commit returned the current values, do so only after every second
        // conflict, because those values become outdated during a pause.
        const backoffMs = (world.nowMs() - startMs) * Math.min(2 ** failures, BACKOFF_MAX_ATTEMPTS);
        const pauseMs = Math.min(backoffMs, BACKOFF_MAX_MS, core.timeoutOf(limits()));
        await core.outages.pause(world.random() * pauseMs, signal);
        snapshot = undefined;
      }
    }
  } finally {
    turn?.leave(snapshot);
  }
}

function queuesOf(store: Store): UpdateQueues {
  if (!queuesOfClients.has(store)) queuesOfClients.set(store, new UpdateQueues());
  return queuesOfClients.get(store)!;
}

/** Returns the keys, and the first keys of the ranges, that an attempt has both read and written. */
function contendedKeys({ reads, ranges, writes }: Footprint): string[] {
  const written = [...writes.keys()];
  const writtenRanges = ranges.filter((range) => written.some((name) => isInRange(range, name)));
  return [...writtenRanges.map(({ start }) => start), ...written.filter((name) => reads.has(name))];
}

/** Returns the key that caused the conflict if it is among `names`, and otherwise the first of them. */
function changedKey(names: readonly string[], { reads }: Footprint, snapshot: Snapshot | undefined): string {
  return (
    names.find((name) => snapshot?.keys.get(name)?.modRevision !== reads.get(name)?.modRevision) ?? names[0]!
  );
}
