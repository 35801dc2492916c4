/*
 * gateway.x: what kv_server --engine=etcd keeps in etcd, under the prefix "__sundial/".
 *
 *     session/HEX     a gateway_write, bound to a lease that ends it
 *     number/XX       in decimal, the last number given to a numbered key or lock whose name has this hash.
 *                     A line feed follows if the writer keeps the records lock/PLACE
 *     number/unindexed  empty; a counter without a line feed was replaced, so lock/PLACE may still lack records
 *     lock/PLACE      empty, bound to the lease of the lock entry with the key PLACE. It can outlast that entry
 *     priority/HEX    empty, bound to a short lease; a starved write has claimed the keys with this CRC-32
 *     access          the rights, a kv_access_ok of kv.x; its version is the key's mod_revision. With URI users, the
 *                     unsigned int 14 follows, which gateways before release 1.1.0 could not decode
 *     lease/HEX       bound to the lease with this id; a gateway granted it while the store had permissions. The value
 *                     is the grantor of store.x in decimal; it is 0 or empty if the user is unknown
 *     ends/HEX        empty, bound to the lease with this id, which was granted with ends_with_keys
 *     ending/HEX      empty, bound to the lease with this id, which has lost its last key and accepts no new keys
 *     limit/PLACE     in decimal, the limit of the lock entry with the key PLACE, if that is above 1. It is created
 *                     in the entry's revision, and bound to the entry's lease, whose id is then odd
 *     epoch           a gateway_epoch; written before the first lock, and replaced after each snapshot restore
 *     grace           a gateway_grace, bound to a lease that ends the grace period after a restore
 *     validity/MS     empty, bound to a lease; while it exists, a lock can have a valid_ms of up to MS (decimal)
 *     secret          random bytes, from which the session and lease for an Idempotency-Key are derived
 *     progress        empty; written so that a watch passes the revisions that a gRPC proxy's namespace hides
 */

/* The cap on valid_ms and the length of the grace period, unless a validity record raises both. It can never be lowered. */
const GATEWAY_VALIDITY_MS = 60000;

/* The last write of a session. It is put by the transaction that writes, so its mod_revision is that of the write. */
struct gateway_write {
    unsigned hyper sequence;        /* comes first, so that etcd can compare it as bytes */
    unsigned int checksum;          /* CRC-32 of the arguments, begun with the number of the procedure */
    unsigned int branch;            /* of a transaction */
    unsigned hyper number;          /* the last number that had been given before */
    unsigned hyper read_revision;   /* of a transaction that changed nothing; else 0 */
    opaque refusal<>;               /* the procedure's result in XDR, unless it was KV_OK */
};

/* Where etcd stood just before the record's own revision. A restored cluster contradicts it. */
struct gateway_epoch {
    unsigned hyper cluster;         /* the low 53 bits of etcd's cluster id */
    unsigned hyper raft_index;      /* the commit index; 0 if etcd did not reveal it */
};

/* While this record exists, no lock is granted. */
struct gateway_grace {
    bool keeps_holders;             /* the restore may have been long ago, so the existing holders keep their locks */
};
