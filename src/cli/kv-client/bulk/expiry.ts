import type { KvEntry } from "../../../kv/client/entries.ts";
import { looksLikePlace } from "../../../kv/lease.ts";

/**
 * How long a key lives. A "lock" key belongs to the holder of a lock or to a waiter, and is not data. Expiry is "unknown"
 * if the server could not report it, and "unrecorded" if the key comes from a file format that never has it.
 */
export type Expiry = "permanent" | "expiring" | "lock" | "unknown" | "unrecorded";

/**
 * Classifies a key. A numbered key has the same form as a lock key, so it counts as data only if it is permanent or its
 * lease has an id.
 */
export function expiryOf({ key, lease, isExpiryUnknown }: KvEntry): Expiry {
  if (lease?.id !== undefined) return "expiring";
  if (lease !== undefined) return unlessLock(key, "expiring");
  return isExpiryUnknown ? unlessLock(key, "unknown") : "permanent";
}

/** Classifies a key that may have a lease, when nothing else is known about that lease. */
export function unlessLock(key: Uint8Array, expiry: Exclude<Expiry, "permanent">): Expiry {
  return looksLikePlace(key) ? "lock" : expiry;
}
