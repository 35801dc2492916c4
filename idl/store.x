/*
 * store.x: what a Sundial server keeps in LMDB.
 *
 * The file store.mdb holds four databases. Each value is the CRC-32 (zlib's) of the rest, as an unsigned int,
 * and then the XDR form of the type named here.
 *
 *     name        key                                   value
 *     records     the revision, as an unsigned hyper    store_record
 *     sessions    opaque bytes                          store_state_item
 *     staged      opaque bytes                          store_state_item; nothing at all: the state item is gone
 *     meta        the byte 1                            store_meta; of format 4: then a store_history
 *                 the byte 2                            nothing; there only while "staged" counts
 *                 the byte 3                            what the byte 1 usually has, while that has format 5
 *                 the byte 4, a revision, and a number  a piece of a record; the number is an unsigned int from 0
 *
 * On a nearly full disk, a record that needs several pages may be split. Its value in records is then
 * empty, and its pieces, joined in order, give the usual value. While there are pieces, the store_meta at the byte 1 has
 * format 5 and is otherwise zero, so that releases up to 0.4.0 refuse the file.
 *
 * A checkpoint is written in several transactions; the one that writes store_meta makes it count. So records
 * after the revision in store_meta mean nothing, and neither does what is staged, unless meta has the byte 2:
 * then it replaces what is in "sessions". A snapshot of another server comes the same way: its records, as they lie
 * in that server's store, then its state items, and last a store_meta that says where they came from.
 */

const STORE_FORMAT = 3;
const STORE_COMPACTED_FORMAT = 4;   /* as soon as some history was compacted */
const STORE_SPLIT_FORMAT = 5;       /* while some records are split */
const STORE_KEY_MAX = 4096;
const STORE_VALUE_MAX = 1048576;
const STORE_KEYS_FORMAT = 2;
const STORE_ITEM_ID_MAX = 64;
const STORE_ITEM_STATE_MAX = 65536;

enum store_record_kind {
    STORE_PUT = 1,
    STORE_DELETE = 2,           /* value is empty, create_revision and key_version are 0 */
    STORE_PUT_TOGETHER = 3,     /* as the first two, but of a transaction that changed several keys: */
    STORE_DELETE_TOGETHER = 4   /* a store_together follows the record */
};

/* One change of one key. */
struct store_record {
    store_record_kind kind;
    unsigned hyper record_revision;     /* 1, 2, 3, ...: none is left out but by compaction */
    unsigned hyper create_revision;
    unsigned hyper key_version;         /* 1 when the key was created, +1 with each change */
    opaque key<STORE_KEY_MAX>;
    opaque value<STORE_VALUE_MAX>;
};

/*
 * The changes of a transaction have consecutive revisions here. Clients see the last of these as the revision of all
 * the changes, and create_revision uses it too.
 */
struct store_together {
    unsigned int before;                /* how many changes of the same transaction come before this one, */
    unsigned int behind;                /* and how many after it */
};

/* What the server remembers about one client, so that its writes are applied exactly once. */
struct store_state_item {
    opaque id<STORE_ITEM_ID_MAX>;
    opaque state<STORE_ITEM_STATE_MAX>;
};

/*
 * What a session remembers of a transaction. If the client resends it, its reads are repeated at the original revision.
 */
const STORE_BRANCHES_MAX = 16;
const STORE_TEXT_MAX = 1024;

struct store_txn {
    unsigned int status;                /* kv_status */
    unsigned hyper revision;            /* as in kv_txn_ok */
    unsigned hyper before;              /* the revision that the transaction read */
    unsigned int branch;                /* for a lock, the number in the entry's key divided by 2 to the 53rd power */
    unsigned int checksum;              /* CRC-32 of its arguments: reusing a sequence with other arguments is an error */
    unsigned int failed<STORE_BRANCHES_MAX>;
    string message<STORE_TEXT_MAX>;
};

/*
 * The cluster's limits, and the ages of its revisions. Stored as the state item "upkeep" (the ids of client
 * sessions have eight bytes). Likewise, the state item "access" holds the rights, as a kv_access_ok of kv.x, and the
 * state item "secret" holds the bytes of KV_CREATE_SECRET.
 */
const STORE_LIMITS_MAX = 64;
const STORE_MARKS_MAX = 4096;

struct store_limit {
    unsigned int name;                  /* KV_HISTORY_BYTES and others, see kv.x */
    unsigned hyper limit;               /* 0: none */
};

struct store_mark {
    unsigned hyper log_time_ms;
    unsigned hyper revision;            /* of the store at that time */
};

struct store_upkeep {
    store_limit limits<STORE_LIMITS_MAX>;
    store_mark marks<STORE_MARKS_MAX>;  /* the oldest first */
};

/*
 * Leases, a few hundred to a page, each with its last renewal. The pages are stored as state items whose ids
 * are "leases, page " and a number.
 */
const STORE_LEASE_KEYS_MAX = 1000;

enum store_lease_kind {
    STORE_LEASE = 0,
    STORE_LEASE_OF_KEYS = 1,            /* it ends with the last of its keys */
    STORE_PLACE = 2                     /* in the queue of a lock: the id is the revision that created its key,
                                           with the lock's limit minus 1 in the first byte */
};

struct store_lease {
    store_lease_kind kind;
    opaque id[8];
    unsigned int ttl_ms;
    unsigned hyper deadline_ms;         /* in log time */
    unsigned hyper keys<STORE_LEASE_KEYS_MAX>;  /* for each key, the record of its last change */
};

struct store_leases {
    store_lease leases<>;
};

/* From level 17, the leases that a user has granted are in pages whose ids are "granted leases, page " and a number. */
struct store_granted_lease {
    store_lease lease;
    unsigned hyper grantor;             /* the first 53 bits of the SHA-256 of the user's name; 1 in place of 0 */
};

