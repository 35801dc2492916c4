import { looksLikePlace } from "../lease.ts";

/** Classifies a key by whether it expires, which decides how bulk changes and undos treat it. */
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

/** The fields of an entry that describe its expiry. */
export interface ExpiryFields {
  readonly key: Buffer;
  readonly isLock: boolean;
  readonly lease: { readonly ttlMs: number } | undefined;
  readonly isExpiryUnknown?: true;
}

export function expiryOf({ key, lease, isExpiryUnknown, isLock }: ExpiryFields): Expiry {
  if (isLock) return "lock";
  if (lease !== undefined) return "expiring";
  return isExpiryUnknown ? unlessLock(key, "unknown") : "permanent";
}

/** Returns "possibleLock" if a key without lease information is named like a lock key, and otherwise `expiry`. */
export function unlessLock(key: Uint8Array, expiry: "unknown" | "unrecorded"): Expiry {
  return looksLikePlace(key) ? "possibleLock" : expiry;
}
