import { type KvLockArgs, type KvLockWaitArgs, KvStatus } from "../../gen/kv.ts";
import { LOCK_HELD, lockOf, notAPlaceMessage, queueOf } from "../lease.ts";
import { PROCEDURES } from "../procedures.ts";
import { refusal } from "../refusal.ts";

// Sessions store this message, so it must never be reworded (see `refusal.ts`).
export const PLACE_LOST =
  "the place in the queue is lost: it was not renewed in time, or its key was deleted";

/** A wait for a lock lasts at most this fraction of the queue entry's TTL, so that the caller can renew in time. */
const WAIT_PART = 1 / 2;

/**
 * Returns the error for a request to join a lock's queue, or undefined if the caller may join.
 * @param first  the first key in the queue's range, if any, and whether it has the lease of a lock entry
 */
export function refusalOfPlace(
  { name, onlyIfFree }: Pick<KvLockArgs, "name" | "onlyIfFree">,
  first: { readonly key: Uint8Array; readonly isPlace: boolean } | undefined,
):
  | { readonly status: typeof KvStatus.KV_INVALID | typeof KvStatus.KV_CONFLICT; readonly message: string }
  | undefined {
  if (first === undefined) return undefined;
  if (!first.isPlace || Buffer.compare(lockOf(first.key), name) !== 0)
    return refusal(KvStatus.KV_INVALID, notAPlaceMessage(queueOf(name).start, first.key));
  return onlyIfFree ? refusal(KvStatus.KV_CONFLICT, LOCK_HELD) : undefined;
}

/** Returns how long a KV_LOCK_WAIT call may block, if the caller's queue entry expires in `validMs`. */
export function patienceOf(args: KvLockWaitArgs, validMs: number): number {
  return Math.min(PROCEDURES.lockWait.waitMs!(args), Math.floor(validMs * WAIT_PART));
}
