/**
 * Defines, validates and copies the arguments of the client's methods before anything is sent. Start reading at the
 * option types in this file, then see `known-options.ts` and `read-arguments.ts` for their validation.
 */
import type { KvBytes } from "./key-value-bytes.ts";

/** Options that every call accepts. */
export interface KvCallOptions {
  /** The timeout for this call, in milliseconds. Overrides `KvClientOptions.timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /**
   * Cancels the call when aborted. The call then fails with `KvCancelledError`, but a write may still be
   * applied.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface KvWriteOptions extends KvCallOptions {
  /**
   * Compare-and-swap: the write is applied only if the key's `modRevision` equals this value. Use 0 to
   * require that the key does not exist.
   */
  readonly ifRevision?: number | undefined;
}

/** A lease, or its id: 16 hex digits. */
export type KvLeaseId = string | { readonly id: string };

/**
 * A put needs only write permission. If the caller may not read the key, a put with `lease`, `ttlMs`, `keepLease` or
 * `ifExists` returns NaN for `prevRevision` and `keyVersion`, unless its condition determines them.
 */
export interface KvPutOptions extends KvWriteOptions {
  /**
   * Attaches the key to a lease, given as an object or an id. The key is deleted when the lease expires or is
   * revoked. By default, a put detaches the key from any previous lease, so the key does not expire.
   */
  readonly lease?: KvLeaseId | undefined;
  /** Makes the key expire after this many milliseconds (2 seconds to 30 days). Cannot be combined with `lease`. */
  readonly ttlMs?: number | undefined;
  /**
   * Keeps the key's lease, so that its expiry does not change. Cannot be combined with `lease` or `ttlMs`.
   * The key must exist. If it is missing or has expired, nothing is written, and a `KvConflictError` is thrown.
   */
  readonly keepLease?: boolean | undefined;
  /** If true, the write is applied only if the key does not exist. Equivalent to `ifRevision: 0`. */
  readonly ifAbsent?: boolean | undefined;
  /** Writes only if the key exists, and otherwise throws a `KvConflictError`. */
  readonly ifExists?: boolean | undefined;
}

export interface KvAddOptions extends KvCallOptions {
  /** Throws a `KvConflictError` instead of creating a missing or expired key. Cannot be combined with `ttlMs`. */
  readonly ifExists?: boolean | undefined;
  /**
   * If the call creates the key, the key expires after this many milliseconds. Later calls do not extend the
   * TTL.
   */
  readonly ttlMs?: number | undefined;
}

export interface KvReadOptions extends KvCallOptions {
  /** Reads the store as it was at this revision. Default: the current revision. */
  readonly revision?: number | undefined;
  /**
   * If true, one server responds from its own data without contacting a quorum, so the result may be stale.
   * By default, reads are linearizable: they reflect every write that completed before the call.
   */
  readonly serializable?: boolean | undefined;
}

export interface KvRangeOptions extends KvReadOptions {
  /** The start of the key range, inclusive. Default: the first key in the store. */
  readonly start?: KvBytes | undefined;
  /** The end of the key range, exclusive. Default: no upper bound. */
  readonly end?: KvBytes | undefined;
  /** Selects the keys with this prefix. Cannot be combined with `start` or `end`. */
  readonly prefix?: KvBytes | undefined;
  /** The maximum number of pairs to return. Default: no limit. */
  readonly limit?: number | undefined;
  /** If true, keys are returned in descending order. */
  readonly reverse?: boolean | undefined;
  /** If true, the keys of lock holders and waiters are included. By default, a range leaves them out. */
  readonly withLocks?: boolean | undefined;
  /** Leaves out the keys of lock holders and waiters, which is the default. Cannot be combined with `withLocks`. */
  readonly withoutLocks?: boolean | undefined;
}

/** Which keys to count. Counting stops at `limit`. */
export type KvCountOptions = Omit<KvRangeOptions, "reverse">;

export interface KvListOptions extends KvRangeOptions {
  /**
   * A single byte, such as `/`, that groups keys like directories. Keys that contain the separator after the
   * prefix are collapsed into one entry (a level), which ends with the separator. By default, keys are not
   * grouped.
   */
  readonly separator?: KvBytes | undefined;
  /**
   * If true, a listing whose revision is compacted midway continues from the same key at the current
   * revision. Each page reports the `revision` that it read. By default, the listing fails with
   * `KvRefusedError` (code `COMPACTED`).
   */
  readonly acrossCompaction?: boolean | undefined;
}

export interface KvReplicasOptions extends KvCallOptions {
  /**
   * How long to wait for the write to reach all servers, in milliseconds, in addition to `timeoutMs`.
   * Default: 0. Maximum: 60,000.
   */
  readonly waitMs?: number | undefined;
}
