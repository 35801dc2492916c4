import { KvStatus } from "../gen/kv.ts";

/**
 * The highest feature level that this release supports. A level is a version of everything on which a cluster's servers
 * must agree: log entries, the storage format, and messages between servers. Each level includes all lower levels.
 *
 *     1   release 0.1.0
 *     2   the longest-idle sessions are archived, which allows many more sessions (`native/state/sessions.ts`)
 *     3   history is compacted (`native/store/removal/history-cleaner.ts`)
 *     4   transactions, which change several keys at once (`native/state/transactions.ts`)
 *     5   leases and locks (`native/state/leases.ts`, `native/state/locks.ts`)
 *     6   release 0.2.0: permissions; a write records which version of them authorized it (`model/access.ts`)
 *     7   an expired lease of 1,000 keys ends with a lock entry of the same id (`native/state/lease-writes.ts`);
 *         the revisions of a restored cluster jump ahead (`record-format/leap.ts`)
 *     8   certificate revocation, stored as denials that do not turn on access control (`model/access.ts`)
 *     9   a put keeps the lease of its key (KV_OP_PUT_KEEP_LEASE)
 *    10   preferred leaders (KV_PREFERRED_LEADER), and RAFT_READ_INDEX_IN_TERM
 *    11   a range deletion spares lock entries (KV_SPARE_LOCKS); the cluster has a secret (KV_CREATE_SECRET)
 *    12   every write carries a time and an author, which are recorded (KV_TIME_AND_AUTHOR, `native/state/stamps/`)
 *    13   lock entries have a reserve beyond the limit on leases (`native/state/limits.ts`)
 *    14   users can be named by a URI (`uri-users.ts`)
 *    15   a lock can have several holders (KV_LOCK_WITH_LIMIT)
 *    16   the entries of a lock can have different limits (`native/handlers/mixed-limits.ts`)
 *
 * To add a feature, raise `FEATURE_LEVEL`, add a line here and in `releases.ts`, and set `since` on the procedures that need it. A cluster
 * moves to a level when one of its features is first requested, provided that every member supports the level
 * (`native/node/feature-levels.ts`).
 */
export const FEATURE_LEVEL = 16;

export const ARCHIVE_LEVEL = 2;
export const COMPACTION_LEVEL = 3;
export const TRANSACTION_LEVEL = 4;
export const LEASE_LEVEL = 5;
export const ACCESS_LEVEL = 6;
export const LATE_TWINS_LEVEL = 7;
export const LEAP_LEVEL = 7;
export const REVOCATION_LEVEL = 8;
export const KEEP_LEASE_LEVEL = 9;
export const SITES_LEVEL = 10;
export const SPARE_LOCKS_LEVEL = 11;
export const SECRET_LEVEL = 11;
export const STAMP_LEVEL = 12;
export const LOCK_RESERVE_LEVEL = 13;
export const URI_USERS_LEVEL = 14;
export const LOCK_LIMIT_LEVEL = 15;
export const MIXED_LIMITS_LEVEL = 16;

/**
 * Returns the status of a write that needs a level which some member does not support. Clients have a fallback for
 * KV_SPARE_LOCKS, so they get the same status as from an older server, instead of a status that makes them retry.
 * Servers rely on that status for KV_CREATE_SECRET, which has the same level. A request for a lock would retry
 * KV_UNAVAILABLE forever, and never show the reason.
 */
export function statusBelowLevel(level: number): typeof KvStatus.KV_INVALID | typeof KvStatus.KV_UNAVAILABLE {
  const isFinal = level === SPARE_LOCKS_LEVEL || level === LOCK_LIMIT_LEVEL;
  return isFinal ? KvStatus.KV_INVALID : KvStatus.KV_UNAVAILABLE;
}
