/*
 * kv.x: the Sundial key-value service.
 *
 * A cluster of servers holds one map of keys to values. Every server answers every procedure, so a client need not know
 * which server is the leader. A stub that rpcgen generates from this file is a sufficient client:
 *
 *     kv_get_args args = { .key = { strlen("mykey"), "mykey" } };
 *     kv_get_res *res = kv_get_1(&args, clnt);
 *     if (res && res->result.status == KV_OK) ...
 *
 * Each write gives the whole store a new revision, greater than all earlier ones. A pair records the revision that
 * created it and the one that last changed it, and the store can be read as it was at an older revision.
 *
 * 64-bit numbers, including revisions and sequences, must be below 2^53. Larger ones get GARBAGE_ARGS.
 *
 * The procedures are listed below in the order of this file, and are numbered at its end. A server returns
 * PROC_UNAVAIL for a procedure that it does not support (docs/operations/upgrading.md).
 *
 *     Pairs              KV_PUT, KV_PUT_SERIES (several values of one key), KV_DELETE, KV_GET, KV_RANGE
 *     Lists and history  KV_LIST (keys and counts), KV_ENTRIES (sizes and expiry), KV_HISTORY (the changes of a key),
 *                        KV_LIST_DATA (KV_LIST without lock entries)
 *     Transactions       KV_TXN
 *     Watches            KV_WATCH
 *     Times and authors  KV_STAMPS (of keys), KV_REVISION_AT (the revision for a time), KV_LOG (recent revisions)
 *     Leases             KV_LEASE_GRANT, KV_LEASE_RENEW, KV_LEASE_REVOKE, KV_LEASES, KV_LEASE_KEYS
 *     Locks              KV_LOCK, KV_LOCK_WAIT, KV_LOCK_WITH_LIMIT (several holders), KV_LOCK_HOLDERS
 *     Servers            KV_STATUS, KV_REPLICAS (replica count), KV_METRICS, KV_JOURNAL (recent events),
 *                        KV_STORAGE (the data directory), KV_ROUND_TRIPS, KV_MEMBERS, KV_CHANGE_MEMBERS,
 *                        KV_CHANGE_MEMBERS_SINCE, KV_MOVE_LEADER
 *     Clients            KV_CLIENTS (who uses a server)
 *     Limits             KV_COMPACT, KV_SETTINGS, KV_CHANGE_SETTINGS, KV_RESOURCES (their use)
 *     Snapshots          KV_SNAPSHOT_OPEN, KV_SNAPSHOT_READ, KV_SNAPSHOT_HISTORY
 *     Permissions        KV_ACCESS, KV_CHANGE_ACCESS, KV_WHOAMI, KV_IDENTITY, KV_CREATE_SECRET (only for servers)
 */

const KV_KEY_MAX = 4096;            /* bytes in a key; a key has at least 1 */
const KV_VALUE_MAX = 1048576;       /* bytes in a value */
const KV_RANGE_MAX = 1000;          /* pairs in one response to KV_RANGE */
const KV_SESSION_SIZE = 8;          /* bytes in a session id */
const KV_SESSION_MIN_MS = 300000;   /* a session lives at least this long after its last write */
const KV_WAIT_MAX_MS = 60000;       /* the longest wait that a call may ask for */
const KV_MEMBERS_MAX = 64;          /* servers in a cluster */
const KV_TEXT_MAX = 1024;           /* bytes in a human-readable text */
const KV_ITEM_MAX = 2097152;        /* bytes in one item of a snapshot */
const KV_ITEMS_MAX = 65536;         /* items in one response to KV_SNAPSHOT_READ */
const KV_SPANS_MAX = 64;            /* key ranges (spans) in one call */
const KV_EVENTS_MAX = 1000;         /* changes in one response to KV_WATCH */

typedef opaque kv_key<KV_KEY_MAX>;
typedef opaque kv_value<KV_VALUE_MAX>;
typedef unsigned hyper kv_revision;

/*
 * A session makes writes happen exactly once. Generate eight random bytes (getrandom(2) will do), send the first write
 * with sequence 1, the next with 2, and so on, one write at a time. If a reply is lost, resend the write with the same
 * sequence, to any server: you get the original result, and the write is not applied again. Stop retrying after
 * KV_SESSION_MIN_MS. If you give up on the write with sequence 1, start a new session for the next write. To make sure that
 * a write which you gave up is not applied later, send an empty KV_TXN with its session and sequence. Eight zero bytes
 * mean "no session": such a write is applied every time it arrives.
 */
typedef opaque kv_session[KV_SESSION_SIZE];

/* A lease id (see KV_LEASE_GRANT): eight random bytes chosen by the lease's owner. All zeros mean "no lease". */
typedef opaque kv_lease[8];

/*
 * The outcome of a call. Every status except KV_OK and KV_UNCERTAIN means that this call changed nothing.
 *
 * If an earlier attempt got no reply or KV_UNCERTAIN, only KV_OK, KV_NOT_FOUND, KV_CONFLICT and KV_INVALID are final.
 * After any other status, the earlier attempt may still be applied.
 *
 * Procedures 0 to 16 never return a status greater than KV_UNSAFE. For a compacted revision they return KV_INVALID
 * with a message that begins with "history was compacted". Clients can rely on that prefix. The wording of other
 * messages may change.
 */
enum kv_status {
    KV_OK = 0,
    KV_NOT_FOUND = 1,           /* no such key */
    KV_CONFLICT = 2,            /* the condition of the write does not hold */
    KV_INVALID = 3,             /* invalid arguments, for example an empty key */
    KV_TOO_LARGE = 4,           /* more than this server is configured to accept */
    KV_NO_SPACE = 5,            /* the servers' disks or memory are full; reads still work */
    KV_BUSY = 6,                /* the server is overloaded; retry after a short delay */
    KV_UNAVAILABLE = 7,         /* this server cannot reach a quorum; retry, possibly on another server */
    KV_UNCERTAIN = 8,           /* the write may or may not have been applied; resend it with the same sequence */
    KV_SESSION_EXPIRED = 9,     /* the session is unknown and the sequence is not 1: start a new session */
    KV_SEQUENCE_OLD = 10,       /* the session has already sent a write with a higher sequence */
    KV_FUTURE_REVISION = 11,    /* the store has not reached the revision asked for */
    KV_UNSAFE = 12,             /* the change could leave the cluster without a quorum */
    KV_COMPACTED = 13,          /* the revision was compacted, or was skipped by a restore. After a compaction, the
                                   message gives the oldest readable revision */
    KV_GONE = 14,               /* the lease or the lock queue entry has expired, was removed, or never existed */
    KV_OTHER_CLUSTER = 15,      /* the server does not belong to the cluster named in the call */
    KV_NO_STAMPS = 16           /* the call needs the times or authors of changes, and the server records none */
};

/* Identifies the server that answered, and how up to date it was. */
struct kv_header {
    unsigned hyper cluster;
    unsigned int server;        /* the server's id; 0 for a gateway to etcd (see docs/operations/etcd.md for the differences) */
    unsigned hyper term;        /* the Raft term, which increases with each change of leader */
    kv_revision revision;       /* the revision of the whole store */
};

/* --- Pairs -------------------------------------------------------------------------------------------------------- */

struct kv_pair {
    kv_key key;
    kv_value value;
    kv_revision create_revision;
    kv_revision mod_revision;
    unsigned hyper key_version;     /* 1 when the key was created, +1 with each change */
};

/* A write can be conditional on the current state of its key. */
enum kv_when {
    KV_ALWAYS = 0,
    KV_IF_REVISION = 1          /* compare-and-swap: the key must have this mod_revision, or not exist if it is 0 */
};

union kv_condition switch (kv_when when) {
case KV_ALWAYS:
    void;
case KV_IF_REVISION:
    kv_revision mod_revision;
};

struct kv_put_args {
    kv_session session;
    unsigned hyper sequence;
    kv_key key;
    kv_value value;
    kv_condition condition;
};

struct kv_put_ok {
    kv_revision revision;           /* the revision that this write created */
    kv_revision prev_revision;      /* mod_revision of the replaced pair, or 0 if the key is new */
    unsigned hyper key_version;
};

union kv_put_result switch (kv_status status) {
case KV_OK:
    kv_put_ok ok;
case KV_CONFLICT:
    kv_revision mod_revision;       /* the key's actual mod_revision, or 0 if the key does not exist */
default:
    string message<KV_TEXT_MAX>;    /* one human-readable line */
};

struct kv_put_res {
    kv_header header;
    kv_put_result result;
};

/*
 * KV_PUT_SERIES puts several values of one key, in order and without a condition. Each put has its own revision, and no
 * other write comes between them. The result is that of the first put: add 1 to its revision and key_version for each
 * further one. If the call is refused, nothing is written.
 *
 * The values, each counted together with the key, may have KV_VALUE_MAX bytes in all. A gateway, and a cluster below
 * feature level 17, return PROC_UNAVAIL.
 */
const KV_SERIES_MAX = 1000;         /* values in one call; at least one is required */