struct store_granted_leases {
    store_granted_lease leases<>;
};

/*
 * The lease history records which replaced or deleted values had a lease. The state item "lease history, page N" holds a
 * bitmap of the records from N * 8 * STORE_LEASED_PAGE_BYTES on, lowest bit first. The state item "lease history" holds the
 * range of revisions for which the bitmaps are complete. The state items "lock history, page N" and "lock history"
 * record in the same way which of these values were lock entries.
 */
const STORE_LEASED_PAGE_BYTES = 512;

struct store_lease_history {
    unsigned hyper first;
    unsigned hyper last;                /* differs from store_meta's revision if an older release has written since */
};

/*
 * The times and authors of changes (stamps), from level 12. A group is a series of consecutive records with the same stamp,
 * and lasts until the next group begins. The state item "stamps from N" holds a page of groups, the first of which
 * begins at record N. After a compaction, each server removes the groups whose records are all gone.
 *
 * A group is three numbers in unsigned LEB128:
 *
 *     its first record, less that of the previous group
 *     its time, less that of the previous group: twice the difference, or -1 - twice the difference if that is negative
 *     its author: 0 is unknown, 1 is an expiry, and 2 + i is users[i]
 *
 * The first group of a page has no predecessor, so its record and time are complete.
 */
const STORE_USER_MAX = 256;
const STORE_STAMP_GROUPS_MAX = 1024;

typedef string store_user<STORE_USER_MAX>;

struct store_stamp_page {
    store_user users<STORE_STAMP_GROUPS_MAX>;
    opaque groups<STORE_ITEM_STATE_MAX>;
};

/* The state item "stamp clock" holds the state from which the next change gets its time. Times count from 1970. */
const STORE_CORRECTIONS_MAX = 256;

/* The clock has moved far ahead of log time, and may turn out to be wrong. */
struct store_clock_jump {
    unsigned hyper from_ms;             /* the time that was expected */
    unsigned hyper log_time_ms;
};

/* The clock came back after a jump. The records up to this revision have at most this time, whatever their groups say. */
struct store_correction {
    unsigned hyper revision;
    unsigned hyper time_ms;
};

struct store_stamp_clock {
    unsigned hyper start_revision;      /* the last revision without a stamp */
    unsigned hyper start_ms;            /* when that revision was current */
    unsigned hyper latest_ms;           /* the time of the last write */
    unsigned hyper latest_log_time_ms;
    store_clock_jump *jump;
    store_correction corrections<STORE_CORRECTIONS_MAX>;    /* both fields increase */
};

/* For a checkpoint that came from another server. The local log holds applied_index, or restarts after it. */
struct store_origin {
    unsigned hyper term;                /* of the other server, at that time or later */
    unsigned hyper log_sequence;        /* of the last record that this server's log had on the disk; see log.x */
};

/* The position of the store. Written in the same transaction as the last record that it covers. */
struct store_meta {
    unsigned int format;
    unsigned hyper log_id;              /* of the write-ahead log beside the store, see log.x */
    unsigned hyper applied_index;       /* of the replicated log */
    unsigned hyper applied_term;
    unsigned hyper revision;
    unsigned hyper log_time_ms;
    unsigned hyper store_hash;          /* over the records 1 to revision */
    unsigned hyper state_items_sum;     /* of the CRC-32s of all state items, so that none can be missing */
    store_origin *origin;               /* null: this server has made the checkpoint itself */
};

/*
 * What compaction has removed. The last change of each key up to "compacted" is kept. A deletion is kept, too, until
 * every member has it in a checkpoint, so that a returning server learns that the key is gone.
 */
struct store_history {
    unsigned hyper compacted;           /* the store cannot be read as of an older revision */
    unsigned hyper cleaned;             /* records superseded up to this revision are removed; the rest will follow */
    unsigned hyper gaps_until;          /* records may be missing up to this revision, but not after it */
    unsigned hyper purged_until;        /* up to here deletions may be missing as well */
    unsigned int hash_low;              /* two words: the state of the store's hash at gaps_until */
    unsigned int hash_high;
    unsigned hyper record_bytes;        /* total size of the records up to store_meta's revision */
    unsigned hyper records;             /* how many there are; 0: nobody has counted */
    unsigned int records_xor;           /* of their CRC-32s, so that none can be missing */
};

/*
 * The file store.keys is an image of the in-memory key index (src/kv/native/store/index/key-image.ts), which saves reading all
 * records at start-up. It can be removed at any time. It holds, in order: pieces of memory of up to 1 MiB each; the
 * places of the keys in key order, as native unsigned ints, in pieces of the same size; optionally, a store_hash_marks
 * after its CRC-32; a store_keys after its CRC-32; and the size of these last two, as an unsigned int.
 */
struct store_piece {
    unsigned int bytes;
    unsigned int checksum;              /* CRC-32 */
};

struct store_hash_mark {
    unsigned hyper revision;
    unsigned int hash_low;              /* two words: the state of the store's hash at revision */
    unsigned int hash_high;
};

/*
 * Earlier states of the hash in store_keys, which spare the removal of history a scan. They hold for a store only if
 * that hash does. Releases up to 1.3.0 do not write them, and read past them.
 */
struct store_hash_marks {
    store_hash_mark marks<>;
};

struct store_keys {
    unsigned int format;
    bool little_endian;
    unsigned hyper revision;            /* all changes up to here are in it, */
    unsigned hyper until;               /* and perhaps some up to here */
    unsigned int hash_low;              /* two words: the state of the store's hash at revision */
    unsigned int hash_high;
    unsigned hyper record_bytes;        /* total size of the records up to revision */
    unsigned int arena_pieces;
    unsigned hyper keys;
    store_piece pieces<>;
};
