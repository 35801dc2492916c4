/*
 * snapshot.x: a file that holds the whole store as of one revision. "kv_client snapshot save" writes it, and
 * "kv_server --restore" begins a new cluster with it.
 *
 * The file is XDR from its first byte to its last:
 *
 *     xdr_snapshot_header(&xdrs, &header);
 *     if (header.format == SNAPSHOT_COMPACTED_FORMAT) xdr_snapshot_history(&xdrs, &history);
 *     for (n = 0; n < header.state_items; n++) xdr_snapshot_item(&xdrs, &item);
 *     do xdr_snapshot_item(&xdrs, &item); while (revision_of(&item) < header.revision);
 *     xdr_snapshot_end(&xdrs, &end);
 *
 * First come the state items, a store_state_item each, then the records from revision 1 on, a store_record each
 * (store.x). If history was compacted, some records are missing, up to history.gaps_until. Each part has a checksum, so
 * that damage can be located. The end has a hash of the whole file, which also identifies the snapshot: servers that
 * are to form a cluster from it compare it. All CRC-32s are those of zlib.
 */

const SNAPSHOT_MAGIC_SIZE = 8;          /* the magic is "sundsnap" */
const SNAPSHOT_FORMAT = 1;
const SNAPSHOT_COMPACTED_FORMAT = 2;
const SNAPSHOT_ITEM_MAX = 2097152;      /* bytes in one item */
const SNAPSHOT_HASH_SIZE = 32;

struct snapshot_header {
    opaque magic[SNAPSHOT_MAGIC_SIZE];
    unsigned int format;
    unsigned hyper cluster;             /* the cluster that the snapshot was taken from */
    unsigned hyper revision;            /* of the last record; the first has revision 1 */
    unsigned hyper store_hash;          /* as in store_meta, see store.x */
    unsigned int state_items;           /* how many there are */
    unsigned hyper state_items_sum;     /* as in store_meta */
    unsigned hyper applied_index;       /* of the cluster's replicated log: the entry that the snapshot ends with ... */
    unsigned hyper applied_term;        /* ... and its term */
    unsigned hyper log_time_ms;
    unsigned int checksum;              /* CRC-32 of the header up to here */
};

/* What is missing, as in store_history. */
struct snapshot_history {
    unsigned hyper compacted;
    unsigned hyper gaps_until;
    unsigned int hash_low;
    unsigned int hash_high;
    unsigned int checksum;              /* CRC-32 of the rest */
};

/* The CRC-32 of the rest, as an unsigned int, and then a store_state_item or a store_record, see store.x. */
typedef opaque snapshot_item<SNAPSHOT_ITEM_MAX>;

struct snapshot_end {
    opaque hash[SNAPSHOT_HASH_SIZE];    /* SHA-256 of all preceding bytes */
};
