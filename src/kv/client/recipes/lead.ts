import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import { signalOf } from "../arguments/read-arguments.ts";
import { Job } from "../calls/job.ts";
import { hasCode } from "../calls/try-failure.ts";
import type { ClientCore } from "../client-core.ts";
import type { KvLock, KvLockOptions } from "../locks/locks.ts";
import { REJECTED_PAUSE_MAX_MS } from "../policy.ts";
import { isCancellation, isDisruption, onlyReflects, wasRejected } from "./lead-errors.ts";

export interface KvLeadOptions extends Pick<KvLockOptions, "ttlMs" | "value"> {
  /** Ends the campaign. A leader's `lock.signal` is aborted, and the lock is released when the callback has ended. */
  readonly signal?: AbortSignal | undefined;
}

const LEAD_OPTIONS: KnownOptions = knownOptions<KvLeadOptions>({
  ttlMs: "value",
  value: "value",
  signal: "value",
});

/** The pause before another campaign, so that a callback that keeps failing does not cause a busy loop. */
const CAMPAIGN_PAUSE_MS = 200;

/** Implements `KvClient.lead`. */
export async function lead<Result>(
  core: ClientCore,
  acquire: (options: KvLockOptions, job: Job) => Promise<KvLock>,
  work: (lock: KvLock) => Promise<Result>,
  options: KvLeadOptions,
): Promise<Result | undefined> {
  const { lifecycle, outages } = core;
  const { ttlMs, value } = LEAD_OPTIONS.check(LEAD_OPTIONS.copy(options));
  lifecycle.requireOpen();
  const stop = lifecycle.controller(signalOf(options));
  const { signal } = stop;
  const job = new Job();
  let previous: KvLock | undefined;
  const join = async (): Promise<KvLock> => {
    // On a gateway, the entry of a lost lock can outlast an outage by its whole TTL, and would block every candidate.
    await previous?.removeEntry(signal, job);
    previous = await acquire({ ttlMs, value, signal }, job);
    return previous;
  };
  try {
    while (!signal.aborted) {
      const lock = await campaign(core, join, signal);
      const outcome = await lifecycle.criticalSections.track(serveTerm(core, lock, work, signal));
      if (outcome?.status === "fulfilled") return outcome.value;
      await outages.pause(wasRejected(outcome?.reason) ? REJECTED_PAUSE_MAX_MS : CAMPAIGN_PAUSE_MS, signal);
    }
  } catch (error) {
    if (!signal.aborted || !isCancellation(error, signal)) throw error;
  } finally {
    stop.abort();
  }
  return undefined;
}

/** Waits for the lock, also during an outage or in a full store. */
async function campaign(
  { outages, world }: ClientCore,
  acquire: () => Promise<KvLock>,
  signal: AbortSignal,
): Promise<KvLock> {
  for (let hasWarned = false; ; hasWarned = true) {
    try {
      return await outages.outlast({ signal, beforeFirstContact: true }, acquire);
    } catch (error) {
      if (!hasCode(error, "NO_SPACE")) throw error;
      const message = `a candidate cannot join the lock's queue, and keeps retrying: ${(error as Error).message}`;
      if (!hasWarned) world.warn?.(message, "SUNDIAL_NO_SPACE");
      await outages.pause(CAMPAIGN_PAUSE_MS, signal);
    }
  }
}

/**
 * Runs `work`, and then releases the lock. Throws only an error that ends the candidacy, and returns undefined for
 * a result that a loss has made void.
 */
async function serveTerm<Result>(
  { lifecycle, world }: ClientCore,
  lock: KvLock,
  work: (lock: KvLock) => Promise<Result>,
  stop: AbortSignal,
): Promise<PromiseSettledResult<Result> | undefined> {
  const stopListening = onAbort(stop, () => lock.interrupt(stop.reason));
  const run = async (): Promise<Result> => {
    // Let the caller count this critical section first, in case `work` starts a shutdown.
    await Promise.resolve();
    stop.throwIfAborted();
    return lock.runCallback(work);
  };
  const [outcome] = await Promise.allSettled([run()]);
  stopListening();
  const wasLost = lock.signal.aborted && lock.signal.reason !== stop.reason;
  // A leader that was told to stop must not wait out an outage. Its release continues in the background.
  await (stop.aborted ? lifecycle.cleanUp(lock.release()) : lock.release());
  const isVoid = wasLost || lock.wasDeleted;
  if (outcome.status === "fulfilled") return isVoid ? undefined : outcome;
  const error: unknown = outcome.reason;
  const wasStopped = stop.aborted && isCancellation(error, stop);
  if (!isVoid && !wasStopped && !isDisruption(error)) throw error;
  if (!onlyReflects(error, stop) && !onlyReflects(error, lock.signal))
    world.warn?.(
      `the leader of ${lock.name} failed during a loss, an outage, a denial or a shutdown: ${process.getBuiltinModule("node:util").inspect(error)}`,
      "SUNDIAL_LEADER_FAILED",
    );
  return outcome;
}
