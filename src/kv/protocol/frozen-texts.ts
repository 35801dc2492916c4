/**
 * The texts that released servers or clients match. **They are frozen:** rewording one would break those programs.
 * Add no further text here. A new decision needs a status or a field.
 *
 * The messages that `Write.decide` returns while a log entry is applied are frozen too. The session stores the message,
 * so its length determines when the session archive is full, and therefore whether a later write is applied. Servers
 * with different wording could diverge. `test/kv/protocol/refusal.test.ts` pins both kinds.
 */

/** Begins the message for a compacted revision, for which KV_GET and KV_RANGE return KV_INVALID. */
export const HISTORY_COMPACTED = "history was compacted";

/** Part of the message for an increment of a value that is not an integer. `kv_client incr` matches it. */
export const NOT_A_WHOLE_NUMBER = "not a whole number";

/** The message of a server that has never been in a cluster. `kv_client` matches it. */
export const NOT_FORMED = "the cluster is not formed yet: the servers have not all found each other";

/** The message for a reused sequence number. The HTTP API matches it, also in a reply from the leader. */
export const OTHER_CALL =
  "the session has used this sequence for another call: each new call needs the next sequence";

/** Begins a gateway's message for a request that etcd has denied, whose status is KV_INVALID. */
export const ETCD_DENIED = "etcd denied permission to the gateway's user";

/** The message for a lock that is held. */
export const LOCK_HELD = "somebody else holds the lock";

/** Stands between the software and the release in the version that a server with a hold reports to its peers. */
export const HOLD_MARK = " with --compatible-with=";
