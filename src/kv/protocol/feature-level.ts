/**
 * The highest feature level that this release can write and replay. A level is a version of everything on which a cluster's servers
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
 *    16   the entries of a lock can have different limits (`native/state/locks.ts`)
 *    17   a lock's queue consists of lock entries only (`native/state/lock-queue.ts`); a lease records who granted it
 *         (`model/lease-rights.ts`); one entry can put several values of a key (KV_PUT_SERIES)
 *
 * The constants below mark where the meaning of stored data changes, so the code that tests them must stay. ADR 14 says
 * what a further level needs.
 */
export const FEATURE_LEVEL = 17;

/** The lowest level at which this release writes. It is that of the previous release. */
export const BASE_LEVEL = 16;

export const ARCHIVE_LEVEL = 2;
export const COMPACTION_LEVEL = 3;
export const LEASE_LEVEL = 5;
export const LATE_TWINS_LEVEL = 7;
export const LEAP_LEVEL = 7;
export const STAMP_LEVEL = 12;
export const LOCK_RESERVE_LEVEL = 13;
export const URI_USERS_LEVEL = 14;
export const MIXED_LIMITS_LEVEL = 16;
export const OWN_QUEUE_LEVEL = 17;
export const GRANTORS_LEVEL = 17;
export const SERIES_LEVEL = 17;
/** From this level on, every member serves KV_CHANGE_MEMBERS_SINCE. */
export const GUARDED_CHANGES_LEVEL = 17;