struct kv_put_series_args {
    kv_session session;
    unsigned hyper sequence;
    kv_key key;
    kv_lease lease;                 /* as in kv_op: the lease to attach the key to, or zeros for no lease */
    kv_value values<KV_SERIES_MAX>;
};

struct kv_delete_args {
    kv_session session;
    unsigned hyper sequence;
    kv_key key;
    kv_condition condition;
};

struct kv_delete_ok {
    kv_revision revision;           /* the revision that this write created */
    kv_revision prev_revision;      /* mod_revision of the deleted pair */
};

/* Deleting a key that does not exist returns KV_NOT_FOUND and creates no revision. */
union kv_delete_result switch (kv_status status) {
case KV_OK:
    kv_delete_ok ok;
case KV_CONFLICT:
    kv_revision mod_revision;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_delete_res {
    kv_header header;
    kv_delete_result result;
};

/* How up to date a read must be. */
enum kv_consistency {
    KV_LINEARIZABLE = 0,    /* sees every write acknowledged before the read began; needs a majority */
    KV_SERIALIZABLE = 1     /* may be stale; served from this server's own data, even without a quorum */
};

struct kv_get_args {
    kv_key key;
    kv_revision revision;           /* the revision to read at, or 0 for the current revision */
    kv_consistency consistency;
};

union kv_get_result switch (kv_status status) {
case KV_OK:
    kv_pair pair;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_get_res {
    kv_header header;
    kv_get_result result;
};

/*
 * The pairs with start <= key < end, in byte order. An empty start means no lower bound, an empty end no upper bound.
 * To read all keys with a prefix, set end to the prefix with its last byte incremented.
 */
struct kv_range_args {
    kv_key start;
    kv_key end;
    unsigned int limit;             /* maximum number of pairs; 0: KV_RANGE_MAX */
    kv_revision revision;           /* the revision to read at, or 0 for the current revision */
    kv_consistency consistency;
};

/*
 * A large response may stop before the limit. When more is true, call again with the same revision, and with start set to
 * the last key followed by a zero byte.
 */
struct kv_range_ok {
    kv_pair pairs<KV_RANGE_MAX>;
    bool more;
    kv_revision revision;           /* the revision that was read */
};

union kv_range_result switch (kv_status status) {
case KV_OK:
    kv_range_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_range_res {
    kv_header header;
    kv_range_result result;
};

/* --- Lists and history -------------------------------------------------------------------------------------------- */

struct kv_span { kv_key start; kv_key end; };

/*
 * KV_LIST reads a key range (span), bounded as in KV_RANGE: forwards or backwards, with or without values, by level, or
 * as a count of keys. The cost of a call is proportional to the size of its response.
 *
 * Listing by level shows keys as ls shows files. Keys that are equal up to and including a separator collapse into one
 * entry, which ends with that separator. Separators in the prefix that a key shares with the start of the span are
 * ignored. With the keys a, dir/b, dir/c and dir/sub/d, and the separator '/':
 *
 *     the whole store             a, dir/
 *     from "dir/" to "dir0"       dir/b, dir/c, dir/sub/
 *
 * So an entry with a separator at its end is a level, unless it is the start of the span itself.
 *
 * KV_LIST_DATA has the same arguments and results, but leaves out lock entries (see KV_LOCK), and levels that contain
 * nothing else.
 */
enum kv_list_what {
    KV_LIST_PAIRS = 0,          /* keys with their values */
    KV_LIST_KEYS = 1,           /* keys only */
    KV_LIST_LEVELS = 2,         /* keys only, by level */
    KV_LIST_COUNT = 3           /* only the number of keys */
};

struct kv_list_args {
    kv_span span;
    kv_list_what what;
    bool backwards;                 /* the last key comes first */
    unsigned int separator;         /* for KV_LIST_LEVELS: a byte, such as '/' */
    unsigned int limit;             /* maximum number of pairs or keys; 0: KV_RANGE_MAX, or no limit for a count */
    kv_revision revision;           /* the revision to read at, or 0 for the current revision */
    kv_consistency consistency;
    kv_key from;                    /* empty at first; to continue, the previous response's next */
};

/*
 * A response that grows large or takes long may stop before the limit, and may even have no entries. If next is not
 * empty, there is more: call again with from = next, the revision of this response, and the other arguments unchanged.
 */
struct kv_list_ok {
    kv_pair pairs<KV_RANGE_MAX>;    /* for KV_LIST_PAIRS */
    kv_key keys<KV_RANGE_MAX>;      /* for KV_LIST_KEYS and KV_LIST_LEVELS */
    unsigned hyper count;           /* the number of pairs or keys in this response */
    kv_key next;
    kv_revision revision;           /* the revision that was read */
};

union kv_list_result switch (kv_status status) {
case KV_OK:
    kv_list_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_list_res {
    kv_header header;
    kv_list_result result;
};

/*
 * KV_ENTRIES reads or lists keys as KV_LIST does, and also returns the size of each value and its expiry.
 *
 * Any client that may read a key receives the remaining time of its lease. Only administrators receive the lease id,
 * because any writer that knows the id can renew the lease.
 *
 * If a pair with a lease has expired or been replaced since the revision that is read, its times may no longer be known.
 * Then ttl_ms is KV_LEASE_MIN_MS and left_ms is 0. Releases up to 0.3.0 did not record whether a replaced pair had a
 * lease. For such a pair, ttl_ms is KV_TTL_UNKNOWN if the call sets KV_MARK_UNKNOWN_TTL, and 0 otherwise.
 */
const KV_WITH_VALUES = 1;
const KV_WITH_LEASE_NAMES = 2;      /* ignored unless the caller is an administrator */
const KV_BY_LEVEL = 4;              /* as KV_LIST_LEVELS */
const KV_BACKWARDS = 8;
const KV_MARK_UNKNOWN_TTL = 16;     /* report an unknown expiry as KV_TTL_UNKNOWN */
const KV_TIMES_IN_SECONDS = 32;     /* ttl_ms and left_ms are in seconds, rounded up. Use it if ttl_ms is 0xffffffff,
                                       which stands for any longer etcd lease */
const KV_MARK_LOCKS = 64;           /* set KV_LOCK_MARK in the value_size of each lock entry */
const KV_WITHOUT_LOCKS = 128;       /* leave out lock entries, as KV_LIST_DATA does */
const KV_ONLY_LOCKS = 256;          /* leave out everything else. Servers of release 2.0 return KV_INVALID */

const KV_TTL_UNKNOWN = 1;
const KV_LOCK_MARK = 0x40000000;    /* a bit that no real size has */

struct kv_entries_args {
    kv_span span;                   /* as in KV_RANGE; if end equals start and is not empty: that key only */
    unsigned int flags;             /* bitwise OR of the flags above */
    unsigned int separator;         /* for KV_BY_LEVEL: a byte, such as '/' */
    unsigned int limit;             /* maximum number of entries; 0: KV_RANGE_MAX */
    kv_revision revision;           /* the revision to read at, or 0 for the current revision */
    kv_consistency consistency;
    kv_key from;                    /* empty at first; to continue, the previous response's next */
};

struct kv_entry {
    kv_pair pair;                   /* the value is empty without KV_WITH_VALUES. For a level, only the key is set,
                                       and all other fields are 0 */
    unsigned int value_size;
    kv_lease lease;                 /* zeros if there is no lease, its id is withheld, or the key is a lock queue
                                       entry */
    unsigned int ttl_ms;            /* the TTL of the lease, or 0 if the key does not expire */
    unsigned int left_ms;           /* the time until the key expires, unless its lease is renewed */
};

/* If next is not empty, there is more: continue as with KV_LIST. */
struct kv_entries_ok {
    kv_entry entries<KV_RANGE_MAX>;
    kv_key next;
    kv_revision revision;           /* the revision that was read */
};

union kv_entries_result switch (kv_status status) {
case KV_OK:
    kv_entries_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_entries_res {
    kv_header header;
    kv_entries_result result;
};

enum kv_event_kind {
    KV_EVENT_PUT = 0,
    KV_EVENT_DELETE = 1
};

struct kv_event {
    kv_event_kind kind;
    kv_pair pair;                   /* mod_revision is the revision of the change; a delete sets only mod_revision
                                       and key */
    kv_pair *previous;              /* NULL if there was none, or it is no longer known, too large or not requested */
};

/*
 * KV_HISTORY lists the changes of one key, newest first, deletions included. The cost of a call is proportional to the
 * size of its response.
 */
struct kv_history_args {
    kv_key key;
    unsigned int limit;             /* maximum number of changes; 0: KV_EVENTS_MAX */
    kv_revision revision;           /* the newest revision to report, or 0 for the current revision. To continue,
                                       pass the previous response's next */
    kv_consistency consistency;
};

struct kv_history_ok {
    kv_event events<KV_EVENTS_MAX>; /* without previous pairs */
    kv_revision next;               /* the revision to continue at, or 0 if there are no older changes */
    bool cut_off;                   /* set with next = 0 if older changes may have been compacted */
};

union kv_history_result switch (kv_status status) {
case KV_OK:
    kv_history_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_history_res {
    kv_header header;
    kv_history_result result;
};

/* --- Transactions ------------------------------------------------------------------------------------------------- */

/*
 * KV_TXN changes several keys atomically. A transaction is a list of branches, and only the first branch whose checks
 * all hold is executed. Each branch says "if this holds, do that"; a final branch without checks is the "else".
 *
 * This moves a job from one queue to another, unless another client was faster or the target key exists:
 *
 *     kv_check checks[] = {
 *         { .key = from, .number = job->mod_revision },
 *         { .key = to },
 *     };
 *     kv_op ops[] = {
 *         { .kind = KV_OP_DELETE, .key = from },
 *         { .kind = KV_OP_PUT, .key = to, .value = job->value },
 *         { .kind = KV_OP_ADD, .key = { 5, "moved" }, .number = 1 },
 *     };
 *     kv_branch branch = { .checks = { 2, checks }, .ops = { 3, ops } };
 *     kv_txn_args args = { .sequence = ++sequence, .branches = { 1, &branch } };
 *     memcpy(args.session, session, sizeof args.session);
 *
 * Fields that a check or an operation does not use must be empty or 0. Otherwise the call returns KV_INVALID, with a
 * message that names the field. KV_INVALID, KV_TOO_LARGE and KV_CONFLICT change nothing. A transaction costs as much as
 * a write, even if it only reads.
 */
const KV_BRANCHES_MAX = 16;         /* branches in one call; at least one is required */
const KV_OPS_MAX = 1000;            /* operations in one call, checks in one call, and keys that one call changes */
const KV_LOOKS_MAX = 10000;         /* keys or changes that one call examines; see KV_SPAN_CHANGE */

/*
 * What a check compares. For a missing key, all numbers are 0 and no value compares equal. However, KV_LESS and
 * KV_AT_MOST never hold for the revisions of a missing key; otherwise "not changed since" would hold for a key that has
 * been deleted.
 */
enum kv_field {
    KV_MOD_REVISION = 0,            /* the default, so a check that sets only key means "this key does not exist" */
    KV_CREATE_REVISION = 1,
    KV_KEY_VERSION = 2,
    KV_VALUE = 3,                   /* compared byte by byte; more than 16 MiB in one call is KV_TOO_LARGE */
    KV_NUMBER = 4,                  /* the value as a decimal number, as written by KV_OP_ADD */
    KV_SPAN_COUNT = 5,              /* how many keys there are from key to end, as in KV_RANGE */
    KV_SPAN_CHANGE = 6,             /* the revision of the last change in that span, deletions included. KV_COMPACTED if
                                       that is no longer known. KV_TOO_LARGE if both the keys in the span and the changes
                                       since the given revision exceed KV_LOOKS_MAX */
    KV_KEY_LEASE = 7                /* the lease that the key is bound to: value holds its eight bytes, or is empty for "no
                                       lease". KV_EQUAL and KV_NOT_EQUAL only */
};

enum kv_relation {
    KV_EQUAL = 0,
    KV_NOT_EQUAL = 1,
    KV_LESS = 2,                    /* the field is less than the check's number or value */
    KV_GREATER = 3,
    KV_AT_MOST = 4,                 /* with KV_SPAN_CHANGE and the revision of a read: "unchanged since I read it" */
    KV_AT_LEAST = 5
};

struct kv_check {
    kv_field field;
    kv_relation relation;
    kv_key key;
    kv_key end;                     /* for KV_SPAN_COUNT and KV_SPAN_CHANGE */
    hyper number;                   /* for all fields except KV_VALUE and KV_KEY_LEASE */
    kv_value value;                 /* for KV_VALUE and KV_KEY_LEASE */
};

/* The first four have the numbers of KV_PUT, KV_GET, KV_DELETE and KV_RANGE. */
enum kv_op_kind {
    KV_OP_NONE = 0,                 /* kind was left unset: KV_INVALID */
    KV_OP_PUT = 1,
    KV_OP_GET = 2,                  /* a call can get one value, or up to KV_VALUE_MAX bytes; more is KV_TOO_LARGE */
    KV_OP_DELETE = 3,               /* deletes a key; a missing key is not an error */
    KV_OP_RANGE = 4,                /* reads from key to end, as in KV_RANGE; at most `number` pairs, 0: KV_RANGE_MAX */
    KV_OP_DELETE_SPAN = 5,          /* deletes from key to end (end must not be empty); at most `number` keys, 0: all */
    KV_OP_ADD = 6,                  /* adds `number` to the key's decimal value; a missing key counts as 0 */
    KV_OP_PUT_NUMBERED = 7,         /* creates a key that consists of key and an increasing number in 16 hex digits.
                                       This lets many callers append to one queue without conflicts */
    KV_OP_PUT_KEEP_LEASE = 8        /* a put that keeps the key's lease. A missing or expired key is created without a
                                       lease, so check that the key exists */
};

/*
 * If the value of a KV_OP_DELETE_SPAN is the single byte KV_SPARE_LOCKS, the operation neither deletes nor counts lock
 * entries. The call returns KV_TOO_LARGE if it would have to pass over more than KV_LOOKS_MAX of them.
 */
const KV_SPARE_LOCKS = 1;

/*
 * Operations run in order, and each sees the effects of the earlier ones. Only the net effect is recorded: a call makes
 * at most one change to each key.
 *
 * KV_OP_ADD with number 0 only reads. KV_OP_ADD returns KV_INVALID if the value is not a number, or the sum is not
 * within 2^53. Always use it with a session: otherwise a resent call adds twice.
 *
 * KV_OP_ADD keeps the key's lease. To implement an expiring counter, such as a rate limit, first add with a check that
 * the key exists. If that returns KV_CONFLICT, grant a lease with ends_with_keys and send two branches. The first
 * branch checks that the key does not exist, puts "0" with the lease, and adds. The second branch only adds.
 */
struct kv_op {
    kv_op_kind kind;
    kv_key key;
    kv_key end;
    kv_value value;
    hyper number;
    kv_lease lease;                 /* for puts: the lease to attach the key to, or zeros for no lease. The call
                                       returns KV_GONE if the lease does not exist */
};

struct kv_branch {
    kv_check checks<KV_OPS_MAX>;
    kv_op ops<KV_OPS_MAX>;
};

struct kv_txn_args {
    kv_session session;
    unsigned hyper sequence;
    kv_branch branches<KV_BRANCHES_MAX>;
};

struct kv_op_result {
    kv_pair pairs<KV_RANGE_MAX>;    /* KV_OP_GET: one or none; KV_OP_RANGE: KV_VALUE_MAX bytes in one call, or one pair */
    bool more;                      /* KV_OP_RANGE, KV_OP_DELETE_SPAN: the span has more keys than were read or deleted */
    hyper number;                   /* the new value for KV_OP_ADD, the number of deleted keys for KV_OP_DELETE and
                                       KV_OP_DELETE_SPAN, or the assigned number for KV_OP_PUT_NUMBERED */
};

/*
 * All changes of a call share one revision. The next revision is greater, but not always by 1.
 *
 * A resent call gets the same response, but its results may be empty. This happens if history was compacted in the
 * meantime, or if the ranges that it reads have gained too many keys for the server to skip in time.
 */
struct kv_txn_ok {
    unsigned int branch;            /* index of the branch that was executed; check it if there is an "else" */
    kv_revision revision;           /* the revision created; if nothing changed, the revision that was read */
    kv_op_result results<KV_OPS_MAX>;   /* one for each operation */
};

union kv_txn_result switch (kv_status status) {
case KV_OK:
    kv_txn_ok ok;
case KV_CONFLICT:
    unsigned int failed<KV_BRANCHES_MAX>;   /* for each branch, the index of the first check that failed */
default:
    string message<KV_TEXT_MAX>;
};

struct kv_txn_res {
    kv_header header;
    kv_txn_result result;
};

/* --- Watches ------------------------------------------------------------------------------------------------------ */

/*
 * KV_WATCH reports changes. It returns as soon as there is a change, or with no events after wait_ms. Call again from
 * `next`, on any server, and you receive each change exactly once, in order:
 *
 *     kv_span users = { .start = { 6, "users/" }, .end = { 6, "users0" } };
 *     kv_watch_args args = { .spans = { 1, &users }, .wait_ms = 20000 };
 *     kv_watch_res *res;
 *
 *     while ((res = kv_watch_1(&args, clnt)) != NULL && res->result.status == KV_OK) {
 *         kv_watch_ok *ok = &res->result.kv_watch_result_u.ok;
 *         for (u_int i = 0; i < ok->events.events_len; i++) ...
 *         args.from = ok->next;
 *         clnt_freeres(clnt, (xdrproc_t)xdr_kv_watch_res, (caddr_t)res);
 *     }
 *
 * A first call with from = 0 returns at once, with a `next` that is later than all previous writes. To start with the
 * current state, read it with KV_RANGE, and watch from the revision of that response plus one.
 *
 * By default a stub times out after 25 seconds. libtirpc makes one call at a time on each CLIENT, and blocks signals
 * during the call: see examples/watch/watch.c.
 */
const KV_WATCH_NO_PUTS = 1;
const KV_WATCH_NO_DELETES = 2;
const KV_WATCH_NO_VALUES = 4;       /* return empty values */
const KV_WATCH_PREVIOUS = 8;        /* also return the pair as it was before the change */
const KV_WATCH_NO_LOCKS = 16;       /* leave out the changes of lock entries */

struct kv_watch_args {
    unsigned hyper cluster;         /* the id of the cluster that `from` refers to (see kv_header), or 0 for any
                                       cluster */
    kv_revision from;               /* the first revision to report, or 0 to start with the next write */
    kv_span spans<KV_SPANS_MAX>;    /* as in KV_RANGE; if end equals start and is not empty: that key only */
    unsigned int flags;             /* bitwise OR of KV_WATCH_ flags; 0: all changes, with their values */
    unsigned int wait_ms;           /* at most KV_WAIT_MAX_MS; the server may wait up to 1/16 less */
    unsigned int gather_ms;         /* after the first change, collect more changes for this long, but not beyond
                                       wait_ms; 0 returns immediately */
};

struct kv_watch_ok {
    kv_event events<KV_EVENTS_MAX>; /* in revision order; a revision is never split across responses */
    kv_revision next;               /* `from` for the next call; advances even if there were no events */
};

union kv_watch_result switch (kv_status status) {
case KV_OK:
    kv_watch_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_watch_res {
    kv_header header;
    kv_watch_result result;
};

/* --- Times and authors -------------------------------------------------------------------------------------------- */

/*
 * A cluster records the time and the author of each change, which together are called its stamp. All changes of one
 * revision have the same stamp, and a later revision never has an earlier time. Any client that may read a key may read
 * its stamps.
 *
 * Stamps are unknown on a gateway, and for changes that were made before KV_TIME_AND_AUTHOR was turned on.
 */
const KV_USER_MAX = 256;            /* bytes in a user name; the end of a longer name is replaced with "..." */

enum kv_author_kind {
    KV_AUTHOR_UNKNOWN = 0,          /* the client had no certificate, or no author was recorded */
    KV_AUTHOR_USER = 1,
    KV_AUTHOR_EXPIRY = 2            /* the cluster deleted the keys because their lease had expired */
};

union kv_author switch (kv_author_kind kind) {
case KV_AUTHOR_USER:
    string user<KV_USER_MAX>;       /* the user that the client's certificate names */
default:
    void;
};

struct kv_stamp {
    unsigned hyper *time_ms;        /* UTC, in milliseconds since 1970; NULL if the time is unknown */
    kv_author author;
};

/*
 * KV_STAMPS returns the stamps of many keys at once. To learn when a write happened, pass one of its keys and its
 * revision. A current key keeps its stamp after compaction. The stamp is unknown if the key has no change up to the
 * revision, or if that change was compacted.
 */
const KV_STAMPS_MAX = 256;

struct kv_key_at {
    kv_key key;
    kv_revision revision;           /* selects the key's last put or deletion up to this revision; 0: its latest */
};

struct kv_stamps_args {
    kv_key_at keys<KV_STAMPS_MAX>;
    kv_consistency consistency;
};

union kv_stamps_result switch (kv_status status) {
case KV_OK:
    kv_stamp stamps<KV_STAMPS_MAX>;     /* one for each key */
default:
    string message<KV_TEXT_MAX>;
};

struct kv_stamps_res {
    kv_header header;
    kv_stamps_result result;
};

/*
 * KV_REVISION_AT returns the revision that was current at a time. It includes the changes made in that millisecond, and
 * is never 0. The call needs no permission. It can return these errors:
 *
 *     KV_FUTURE_REVISION   the time is more than two seconds in the future
 *     KV_COMPACTED         the time is before the oldest readable revision, the first change, or the first stamp
 *     KV_NO_STAMPS         the server is a gateway
 */
struct kv_revision_at_args {
    unsigned hyper time_ms;         /* UTC, in milliseconds since 1970 */
    kv_consistency consistency;
};

union kv_revision_at_result switch (kv_status status) {
case KV_OK:
    kv_revision revision;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_revision_at_res {
    kv_header header;
    kv_revision_at_result result;
};

/*
 * KV_LOG lists the revisions that changed a key range, newest first, each with its stamp and its changes in that range.
 * Keys that the caller may not read are left out. The call is denied only if the caller may read no part of the spans.
 *
 * A call examines a limited number of changes, so a response can be short, or even empty, although there is more. The
 * filters since_ms, until_ms and user match no change with an unknown stamp. They cause KV_NO_STAMPS if the server
 * records none.
 *
 * The native engine uses its key index, so the changes of other keys do not shorten a response.
 *
 * With KV_LOG_COMPLETE, the call fails instead of leaving out changes. It is denied unless the caller may
 * read all of the spans, and returns KV_COMPACTED if the revision `after` was compacted, or lost in a
 * restore. A gateway has no indexed search, and returns KV_INVALID for this flag. Use KV_WATCH there.
 */
const KV_LOG_VALUES = 1;            /* return values and previous pairs; by default, values are empty */
const KV_LOG_LOCKS = 2;             /* include the changes of lock entries */
const KV_LOG_COMPLETE = 4;          /* fail instead of leaving out forbidden keys or compacted changes */

struct kv_log_args {
    kv_span spans<KV_SPANS_MAX>;    /* as in KV_WATCH */
    unsigned int flags;             /* bitwise OR of KV_LOG_ flags */
    unsigned int limit;             /* maximum number of revisions; 0: KV_EVENTS_MAX */
    kv_revision revision;           /* the newest revision to report, or 0 for the current revision. To continue,
                                       pass the previous response's next */
    kv_revision after;              /* report only revisions greater than this */
    unsigned hyper *since_ms;       /* report only changes at or after this time */
    unsigned hyper *until_ms;       /* report only changes at or before this time */
    string user<KV_USER_MAX>;       /* report only this user's changes; empty: all changes */
    kv_consistency consistency;
};

struct kv_log_entry {
    kv_revision revision;
    kv_stamp stamp;
    kv_event events<>;              /* at least one; a revision is never split across responses */
};

struct kv_log_ok {
    kv_log_entry entries<KV_EVENTS_MAX>;
    kv_revision next;               /* the revision to continue at, or 0 if there are no older changes */
    bool cut_off;                   /* set with next = 0 if older matching changes may exist, but were compacted or
                                       have no stamp to compare with the filters */
};

union kv_log_result switch (kv_status status) {
case KV_OK:
    kv_log_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_log_res {
    kv_header header;
    kv_log_result result;
};

/* --- Leases ------------------------------------------------------------------------------------------------------- */

/*
 * A lease ties keys to the lifetime of their owner, for example to register the address of a service. KV_LEASE_GRANT
 * creates a lease, a put in KV_TXN attaches a key to it, and KV_LEASE_RENEW restarts its timer. When the lease
 * expires or is revoked with KV_LEASE_REVOKE, all of its keys are deleted atomically.
 *
 * A lease never expires early (but see docs/operations/etcd.md for gateways). It may expire up to a second late. Expiry
 * is delayed further while there is no leader, or if tens of thousands of other leases are due first. Renew a lease
 * after a third of ttl_ms, so that one lost response does no harm.
 *
 * In a cluster with permissions, a lease can be revoked, or get keys, only from the user who granted it, an administrator,
 * or a user who may write all its keys. Others get AUTH_TOOWEAK. Any writer who knows the id can renew the lease. A lease
 * that was granted below feature level 17 has no recorded user, and its id is enough.
 *
 * Never reuse a lease id, not even to retry a KV_LEASE_GRANT whose outcome is unknown. A delayed copy of that call
 * could recreate the lease after it has ended, without its keys.
 */
const KV_LEASE_MIN_MS = 2000;
const KV_LEASE_MAX_MS = 0x9A7EC800;     /* 30 days; written in hex because the decimal value is not a valid int in
                                           Java */
const KV_LEASES_MAX = 10000;            /* leases in one call */

struct kv_lease_grant_args {
    kv_lease lease;                 /* if the lease exists, its timer restarts with the new ttl_ms. Only the user
                                       who granted it can shorten that */
    unsigned int ttl_ms;
    bool ends_with_keys;            /* revoke the lease when its last key is deleted or attached to another lease */
};

union kv_lease_grant_result switch (kv_status status) {
case KV_OK:
    void;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_lease_grant_res {
    kv_header header;
    kv_lease_grant_result result;
};

struct kv_lease_renew_args {
    kv_lease leases<KV_LEASES_MAX>;
};

struct kv_lease_renew_ok {
    unsigned int ttl_ms<KV_LEASES_MAX>;     /* for each lease, its TTL from now, or 0 if it no longer exists */
};

union kv_lease_renew_result switch (kv_status status) {
case KV_OK:
    kv_lease_renew_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_lease_renew_res {
    kv_header header;
    kv_lease_renew_result result;
};

struct kv_lease_revoke_args {
    kv_lease leases<KV_LEASES_MAX>;
    bool only_late;                 /* revoke only leases that were not renewed in time */
};

struct kv_lease_revoke_ok {
    unsigned int ended;             /* the number of leases that this call revoked, not counting those that had
                                       already ended */
    unsigned int deleted;           /* the number of deleted keys */
};

union kv_lease_revoke_result switch (kv_status status) {
case KV_OK:
    kv_lease_revoke_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_lease_revoke_res {
    kv_header header;
    kv_lease_revoke_result result;
};

struct kv_leases_args {
    kv_lease from;                  /* zeros at first; to continue, the previous response's next */
    kv_consistency consistency;
};

struct kv_lease_state {
    kv_lease lease;
    unsigned int ttl_ms;
    unsigned int left_ms;           /* the remaining time; 0 if the lease is about to expire */
    unsigned int keys;
};

/* The leases are sorted by id. The internal leases of locks are not listed. */
struct kv_leases_ok {
    kv_lease_state leases<KV_LEASES_MAX>;
    kv_lease next;                  /* the lease to continue at, or zeros if the list is complete */
};

union kv_leases_result switch (kv_status status) {
case KV_OK:
    kv_leases_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_leases_res {
    kv_header header;
    kv_leases_result result;
};

/*
 * KV_LEASE_KEYS returns the times of one lease, and lists its keys in key order. It returns KV_GONE if the lease does not
 * exist. The caller needs the permissions for KV_LEASE_RENEW, and must be able to read a part of the spans. Keys that it
 * may not read are only counted. Each response shows the current state, so a listing is no snapshot.
 */
const KV_LEASE_KEYS_MAX = 10000;        /* keys in one response */

struct kv_lease_keys_args {
    kv_lease lease;
    kv_span spans<KV_SPANS_MAX>;    /* as in KV_RANGE; one span with empty bounds selects all keys */
    kv_key from;                    /* empty at first; to continue, the previous response's next */
    kv_consistency consistency;
};

struct kv_lease_keys_ok {
    kv_lease_state state;           /* it counts all keys of the lease */
    unsigned int hidden;            /* how many of them are outside the spans, or not readable for the caller */
    kv_key keys<KV_LEASE_KEYS_MAX>;
    kv_key next;                    /* the key to continue at, or empty if the list is complete */
};

union kv_lease_keys_result switch (kv_status status) {
case KV_OK:
    kv_lease_keys_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_lease_keys_res {
    kv_header header;
    kv_lease_keys_result result;
};

/* --- Locks -------------------------------------------------------------------------------------------------------- */

/*
 * A lock is a queue: the first client in it holds the lock, and the others wait their turn. Each client has an entry in
 * the queue, called its place, and a fencing token, called its ticket. Using a lock takes three calls:
 *
 *     kv_lock_args args = { .sequence = ++sequence, .name = { 4, "jobs" }, .ttl_ms = 10000 };
 *     kv_lock_res *res = kv_lock_1(&args, clnt);                      returns a place in the queue
 *
 *     kv_lock_wait_args wait = { .place = place, .wait_ms = 20000 };
 *     res = kv_lock_wait_1(&wait, clnt);                              repeat until ok.held is true; then, to keep the lock,
 *                                                                     repeat with wait_ms 0 every third of valid_ms
 *     kv_delete_args free = { .key = place };
 *     kv_delete_1(&free, clnt);
 *
 * A LOCK ALONE PROTECTS NOTHING. A program that was paused for a while does not know that it has lost the lock. So the
 * holder must stop by itself once valid_ms have passed, counted from before it sent the call. It must also pass its
 * ticket to every resource that it changes, and the resource must reject tickets lower than the highest it has seen.
 * Within this store the place serves that purpose: have each transaction check that the key of the place exists (a
 * kv_check for create_revision = ticket), and a late write changes nothing.
 *
 * A place is a key, also called a lock entry. It consists of the lock's name, a slash, and a number in 16 hex digits,
 * which begins with "00". You choose its value. The number is the ticket, except on a gateway, or if the queue has had
 * to avoid a data key's name. A lock therefore also works as an election: the first entry of the queue belongs to the
 * leader, its value identifies the leader, and KV_WATCH reports when that changes. Data keys can have the same form,
 * so use KV_MARK_LOCKS or KV_ONLY_LOCKS to tell the two apart.
 *
 * Below feature level 17, any key that begins with "jobs/00" blocks the lock "jobs", and KV_LOCK returns KV_INVALID.
 */
struct kv_lock_args {
    kv_session session;
    unsigned hyper sequence;
    kv_key name;
    kv_value value;                 /* stored under the key of the place */
    unsigned int ttl_ms;            /* a holder or waiter loses its place if it does not renew it within this time.
                                       The limits and timing are those of a lease */
    bool only_if_free;              /* if the lock is held, return KV_CONFLICT instead of joining the queue */
};

struct kv_lock_wait_args {
    kv_key place;
    unsigned int wait_ms;           /* at most KV_WAIT_MAX_MS; returns sooner when the lock is held, or after ttl_ms / 2 */
};

struct kv_lock_ok {
    kv_key place;
    kv_revision ticket;             /* the fencing token: the create_revision of the place, which is greater than the
                                       token of every earlier holder */
    bool held;
    unsigned int valid_ms;          /* the place lasts at least this long, counted from before the call was sent */
    kv_key behind;                  /* the place just ahead in the queue; empty if this one is first, or if its
                                       limit is above 1 */
    kv_revision revision;           /* the store's revision; watch from revision + 1 to see the place ahead released */
};

/* KV_GONE: the place was lost, because it was not renewed in time or its key was deleted. */
union kv_lock_result switch (kv_status status) {
case KV_OK:
    kv_lock_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_lock_res {
    kv_header header;
    kv_lock_result result;
};

/*
 * KV_LOCK_WITH_LIMIT joins the queue of a lock that the first `limit` places hold together. KV_LOCK is the same call
 * with a limit of 1. Wait, renew and release as described above. Tickets do not order simultaneous holders, so a
 * resource that rejects lower tickets would reject valid holders. The check for the key of the place still works.
 *
 * Each place has its own limit. It holds the lock if the number of places ahead is below that limit, and below the limit
 * of each of them. With only_if_free, both calls return KV_INVALID if the first place has another limit.
 */
const KV_LOCK_LIMIT_MAX = 256;

struct kv_lock_with_limit_args {
    kv_session session;
    unsigned hyper sequence;
    kv_key name;
    kv_value value;
    unsigned int ttl_ms;
    bool only_if_free;              /* return KV_CONFLICT if the new place would have to wait */
    unsigned int limit;             /* the maximum number of holders, from 1 to KV_LOCK_LIMIT_MAX */
};

/* KV_LOCK_HOLDERS reports which places hold a lock. It needs permission to read the lock's queue. */
struct kv_lock_holders_args {
    kv_key name;
    kv_consistency consistency;
};

struct kv_lock_holders_ok {
    unsigned int limit;                         /* the lowest among the holders; 0 if the lock is free or its limit is
                                                   unknown */
    kv_revision tickets<KV_LOCK_LIMIT_MAX>;     /* of the holders, in the order of the queue */
};

union kv_lock_holders_result switch (kv_status status) {
case KV_OK:
    kv_lock_holders_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_lock_holders_res {
    kv_header header;
    kv_lock_holders_result result;
};

/* --- Servers ------------------------------------------------------------------------------------------------------ */

enum kv_role {
    KV_FOLLOWER = 0,
    KV_CANDIDATE = 1,
    KV_LEADER = 2
};

struct kv_member {
    unsigned int server;            /* on a gateway, above KV_MEMBERS_MAX for an endpoint of another etcd cluster */
    string address<KV_TEXT_MAX>;    /* host:port */
    bool reachable;                 /* whether the responding server can reach this member */
    unsigned hyper match_index;     /* the last log entry known to be on the member's disk; 0 unless the leader
                                       responds */
};

const KV_LEADER_UNTOLD = 1000000000;    /* reported by a gateway if etcd has a leader whose id is unknown */

const KV_ALARM_DISK_FULL = 1;       /* writes are rejected until disk space is freed */
const KV_ALARM_SNAPSHOT = 2;        /* the server is far behind and is receiving a snapshot from the leader */
const KV_ALARM_OLDER_MEMBER = 4;    /* a member's version lacks a feature level, whose features wait for its upgrade */
const KV_ALARM_SESSIONS_FULL = 8;   /* no new sessions: too many were started in the last KV_SESSION_MIN_MS */
const KV_ALARM_MEMORY_FULL = 16;    /* no writes except deletes: keys and their history fill the memory */
const KV_ALARM_QUOTA_FULL = 32;     /* no writes except deletes: keys and values have reached KV_QUOTA_BYTES */
const KV_ALARM_HISTORY_KEPT = 64;   /* all history is kept: release 0.1.0 created the data, and no limit has been set */
const KV_ALARM_HISTORY_WAITS = 128; /* only between servers: the history must be compacted to free memory */
const KV_ALARM_CERTIFICATE = 256;   /* the server's certificate has expired, or will soon: replace it */
const KV_ALARM_STALLED = 512;       /* a background task is not making progress; see the server's log */
const KV_ALARM_DIFFERS = 1024;      /* this server's data differs from another server's */
const KV_ALARM_FAULT = 2048;        /* an internal error made a write fail within the last hour */
const KV_ALARM_DISK_HUNG = 4096;    /* a write or sync has been pending for seconds; KV_ALARM_STALLED is set too */
const KV_ALARM_VOTER_LAGS = 8192;   /* on the leader: a voter responds, but lacks entries committed 10 s ago */
const KV_ALARM_TLS_OFF = 16384;     /* the cluster has permissions, but this server has no certificates */
const KV_ALARM_DISK_LOW = 32768;    /* little disk space is left; writes still work */
const KV_ALARM_DISK_SLOW = 65536;   /* entries that were committed an election timeout ago are not on this disk yet */
const KV_ALARM_BACKLOG = 131072;    /* checkpoints do not keep up, so writes are slowed down */
const KV_ALARM_BEHIND = 262144;     /* entries that were committed an election timeout ago are not applied here yet */
const KV_ALARM_OUT_OF_FILES = 524288;   /* the server lacks file descriptors */
const KV_ALARM_UNREACHABLE = 1048576;   /* a majority responds to this server, but cannot connect to it */
const KV_ALARM_BLOCKED = 2097152;   /* the server refuses entries; another alarm names the resource that it lacks */
const KV_ALARM_DISK_RESERVE = 4194304;  /* the remaining disk space is reserved for deletes */
const KV_ALARM_CERTIFICATE_FILES = 16777216;    /* the certificate files are unusable, so the next start would fail */
const KV_ALARM_AUTHORITY = 8388608; /* the expiring certificate is a CA; KV_ALARM_CERTIFICATE is set too */
const KV_ALARM_HISTORY_SHORT = 33554432;    /* KV_HISTORY_BYTES keeps the history shorter than KV_HISTORY_MS */
const KV_ALARM_AT_LIMIT = 67108864; /* the server keeps refusing work at a limit, which KV_RESOURCES names */

struct kv_server_status {
    string software<KV_TEXT_MAX>;   /* name and version */
    kv_role role;
    unsigned int leader;            /* the leader's id, or 0 if no leader is known */
    unsigned hyper last_index;      /* the index of the last entry in the Raft log */
    unsigned hyper commit_index;
    unsigned hyper applied_index;
    unsigned hyper keys;
    unsigned hyper store_hash;      /* equal on two servers at the same revision, unless one is damaged */
    unsigned hyper sessions;
    unsigned hyper memory_bytes;
    unsigned int alarms;            /* bitwise OR of KV_ALARM_ flags */
    kv_member members<KV_MEMBERS_MAX>;
};

struct kv_status_res {
    kv_header header;
    kv_server_status status;
};

/* Counts the servers that have a revision on disk. Waits up to wait_ms for all of them to have it. */
struct kv_replicas_args {
    kv_revision revision;
    unsigned int wait_ms;
};

struct kv_replicas_ok {
    unsigned int replicas;          /* servers that are known to have it on disk */
    unsigned int members;           /* servers in the cluster */
};

union kv_replicas_result switch (kv_status status) {
case KV_OK:
    kv_replicas_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_replicas_res {
    kv_header header;
    kv_replicas_result result;
};

/*
 * KV_METRICS returns a server's metrics under their Prometheus names, which docs/reference/metrics.md explains.
 * Counters start at 0 when the server starts. Histogram buckets are cumulative, as in Prometheus.
 */
const KV_METRICS_MAX = 4096;

struct kv_metric {
    string name<KV_TEXT_MAX>;       /* such as sundial_calls_total */
    string labels<KV_TEXT_MAX>;     /* such as procedure="put",status="OK"; later versions may have more */
    double value;
};

struct kv_metrics_res {
    kv_header header;
    kv_metric metrics<KV_METRICS_MAX>;
};

/* KV_JOURNAL returns a server's recent events: elections, membership changes, snapshots and problems. */
const KV_LINES_MAX = 256;

enum kv_severity {
    KV_INFO = 0,
    KV_WARNING = 1,                 /* needs an operator's attention */
    KV_ERROR = 2                    /* something has failed */
};

struct kv_line {
    unsigned hyper time_ms;         /* since 1970, by the clock of the server */
    kv_severity severity;
    string text<KV_TEXT_MAX>;
};

struct kv_journal_res {
    kv_header header;
    kv_line lines<KV_LINES_MAX>;    /* the most recent lines, oldest first */
};

/*
 * KV_STORAGE describes a server's data directory, even if the server is not an active member. Of two logs of one
 * cluster, the one with the higher last_term is newer. If the terms are equal, the one with the higher last_index is
 * newer.
 */
struct kv_storage {
    unsigned hyper cluster;         /* the cluster that the directory belongs to; 0 for none, and at a gateway */
    unsigned hyper last_term;       /* the term of the last log entry that is synced to disk */
    unsigned hyper last_index;      /* the index of that entry */
    string obstacle<KV_TEXT_MAX>;   /* why the server is not an active member, and what to do; may be empty */
};

struct kv_storage_res {
    kv_header header;
    kv_storage storage;
};

/* KV_ROUND_TRIPS returns the measured round-trip times from a server to the members that it can reach. */
struct kv_round_trip {
    unsigned int server;
    unsigned int microseconds;
};

struct kv_round_trips_res {
    kv_header header;
    kv_round_trip round_trips<KV_MEMBERS_MAX>;
};

/*
 * KV_RESOURCES returns the use and the limit of everything that clients or time can make grow in the called server.
 * docs/reference/limits.md lists the names. A server omits the resources that it does not have or cannot measure, and
 * later releases can add names.
 */
const KV_RESOURCES_MAX = 256;

struct kv_resources_args {
    bool with_holders;              /* name the largest holders; only for administrators and other members */
};

struct kv_resource_holder {
    string name<KV_TEXT_MAX>;       /* a user, an address or both, as text for people */
    unsigned hyper used;
};

struct kv_resource {
    string name<KV_TEXT_MAX>;
    unsigned hyper used;            /* a count or bytes; a reserve can let it exceed the limit */
    unsigned hyper *limit;          /* absent if the resource has no limit of its own */
    bool refusing;                  /* this resource raises KV_ALARM_AT_LIMIT */
    kv_resource_holder *holder;     /* the client that holds most; absent if it is unknown or was not requested */
};

struct kv_resources_res {
    kv_header header;
    kv_resource resources<KV_RESOURCES_MAX>;
};

/*
 * KV_CLIENTS returns who uses the called server, over RPC and HTTP, and who has used it within a day. It needs the admin
 * permission, or the certificate of another member. It needs no quorum.
 */
const KV_CLIENTS_MAX = 2000;

/* The connections of one user from one address, either with or without TLS. The rates cover the last 10 to 20 seconds. */
struct kv_client_use {
    string user<KV_USER_MAX>;       /* empty without a certificate; cert:SERIAL if the certificate names no user */
    string address<KV_TEXT_MAX>;    /* without a port */
    bool tls;                       /* false for plain text */
    unsigned int rpc_connections;
    unsigned int http_connections;
    unsigned int watches;           /* the key ranges in the watch requests that are waiting now */
    unsigned int lock_waiters;
    double calls_per_second;        /* calls that were served or refused */
    double bytes_per_second;        /* requests and responses */
    unsigned hyper refusals;        /* calls that were denied, or failed at a limit or for lack of a quorum, since it
                                       was first listed */
    unsigned hyper absent_ms;       /* the time since the last connection closed; 0 while there is one */
    unsigned hyper *certificate_end_ms;     /* the first expiry among the connections, or that of the last one */
};

struct kv_clients_ok {
    kv_client_use clients<KV_CLIENTS_MAX>;  /* busiest first */
    unsigned int omitted;                   /* the number of further clients */
};

union kv_clients_result switch (kv_status status) {
case KV_OK:
    kv_clients_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_clients_res {
    kv_header header;
    kv_clients_result result;
};

/* Whether a member votes. */
enum kv_standing {
    KV_VOTER = 0,               /* votes, and counts towards the quorum */
    KV_LEARNER = 1,             /* has a copy of the data, but no vote */
    KV_JOINING = 2              /* a learner that becomes a voter automatically once it has caught up */
};

struct kv_seat {
    unsigned int server;
    string address<KV_TEXT_MAX>;    /* host:port */
    kv_standing standing;
    bool reachable;                 /* whether the responding server can reach this member */
    unsigned hyper match_index;     /* the last log entry known to be on the member's disk; 0 unless the leader
                                       responds */
};

struct kv_members_args {
    kv_consistency consistency;     /* KV_SERIALIZABLE: the called server's own view */
};

struct kv_members_ok {
    unsigned int leader;            /* the leader's id, or 0 if no leader is known */
    unsigned hyper last_index;      /* the index of the last entry in the Raft log */
    kv_seat members<KV_MEMBERS_MAX>;
};

union kv_members_result switch (kv_status status) {
case KV_OK:
    kv_members_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_members_res {
    kv_header header;
    kv_members_result result;
};

/* The kinds of membership change. */
enum kv_change_kind {
    KV_ADD_MEMBER = 0,
    KV_PROMOTE_MEMBER = 1,
    KV_REMOVE_MEMBER = 2,
    KV_UPDATE_MEMBER = 3
};

/* A new server is assigned the next id, and must be started with that id. Ids are never reused. */
struct kv_add_member {
    string address<KV_TEXT_MAX>;    /* host:port at which the other servers will reach it */
    bool learner;                   /* the server remains a learner until it is promoted */
};

/* Changes the address of a server, which must then be restarted at the new address. */
struct kv_update_member {
    unsigned int server;
    string address<KV_TEXT_MAX>;
};

union kv_change switch (kv_change_kind kind) {
case KV_ADD_MEMBER:
    kv_add_member add;
case KV_PROMOTE_MEMBER:
    unsigned int promote;           /* gives a learner a vote once it has caught up */
case KV_REMOVE_MEMBER:
    unsigned int remove;            /* refused unless a majority of the remaining servers is reachable */
case KV_UPDATE_MEMBER:
    kv_update_member update;
};

/* A change that has already been made returns KV_OK. However, a late copy of the call can undo a later change. */
struct kv_change_members_args {
    kv_change change;
};

/*
 * KV_CHANGE_MEMBERS_SINCE is safe from late copies. Call KV_MEMBERS first, with KV_LINEARIZABLE. If the change is still
 * needed, but the members or the leader have changed since that call, the result is KV_CONFLICT: start again. Below
 * feature level 17, a server that does not lead may skip this check.
 */
struct kv_change_members_since_args {
    kv_change change;
    unsigned hyper term;            /* from the header of the response to KV_MEMBERS */
    unsigned hyper last_index;      /* from its result */
};

struct kv_change_members_ok {
    unsigned int server;            /* the server that the change applied to */
    kv_members_ok now;
};

union kv_change_members_result switch (kv_status status) {
case KV_OK:
    kv_change_members_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_change_members_res {
    kv_header header;
    kv_change_members_result result;
};

struct kv_move_leader_args {
    unsigned int server;            /* the new leader; 0: any server but the current leader */
};

union kv_move_leader_result switch (kv_status status) {
case KV_OK:
    unsigned int leader;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_move_leader_res {
    kv_header header;
    kv_move_leader_result result;
};

/* --- Limits ------------------------------------------------------------------------------------------------------- */

/*
 * The store keeps past changes so that it can be read at older revisions. After KV_COMPACT it can be read only at the
 * given revision and later ones. Reads at older revisions return KV_COMPACTED, or KV_INVALID from KV_GET and KV_RANGE.
 * The space of changes that are no longer visible is freed. A compaction cannot be undone: the response gives the
 * oldest revision that is now readable.
 */
struct kv_compact_args {
    kv_revision revision;           /* the oldest revision to keep */
};

struct kv_compact_ok {
    kv_revision oldest;             /* the oldest readable revision */
};

union kv_compact_result switch (kv_status status) {
case KV_OK:
    kv_compact_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_compact_res {
    kv_header header;
    kv_compact_result result;
};

/*
 * Cluster-wide limits. They apply whichever server leads, and can be changed while the cluster runs. 0 means no limit.
 *
 * When history exceeds one of the first three limits, the leader compacts the oldest part, as KV_COMPACT does. The
 * leader checks periodically, so history can overshoot a little. The last KV_SESSION_MIN_MS of history are kept, unless
 * they exceed KV_HISTORY_BYTES.
 */
const KV_HISTORY_BYTES = 1;     /* disk space for earlier values and deleted keys, on each server */
const KV_HISTORY_MS = 2;        /* how far back in time the store can be read; time without a leader does not count */
const KV_HISTORY_CHANGES = 3;   /* how many revisions back the store can be read */
const KV_QUOTA_BYTES = 4;       /* space for current keys and values; beyond it, KV_PUT returns KV_NO_SPACE */
const KV_SETTINGS_MAX = 64;

/*
 * A setting that is not a limit: its value is the id of a server that should lead. It appears once for each such server.
 * A change replaces the whole list, and the value 0 alone empties it.
 */
const KV_PREFERRED_LEADER = 5;
const KV_PREFERRED_LEADERS_MAX = 16;

/*
 * Another setting that is not a limit: its value is 1 if the cluster records the time and author of changes, and otherwise
 * 0. It can be off only in a cluster of release 1.4. Once it is on, it cannot be turned off.
 */
const KV_TIME_AND_AUTHOR = 6;

/*
 * A measurement that KV_SETTINGS lists, and that cannot be changed: its usage is the number of milliseconds from the earliest
 * time that can be read to the present. It is missing if that time is unknown.
 */
const KV_HISTORY_REACH = 7;

struct kv_setting {
    unsigned int name;              /* such as KV_HISTORY_BYTES; ignore unknown names, which later versions may add */
    unsigned hyper limit;           /* 0 means no limit */
};

struct kv_settings_args {
    kv_consistency consistency;
};

struct kv_setting_in_use {
    kv_setting setting;
    bool is_default;                /* the limit has never been set */
    unsigned hyper used;            /* current usage, on the server that answers */
};

struct kv_settings_ok {
    kv_setting_in_use settings<KV_SETTINGS_MAX>;
};

union kv_settings_result switch (kv_status status) {
case KV_OK:
    kv_settings_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_settings_res {
    kv_header header;
    kv_settings_result result;
};

/* Settings that are not listed keep their values. Without a session, a resent call can undo a later change. */
struct kv_change_settings_args {
    kv_session session;
    unsigned hyper sequence;
    kv_setting changes<KV_SETTINGS_MAX>;
};

union kv_change_settings_result switch (kv_status status) {
case KV_OK:
    void;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_change_settings_res {
    kv_header header;
    kv_change_settings_result result;
};

/* --- Snapshots ---------------------------------------------------------------------------------------------------- */

/*
 * A snapshot is the whole store as of one revision: every change of every key, and the sessions. kv_client saves it as
 * a file (snapshot.x), from which a new cluster can be started.
 *
 * KV_SNAPSHOT_OPEN fixes the revision. KV_SNAPSHOT_READ then returns the sessions and the records in pieces; each call
 * says where to continue. KV_NOT_FOUND means that this server has no such snapshot, or closed it after half a minute
 * without a call. In that case open another snapshot, on any server, with the revision of the first. All servers have
 * the same records, so continue with the next record, unless history was compacted (KV_SNAPSHOT_HISTORY). Sessions are
 * specific to one snapshot, so read them again from the start.
 */
struct kv_snapshot_open_args {
    kv_revision revision;           /* the minimum revision to include; 0: all earlier writes, as in KV_GET */
    kv_consistency consistency;
};

struct kv_snapshot_open_ok {
    unsigned hyper id;              /* for KV_SNAPSHOT_READ */
    kv_revision revision;           /* the revision of the last record */
    unsigned hyper store_hash;      /* the hash of the records from 1 to revision */
    unsigned int sessions;          /* the number of sessions */
    unsigned hyper sessions_sum;    /* the sum of the sessions' CRC-32s */
    unsigned hyper applied_index;   /* the index of the last Raft log entry in the snapshot */
    unsigned hyper applied_term;    /* the term of that entry */
    unsigned hyper log_time_ms;     /* the clock that the age of sessions is measured against */
};

union kv_snapshot_open_result switch (kv_status status) {
case KV_OK:
    kv_snapshot_open_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_snapshot_open_res {
    kv_header header;
    kv_snapshot_open_result result;
};

struct kv_snapshot_read_args {
    unsigned hyper id;
    unsigned int from_session;      /* the first session to return, from 0; past the last session: return records */
    kv_revision from_revision;      /* the first record to return */
};

/* The CRC-32 of the rest, and then a store_state_item or a store_record (store.x). */
typedef opaque kv_snapshot_item<KV_ITEM_MAX>;

struct kv_snapshot_read_ok {
    kv_snapshot_item sessions<KV_ITEMS_MAX>;
    kv_snapshot_item records<KV_ITEMS_MAX>;     /* empty until all sessions have been read */
};

union kv_snapshot_read_result switch (kv_status status) {
case KV_OK:
    kv_snapshot_read_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_snapshot_read_res {
    kv_header header;
    kv_snapshot_read_result result;
};

/*
 * Describes what compaction has removed from a snapshot; see store_history in store.x. The server returns no records of
 * a compacted snapshot until the client has made this call, because the client would mistake the gaps for damage.
 */
struct kv_snapshot_history_args {
    unsigned hyper id;              /* from KV_SNAPSHOT_OPEN */
};

struct kv_snapshot_history_ok {
    kv_revision compacted;
    kv_revision gaps_until;
    kv_revision purged_until;
    unsigned int hash_low;
    unsigned int hash_high;
};

union kv_snapshot_history_result switch (kv_status status) {
case KV_OK:
    kv_snapshot_history_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_snapshot_history_res {
    kv_header header;
    kv_snapshot_history_result result;
};

/* --- Permissions -------------------------------------------------------------------------------------------------- */

/*
 * Access control requires servers that use TLS client certificates (RFC 9289). The common name of a certificate is the
 * user, and its organisations are the groups. A permission is called a right in the names below. A call needs
 * a matching grant, and a denial overrides any grant. A new cluster grants admin to user:admin and group:admin. In a
 * cluster without any permission, such as one that began without TLS, anyone with a valid certificate may do anything.
 *
 * A call without permission is rejected at the RPC level with AUTH_ERROR, AUTH_TOOWEAK (RFC 5531). Revoking a
 * permission also affects calls in progress.
 *
 * A denial of all three rights to cert:SERIAL revokes the certificate with that serial number (hex, in capitals, without
 * leading zeros). Its calls are rejected with AUTH_BADCRED, and its connections closed. Such a denial does not count as
 * the first right.
 *
 * A grant of KV_MAY_READ for all keys to setting:uri-users makes the URI in a certificate's subjectAltName its user
 * (feature level 14). It does not count as the first right either. Denials for the certificate's common name still
 * apply, but grants do not. If a URI is too long for a field, such as who, its end is replaced with "#" and the first
 * 32 hex digits of the whole URI's SHA-256, so that it fills the field.
 */
const KV_WHO_MAX = 80;
const KV_RIGHTS_MAX = 1024;         /* permissions in the cluster; their total size is limited to 60,000 bytes */

const KV_MAY_READ = 1;
const KV_MAY_WRITE = 2;
const KV_MAY_ADMINISTER = 4;        /* includes reading and writing all keys, unless that is denied */

struct kv_right {
    string who<KV_WHO_MAX>;         /* user:NAME, group:NAME or cert:SERIAL */
    bool denied;
    unsigned int may;               /* bitwise OR of KV_MAY_ flags */
    kv_key start;                   /* the keys covered, as in KV_RANGE; both empty for KV_MAY_ADMINISTER */
    kv_key end;
};

/* KV_ACCESS lists all permissions. */
struct kv_access_ok {
    unsigned hyper rights_version;  /* increases with each change; 0 if no kv_right has ever been added */
    kv_right rights<KV_RIGHTS_MAX>;
};

union kv_access_result switch (kv_status status) {
case KV_OK:
    kv_access_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_access_res {
    kv_header header;
    kv_access_result result;
};

struct kv_access_args {
    kv_consistency consistency;
};

/*
 * KV_CHANGE_ACCESS grants and revokes permissions. If an existing kv_right has the same who, start, end and denied,
 * the flags in may are added to it or removed from it. A change that would leave no administrator is rejected, so
 * access control cannot be switched off again. A name in granted must not contain "*", which is not a wildcard.
 *
 * If the first entry of revoked has the who "version:N", it is a condition: the call fails with KV_CONFLICT unless
 * rights_version is N (decimal). Without it, a resent or delayed copy of the call can undo a later change.
 */
struct kv_change_access_args {
    kv_right granted<KV_RIGHTS_MAX>;
    kv_right revoked<KV_RIGHTS_MAX>;
};

union kv_change_access_result switch (kv_status status) {
case KV_OK:
    unsigned hyper rights_version;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_change_access_res {
    kv_header header;
    kv_change_access_result result;
};

/* KV_WHOAMI returns the caller's identity, and the grants and denials that apply to it. Any user may call it. */
typedef string kv_caller_name<KV_WHO_MAX>;

struct kv_whoami_ok {
    kv_caller_name names<KV_RIGHTS_MAX>;    /* user:NAME, then group:NAME; none without a certificate */
    bool unrestricted;                      /* no permissions are configured yet, so all calls are allowed */
    kv_right rights<KV_RIGHTS_MAX>;
};

union kv_whoami_result switch (kv_status status) {
case KV_OK:
    kv_whoami_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_whoami_res {
    kv_header header;
    kv_whoami_result result;
};

/* KV_IDENTITY returns the caller's user in full, or the reason why there is none. Any caller may use it. */
const KV_URI_MAX = 2048;

struct kv_identity_ok {
    string user<KV_URI_MAX>;        /* empty if the caller has no user */
    bool has_certificate;
    string reason<KV_TEXT_MAX>;     /* why the caller has no user; otherwise empty */
    bool uri_users;                 /* whether the cluster names users by URIs */
};

union kv_identity_result switch (kv_status status) {
case KV_OK:
    kv_identity_ok ok;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_identity_res {
    kv_header header;
    kv_identity_result result;
};

/*
 * KV_CREATE_SECRET stores the cluster's secret, unless it has one. Servers derive the session and lease of an HTTP
 * request from this secret and the request's Idempotency-Key. Only servers make this call: a cluster with permissions
 * denies it to every client, and a cluster without permissions returns KV_INVALID.
 */
const KV_SECRET_SIZE = 32;

struct kv_create_secret_args {
    opaque secret[KV_SECRET_SIZE];
};

union kv_create_secret_result switch (kv_status status) {
case KV_OK:
    void;
default:
    string message<KV_TEXT_MAX>;
};

struct kv_create_secret_res {
    kv_header header;
    kv_create_secret_result result;
};

/* --- The program -------------------------------------------------------------------------------------------------- */

/* Program 536890198, version 1, over TCP. KV_NULL does nothing; use it to check that a server responds. */
program KV_PROGRAM {
    version KV_V1 {
        void KV_NULL(void) = 0;
        kv_put_res KV_PUT(kv_put_args) = 1;
        kv_get_res KV_GET(kv_get_args) = 2;
        kv_delete_res KV_DELETE(kv_delete_args) = 3;
        kv_range_res KV_RANGE(kv_range_args) = 4;
        kv_status_res KV_STATUS(void) = 5;
        kv_replicas_res KV_REPLICAS(kv_replicas_args) = 6;
        kv_snapshot_open_res KV_SNAPSHOT_OPEN(kv_snapshot_open_args) = 7;
        kv_snapshot_read_res KV_SNAPSHOT_READ(kv_snapshot_read_args) = 8;
        kv_members_res KV_MEMBERS(kv_members_args) = 10;
        kv_change_members_res KV_CHANGE_MEMBERS(kv_change_members_args) = 11;
        kv_move_leader_res KV_MOVE_LEADER(kv_move_leader_args) = 12;
        kv_compact_res KV_COMPACT(kv_compact_args) = 13;
        kv_snapshot_history_res KV_SNAPSHOT_HISTORY(kv_snapshot_history_args) = 14;
        kv_settings_res KV_SETTINGS(kv_settings_args) = 15;
        kv_change_settings_res KV_CHANGE_SETTINGS(kv_change_settings_args) = 16;
        kv_watch_res KV_WATCH(kv_watch_args) = 17;
        kv_list_res KV_LIST(kv_list_args) = 18;
        kv_txn_res KV_TXN(kv_txn_args) = 19;
        kv_lease_grant_res KV_LEASE_GRANT(kv_lease_grant_args) = 20;
        kv_lease_renew_res KV_LEASE_RENEW(kv_lease_renew_args) = 21;
        kv_lease_revoke_res KV_LEASE_REVOKE(kv_lease_revoke_args) = 22;
        kv_leases_res KV_LEASES(kv_leases_args) = 23;
        kv_access_res KV_ACCESS(kv_access_args) = 24;
        kv_change_access_res KV_CHANGE_ACCESS(kv_change_access_args) = 25;
        kv_metrics_res KV_METRICS(void) = 28;
        kv_journal_res KV_JOURNAL(void) = 29;
        kv_lock_res KV_LOCK(kv_lock_args) = 32;
        kv_lock_res KV_LOCK_WAIT(kv_lock_wait_args) = 33;
        kv_entries_res KV_ENTRIES(kv_entries_args) = 34;
        kv_history_res KV_HISTORY(kv_history_args) = 35;
        kv_whoami_res KV_WHOAMI(kv_access_args) = 36;
        kv_storage_res KV_STORAGE(void) = 37;
        kv_round_trips_res KV_ROUND_TRIPS(void) = 38;
        kv_list_res KV_LIST_DATA(kv_list_args) = 39;
        kv_create_secret_res KV_CREATE_SECRET(kv_create_secret_args) = 40;
        kv_stamps_res KV_STAMPS(kv_stamps_args) = 41;
        kv_revision_at_res KV_REVISION_AT(kv_revision_at_args) = 42;
        kv_log_res KV_LOG(kv_log_args) = 43;
        kv_resources_res KV_RESOURCES(kv_resources_args) = 44;
        kv_clients_res KV_CLIENTS(void) = 45;
        kv_identity_res KV_IDENTITY(kv_access_args) = 46;
        kv_lock_res KV_LOCK_WITH_LIMIT(kv_lock_with_limit_args) = 47;
        kv_lock_holders_res KV_LOCK_HOLDERS(kv_lock_holders_args) = 48;
        kv_lease_keys_res KV_LEASE_KEYS(kv_lease_keys_args) = 49;
        kv_change_members_res KV_CHANGE_MEMBERS_SINCE(kv_change_members_since_args) = 50;
        kv_put_res KV_PUT_SERIES(kv_put_series_args) = 51;
    } = 1;
} = 0x20004B56;
