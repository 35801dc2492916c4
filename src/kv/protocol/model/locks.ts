import { type KvLockWaitArgs, KvStatus } from "../../gen/kv.ts";
import type { Problem } from "../arguments.ts";
import { LOCK_HELD } from "../frozen-texts.ts";
import { PROCEDURES } from "../procedures.ts";
import { refusal } from "../refusal.ts";

// Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
export const PLACE_LOST =
  "the place in the queue is lost: it was not renewed in time, or its key was deleted";

// Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
export const NAMES_TAKEN =
  "data keys have all the names that were tried for the lock's entry; use another name for the lock";

/** A wait for a lock lasts at most this fraction of the queue entry's TTL, so that the caller can renew in time. */
const WAIT_PART = 1 / 2;

/**
 * Returns how many entries at the front of a queue hold the lock. An entry holds it if the number of entries ahead is
 * below its own limit, and below the limit of each of them. No holder therefore sees its own limit exceeded.
 * @param limits  the limits of the first entries, in the order of the queue
 */
export function holderCount(limits: readonly number[]): number {
  let lowest = Number.POSITIVE_INFINITY;
  for (const [ahead, limit] of limits.entries()) {
    lowest = Math.min(lowest, limit);
    if (ahead >= lowest) return ahead;
  }
  return limits.length;
}

/** Whether an entry with this limit holds the lock behind entries with the limits `ahead`. */
export function holdsBehind(ahead: readonly number[], limit: number): boolean {
  return holderCount([...ahead, limit]) > ahead.length;
}

/**
 * Returns the refusal of a request with `onlyIfFree` for a lock that has entries, or undefined if the caller may join.
 * @param firstLimit  the limit of the queue's first entry, if it has one
 * @param hasRoom  whether a new entry would hold the lock beside the existing ones
 */
export function refusalUnlessFree(
  limit: number,
  firstLimit: number | undefined,
  hasRoom: boolean,
): Problem | { readonly status: typeof KvStatus.KV_CONFLICT; readonly message: string } | undefined {
  return (
    otherLimit(firstLimit ?? limit, limit) ?? (hasRoom ? undefined : refusal(KvStatus.KV_CONFLICT, LOCK_HELD))
  );
}

/** Returns a refusal unless the limits are equal. */
export function otherLimit(current: number, requested: number): Problem | undefined {
  if (current === requested) return undefined;
  // Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
  const message = `the lock is in use with a limit of ${current}, but this request has a limit of ${requested}; use the same limit`;
  return refusal(KvStatus.KV_INVALID, message);
}

/** Returns how long a KV_LOCK_WAIT call may block, if the caller's queue entry expires in `validMs`. */
export function patienceOf(args: KvLockWaitArgs, validMs: number): number {
  return Math.min(PROCEDURES.lockWait.waitMs!(args), Math.floor(validMs * WAIT_PART));
}
