/**
 * What servers of one cluster must agree on is numbered: which commands and entries the log can hold, what
 * lies in the store, which fields messages between servers have. A level includes all before it.
 *
 *     1   release 0.1.0
 *     2   sessions that were idle for longest are archived, so that there can be many more of them (`state/sessions.ts`)
 *     3   history is compacted (`store/history-cleaner.ts`)
 *     4   transactions, which change several keys at once (`state/transactions.ts`)
 *     5   leases and locks (`state/leases.ts`, `state/locks.ts`)
 *     6   release 0.2.0: rights, and the version as of which the caller of a write was found to have them (`model/access.ts`)
 *     7   an overdue lease of 1,000 keys ends together with a lock's place of the same id (`state/lease-writes.ts`);
 *         the revisions of a restored cluster leap (`store/format/leap.ts`)
 *     8   certificates are revoked, by denials that do not count as rights (`model/access.ts`)
 *     9   a put keeps the lease of its key (KV_OP_PUT_KEEP_LEASE)
 *    10   preferred leaders (KV_PREFERRED_LEADER), and RAFT_READ_INDEX_IN_TERM
 *
 * Whoever adds something raises `FEATURE_LEVEL`, adds a line here, and puts `since` into the declaration of the
 * procedures that need it. The cluster goes to a level when something of it is first asked for, and every
 * member understands it (`node/feature-levels.ts`).
 */
export const FEATURE_LEVEL = 10;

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
