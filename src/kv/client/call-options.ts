import type { KvBytes } from "./key-value-bytes.ts";

/** Options of every call. */
export interface KvCallOptions {
  /** The time-out of this call, instead of `KvClientOptions.timeoutMs`. */
  readonly timeoutMs?: number;
  /**
   * Aborting it cancels the call, which fails with `KvCancelledError`. A write may nevertheless be applied.
   */
  readonly signal?: AbortSignal;
}

export interface KvWriteOptions extends KvCallOptions {
  /** Write only if this is the revision that last changed the key; 0: only if there is no such key. */
  readonly ifRevision?: number;
}

/** A lease, or its id: 16 hex digits. */
export type KvLeaseId = string | { readonly id: string };

/**
 * A put needs only write permission. If the caller may not read the key, a put with `lease`, `ttlMs`, `keepLease` or
 * `ifExists` returns NaN for `prevRevision` and `keyVersion`, unless its condition determines them.
 */
export interface KvPutOptions extends KvWriteOptions {
  /**
   * The lease with which the key goes away, or its `id`. Default: none, and the key stays, even if it was put
   * with one before.
   */
  readonly lease?: KvLeaseId;
  /** The key goes away after this many milliseconds, from 2 seconds to 30 days, unless there is a `lease`. */
  readonly ttlMs?: number;
  /**
   * Keeps the key's lease, so that its expiry does not change. Cannot be combined with `lease` or `ttlMs`.
   * Use it with `ifExists`: otherwise, a key that has just expired is created again and never expires.
   */
  readonly keepLease?: boolean;
  /** True: write only if there is no such key; instead of `ifRevision: 0`. */
  readonly ifAbsent?: boolean;
  /** Writes only if the key exists, and otherwise throws a `KvConflictError`. */
  readonly ifExists?: boolean;
}

export interface KvAddOptions extends KvCallOptions {
  /** Throws a `KvConflictError` instead of creating a missing or expired key. Cannot be combined with `ttlMs`. */
  readonly ifExists?: boolean;
  /** If the call creates the key, it goes away after this many milliseconds. Later calls do not prolong that. */
  readonly ttlMs?: number;
}

export interface KvReadOptions extends KvCallOptions {
  /** Read the store as it was at this revision. Default: as it is now. */
  readonly revision?: number;
  /**
   * True: one server answers by itself, without a majority, and may miss the
   * latest writes. Default: false, the answer holds all that was written before the call (linearizable).
   */
  readonly serializable?: boolean;
}

export interface KvRangeOptions extends KvReadOptions {
  /** The first key. Default: that of the store. */
  readonly start?: KvBytes;
  /** The first key that is not wanted. Default: the range goes to the end of the store. */
  readonly end?: KvBytes;
  /** Only keys that begin with this; instead of `start` and `end`. */
  readonly prefix?: KvBytes;
  /** The most pairs to return. Default: all. */
  readonly limit?: number;
  /** True: from the last key to the first. */
  readonly reverse?: boolean;
}

/** Which keys to count. Counting stops at `limit`. */
export type KvCountOptions = Omit<KvRangeOptions, "reverse">;

export interface KvListOptions extends KvRangeOptions {
  /**
   * One byte, such as `/`. Keys that contain it after the prefix collapse into one entry, a level, which ends
   * at the separator. Default: each key is its own entry.
   */
  readonly separator?: KvBytes;
  /**
   * True: if the revision that is read is compacted before the end, the list goes on from the same place as
   * of now; the `revision` of the answers tells. Default: fails with a `KvRefusedError` `COMPACTED`.
   */
  readonly acrossCompaction?: boolean;
}

export interface KvReplicasOptions extends KvCallOptions {
  /**
   * How long to wait for all servers to have the write, in milliseconds, on top of `timeoutMs`. Default: 0;
   * at most 60 000.
   */
  readonly waitMs?: number;
}
