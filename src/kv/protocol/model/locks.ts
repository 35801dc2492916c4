import { type KvLockWaitArgs, KvStatus } from "../../gen/kv.ts";
import { LOCK_HELD } from "../frozen-texts.ts";
import { type LockArgs, lockOf, notAPlaceMessage, queueOf } from "../lease.ts";
import { PROCEDURES } from "../procedures.ts";
import { refusal } from "../refusal.ts";

// Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
export const PLACE_LOST =
  "the place in the queue is lost: it was not renewed in time, or its key was deleted";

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

/** The first key in the range of a lock's queue. */
export interface QueueHead {
  readonly key: Uint8Array;
  /** Whether the key has the lease of a lock entry. */
  readonly isPlace: boolean;
  /** The limit that the request must have. If it is undefined, a request with any limit may join. */
  readonly limit?: number | undefined;
}

/**
 * Returns the error for a request to join a lock's queue, or undefined if the caller may join.
 * @param first  undefined if the queue is empty
 * @param hasRoom  whether a new entry would hold the lock beside the existing ones
 */
export function refusalOfPlace(
  { name, onlyIfFree, limit = 1 }: Pick<LockArgs, "name" | "onlyIfFree" | "limit">,
  first: QueueHead | undefined,
  hasRoom: boolean = false,
):
  | { readonly status: typeof KvStatus.KV_INVALID | typeof KvStatus.KV_CONFLICT; readonly message: string }
  | undefined {
  if (first === undefined) return undefined;
  if (!first.isPlace || Buffer.compare(lockOf(first.key), name) !== 0)
    return refusal(KvStatus.KV_INVALID, notAPlaceMessage(queueOf(name).start, first.key));
  if (first.limit !== undefined && first.limit !== limit)
    return refusal(KvStatus.KV_INVALID, otherLimitMessage(first.limit, limit));
  return onlyIfFree && !hasRoom ? refusal(KvStatus.KV_CONFLICT, LOCK_HELD) : undefined;
}

function otherLimitMessage(current: number, requested: number): string {
  // Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
  return `the lock is in use with a limit of ${current}, but this request has a limit of ${requested}; use the same limit`;
}

/** Returns how long a KV_LOCK_WAIT call may block, if the caller's queue entry expires in `validMs`. */
export function patienceOf(args: KvLockWaitArgs, validMs: number): number {
  return Math.min(PROCEDURES.lockWait.waitMs!(args), Math.floor(validMs * WAIT_PART));
}
