import {
  KV_BACKWARDS,
  KV_BY_LEVEL,
  KV_MARK_LOCKS,
  KV_MARK_UNKNOWN_TTL,
  KV_ONLY_LOCKS,
  KV_TIMES_IN_SECONDS,
  KV_WITH_LEASE_NAMES,
  KV_WITH_VALUES,
  KV_WITHOUT_LOCKS,
  type KvStatus,
} from "../gen/kv.ts";

/** The keys with `start` <= key < `end`; an empty `end` means no upper bound. */
export interface KeySpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** The largest encoded result of a call: the size limit of a reply, less room for its RPC header. */
export const RESULT_BYTES_MAX: number = (4 << 20) - 1024;

/** A server's size limits, which are no higher than those in `idl/kv.x`. */
export interface KvLimits {
  readonly valueBytes: number;
  /** Key and value bytes in one answer to KV_RANGE; at least one pair is sent, whatever its size. */
  readonly rangeBytes: number;
}

/** A validation error in a call's arguments, which does not depend on the store's contents. */
export interface Problem {
  readonly status: typeof KvStatus.KV_INVALID | typeof KvStatus.KV_TOO_LARGE;
  readonly message: string;
}

/** Whether a write belongs to a session. An id of eight zero bytes means that it does not. */
export function hasSession({ session }: { readonly session: Uint8Array }): boolean {
  for (let at = 0; at < session.length; at++) if (session[at] !== 0) return true;
  return false;
}

/** Whether a permission entry records a revoked certificate. See `kv_right` in `idl/kv.x`. */
export function isRevocation({ who }: { readonly who: string }): boolean {
  return who.startsWith("cert:");
}

/** The flags that KV_ENTRIES accepts. */
export const ENTRY_FLAGS: number =
  KV_WITH_VALUES |
  KV_WITH_LEASE_NAMES |
  KV_BY_LEVEL |
  KV_BACKWARDS |
  KV_MARK_UNKNOWN_TTL |
  KV_TIMES_IN_SECONDS |
  KV_MARK_LOCKS |
  KV_WITHOUT_LOCKS |
  KV_ONLY_LOCKS;
