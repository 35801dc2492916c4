import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { looksLikePlace } from "../../../kv/protocol/lease.ts";

/** Classifies a key by whether it expires, which decides how bulk commands treat it. */
export type Expiry =
  | "permanent"
  | "expiring"
  /** The key belongs to the holder of a lock or to a waiter, and is not data. */
  | "lock"
  /** The server could not report whether the key had a lease. */
  | "unknown"
  /** The key comes from a file format that has no expiry. */
  | "unrecorded"
  /**
   * The key's expiry is not known, and its name ends with a sequence number, so it may be a lock key or ordinary data.
   */
  | "possibleLock";

/** An entry as `StoreReader` returns it. */
export interface BulkEntry extends KvEntry {
  /** Set for the key of a lock or an election of etcd's own clients. */
  readonly isEtcdLock?: true;
}

/**
 * Classifies a key by its expiry. A key that ends with a sequence number looks like a lock key, so it counts as data
 * only if it is permanent or its lease has an id.
 */
export function expiryOf({ key, lease, isExpiryUnknown, isEtcdLock }: BulkEntry): Expiry {
  if (isEtcdLock) return "lock";
  if (lease?.id !== undefined) return "expiring";
  if (lease !== undefined) return unlessLock(key, "expiring");
  return isExpiryUnknown ? unlessLock(key, "unknown") : "permanent";
}

/** Classifies a key that may have a lease, when nothing else is known about that lease. */
export function unlessLock(key: Uint8Array, expiry: "expiring" | "unknown" | "unrecorded"): Expiry {
  if (!looksLikePlace(key)) return expiry;
  return expiry === "expiring" ? "lock" : "possibleLock";
}

/** Returns the lease id that a key ends with. etcd's clients name a lock key after its lease, without leading zeros. */
export function leaseIdInName(key: Buffer): string | undefined {
  const end = key.toString("latin1", Math.max(0, key.length - 17));
  return /\/([0-9a-f]{12,16})$/.exec(end)?.[1]?.padStart(16, "0");
}

/** Returns true if the key has the form of a lock key, of Sundial or of etcd. */
export function mayBeLock(key: Buffer): boolean {
  return leaseIdInName(key) !== undefined;
}
