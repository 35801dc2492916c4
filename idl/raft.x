/*
 * raft.x: the protocol between the servers of a Sundial cluster.
 *
 * Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", extended version) with
 * pre-vote and leader transfer (Ongaro's dissertation, sections 9.6 and 3.10) and ReadIndex (section 6.4).
 * Not for clients: only members of the same cluster get answers.
 */

const RAFT_MEMBERS_MAX = 64;
const RAFT_ADDRESS_MAX = 300;           /* bytes in host:port */
const RAFT_ENTRIES_MAX = 65536;         /* entries in one RAFT_APPEND */
const RAFT_ENTRY_MAX = 2097152;         /* bytes in one entry */
const RAFT_RESULT_MAX = 4194304;        /* bytes in the answer to a forwarded call */
const RAFT_TEXT_MAX = 1024;
const RAFT_ITEM_MAX = 2097152;          /* bytes in one item of a snapshot */
const RAFT_ITEMS_MAX = 65536;           /* items in one RAFT_SNAPSHOT_READ */
const RAFT_HASH_MAX = 32;               /* bytes in the hash of a snapshot file */

typedef string raft_address<RAFT_ADDRESS_MAX>;

/* One server of the cluster. The incarnation is a random number drawn with its data directory; 0: not known. */
struct raft_server {
    unsigned int server;
    unsigned hyper incarnation;
    raft_address address;
};

/* Whether a member votes. */
enum raft_standing {
    RAFT_VOTER = 0,             /* its vote and its disk count for majorities */
    RAFT_LEARNER = 1,           /* it receives the log, but does not count towards majorities */
    RAFT_JOINING = 2            /* a learner that becomes a voter as soon as it has caught up */
};

struct raft_member {
    unsigned int server;
    unsigned hyper incarnation;
    raft_address address;
    raft_standing standing;
};

/* The members of the cluster, as stored in a RAFT_CONFIGURATION entry. */
struct raft_configuration {
    raft_member members<RAFT_MEMBERS_MAX>;
    unsigned int last_server;           /* the highest id ever assigned to a server: ids are never reused */
};

/* A server's view of its cluster: the latest configuration that it knows to be committed. */
struct raft_committed_configuration {
    unsigned hyper id;                  /* 0: the server belongs to none yet */
    unsigned hyper index;               /* of the log entry that holds the configuration; 0: the cluster began with it */
    raft_member members<RAFT_MEMBERS_MAX>;
    unsigned int last_server;
};

/* Sender and receiver. Checked before anything else in a call. */
struct raft_header {
    unsigned hyper cluster;
    unsigned int from;
    unsigned hyper incarnation;         /* of the sender */
    unsigned int to;
};

/* Why a call was refused without being processed. */
enum raft_status {
    RAFT_OK = 0,
    RAFT_NOT_FORMED = 1,        /* the receiver has not joined its cluster yet */
    RAFT_WRONG_CLUSTER = 2,
    RAFT_WRONG_SERVER = 3,      /* the receiver is not the server that the call is for */
    RAFT_NOT_MEMBER = 4,
    RAFT_WRONG_INCARNATION = 5, /* the sender's id belongs to another data directory */
    RAFT_NO_SPACE = 6,          /* the receiver lacks disk space, file descriptors or memory */
    RAFT_NO_SNAPSHOT = 7,       /* the snapshot is not, or no longer, open: open another */
    RAFT_REMOVED = 8,           /* the sender was a member, and is not any more */
    RAFT_LEAVING = 9,           /* the receiver is shutting down, and will not become leader */
    RAFT_NOT_LEADING = 10,      /* only a leader can answer; retry, or ask another server */
    RAFT_NOT_NOW = 11           /* a temporary obstacle; retry */
};

struct raft_refusal {
    string message<RAFT_TEXT_MAX>;      /* one line for the operator of the sender */
};

/*
 * RAFT_HELLO exchanges the identities of two servers and their views of the membership. It is called before a cluster
 * is formed or joined, and on every new connection. The side with the older configuration adopts the newer one.
 */
struct raft_hello_args {
    raft_server self;
    raft_committed_configuration cluster;       /* before a cluster exists: the configured peers, with 0 for unknown ids */
    raft_address called;                        /* the address under which the sender knows the receiver */
};

struct raft_hello_res {
    raft_server self;
    raft_committed_configuration cluster;
    raft_address called;                        /* the address under which the receiver knows the sender; empty: it does not */
    opaque began_with<RAFT_HASH_MAX>;           /* the snapshot_end (snapshot.x) of the file that its store began with; empty: none */
};

struct raft_vote_args {
    raft_header header;
    unsigned hyper term;
    unsigned hyper last_index;
    unsigned hyper last_term;
    bool pre_vote;              /* only asks whether the vote would be given; nothing is promised */
    bool transfer;              /* the leader itself asked for this election */
};

struct raft_vote_ok {
    unsigned hyper term;
    bool granted;
};

union raft_vote_res switch (raft_status status) {
case RAFT_OK:
    raft_vote_ok ok;
default:
    raft_refusal refusal;
};

enum raft_entry_kind {
    RAFT_NOOP = 0,              /* the first entry of each term (section 8 of the paper) */
    RAFT_COMMAND = 1,
    RAFT_CONFIGURATION = 2,     /* the new membership: a raft_configuration */
    RAFT_LEVEL = 3              /* what may be used from now on, see RAFT_VERSION: an unsigned int */
};

struct raft_entry {
    unsigned hyper term;
    raft_entry_kind kind;
    opaque data<RAFT_ENTRY_MAX>;
};

struct raft_append_args {
    raft_header header;
    unsigned hyper term;
    unsigned hyper prev_index;
    unsigned hyper prev_term;
    unsigned hyper commit_index;
    unsigned hyper discard_index;       /* every member has it on disk: the log may be discarded up to here */
    unsigned hyper round;               /* numbers the leader's heartbeats, for ReadIndex */
    bool needs_snapshot;                /* the sender has discarded what the receiver needs next */
    raft_entry entries<RAFT_ENTRIES_MAX>;
};

struct raft_append_ok {
    unsigned hyper term;
    bool success;               /* prev_index and prev_term match the receiver's log */
    unsigned hyper match_index; /* success: equal to the leader's log, and on disk, up to here */
    unsigned hyper hint_index;  /* failure: the receiver's log may match at or before here ... */
    unsigned hyper hint_term;   /* ... where its entry is of this term */
    unsigned hyper round;
};

union raft_append_res switch (raft_status status) {
case RAFT_OK:
    raft_append_ok ok;
default:
    raft_refusal refusal;
};

/* The leader asks the receiver to stand for election at once (leader transfer). */
struct raft_timeout_now_args {
    raft_header header;
    unsigned hyper term;
};

union raft_timeout_now_res switch (raft_status status) {
case RAFT_OK:
    void;
default:
    raft_refusal refusal;
};

/*
 * Asks how far a server must have applied the log before it may answer a read that starts now. If the sender is a voter in
 * the leader's term, the request confirms the leadership for the reads that reached the sender before it was sent.
 */
struct raft_read_index_in_term_args {
    raft_header header;
    unsigned hyper term;        /* the sender's current term */
};

struct raft_read_index_ok {
    bool confirmed;             /* false: the receiver does not lead, or could not show in time that it does */
    unsigned hyper term;
    unsigned hyper index;       /* committed */
};

union raft_read_index_res switch (raft_status status) {
case RAFT_OK:
    raft_read_index_ok ok;
default:
    raft_refusal refusal;
};

/* A client's call, handed by a follower to the leader: the procedure of KV_V1, its arguments and results. */
const RAFT_USER_MAX = 256;

struct raft_forward_authored_args {
    raft_header header;
    unsigned int proc;
    unsigned hyper rights_version;      /* the caller's rights were checked against this version (KV_ACCESS) */
    string user<RAFT_USER_MAX>;         /* as in kv_author */
    opaque args<RAFT_ENTRY_MAX>;
};

struct raft_forward_ok {
    bool leads;                 /* false: the receiver does not lead, and did nothing */
    opaque result<RAFT_RESULT_MAX>;
};

union raft_forward_res switch (raft_status status) {
case RAFT_OK:
    raft_forward_ok ok;
default:
    raft_refusal refusal;
};

/*
 * A server that needs entries which the leader has discarded (needs_snapshot in RAFT_APPEND) fetches a snapshot: the
 * leader's last checkpoint, item by item as store.x describes it. The records that the server lacks come first, in
 * order, then all state items.
 *
 * RAFT_SNAPSHOT_OPEN pins one checkpoint for the sender: its position, its state items, and the log after it. The
 * checkpoint stays pinned while RAFT_SNAPSHOT_READ calls keep arriving, each continuing from the previous answer. After
 * RAFT_NO_SNAPSHOT the sender opens another snapshot, on any server, and continues with the next record, since all
 * servers have the same records.
 */
struct raft_snapshot_open_args {
    raft_header header;
};

struct raft_snapshot_open_ok {
    unsigned hyper id;                  /* of the snapshot, for RAFT_SNAPSHOT_READ */
    unsigned hyper term;                /* of the receiver now */
    unsigned hyper applied_index;
    unsigned hyper applied_term;
    unsigned hyper log_time_ms;
    unsigned hyper revision;            /* of the last record */
    unsigned hyper store_hash;          /* over the records 1 to revision */
    unsigned int state_items;           /* how many there are */
    unsigned hyper state_items_sum;     /* of their CRC-32s */
    raft_committed_configuration cluster; /* the entry with its configuration may be after the snapshot */
};

union raft_snapshot_open_res switch (raft_status status) {
case RAFT_OK:
    raft_snapshot_open_ok ok;
default:
    raft_refusal refusal;
};

struct raft_snapshot_read_args {
    raft_header header;
    unsigned hyper id;
    unsigned hyper from_revision;       /* the first record to return; past the last record: return state items */
    unsigned int from_state_item;       /* the first state item to return, counted from 0 */
};

/* The CRC-32 of the rest, and then a store_record or a store_state_item, as stored in the receiver's store. */
typedef opaque raft_item<RAFT_ITEM_MAX>;

struct raft_snapshot_read_ok {
    raft_item records<RAFT_ITEMS_MAX>;
    raft_item state_items<RAFT_ITEMS_MAX>; /* empty until all records have been read */
};

union raft_snapshot_read_res switch (raft_status status) {
case RAFT_OK:
    raft_snapshot_read_ok ok;
default:
    raft_refusal refusal;
};

/* RAFT_SNAPSHOT_HISTORY: what is missing in a snapshot that is open, since the sender's history was compacted; see store.x. */
struct raft_snapshot_history_args {
    raft_header header;
    unsigned hyper id;
};

struct raft_snapshot_history_ok {
    unsigned hyper compacted;
    unsigned hyper gaps_until;
    unsigned hyper purged_until;
    unsigned int hash_low;
    unsigned int hash_high;
};

union raft_snapshot_history_res switch (raft_status status) {
case RAFT_OK:
    raft_snapshot_history_ok ok;
default:
    raft_refusal refusal;
};

/*
 * A member whose disk has lost the end of its log has forgotten votes and entries that others rely on. It picks a new
 * incarnation, stays out of the protocol, and asks to be readmitted. The leader turns it into a joining member, which
 * voids its earlier promises; it votes again once it has caught up. Before anything else, the member enters the
 * leader's term and counts as having voted for the leader, because it may have made other promises in this term or
 * earlier ones.
 */
struct raft_readmit_args {
    unsigned hyper cluster;
    unsigned int server;
    unsigned hyper incarnation;         /* the new one */
    unsigned hyper former;              /* the incarnation that the cluster knows */
};

struct raft_readmit_ok {
    raft_committed_configuration cluster; /* with the new incarnation in it, and committed */
    unsigned hyper term;                /* which the receiver leads ... */
    unsigned int leader;                /* ... and its id */
};

union raft_readmit_res switch (raft_status status) {
case RAFT_OK:
    raft_readmit_ok ok;
default:
    raft_refusal refusal;
};

/*
 * RAFT_VERSION, called on each new connection, asks which level the receiver supports. Levels are numbered, and each
 * includes the lower ones. The features of a level are used only after a RAFT_LEVEL entry, which the leader appends
 * once all members have reported that level. A server exits if a peer lacks even the lowest level at which it writes.
 */
struct raft_version_args {
    raft_header header;
};

struct raft_version_ok {
    string software<RAFT_TEXT_MAX>;     /* name and version */
    unsigned int level;
};

union raft_version_res switch (raft_status status) {
case RAFT_OK:
    raft_version_ok ok;
default:
    raft_refusal refusal;
};

/*
 * RAFT_STORE_HASH: servers at the same revision have equal stores, and so equal hashes, which they compare
 * periodically. A server whose hash differs from that of a majority has a damaged store.
 */
struct raft_store_hash_args {
    raft_header header;
    unsigned hyper revision;            /* 0: the latest */
};

struct raft_store_hash_ok {
    bool known;                         /* false: the receiver has not reached that revision, or has forgotten its hash */
    unsigned hyper revision;
    unsigned hyper hash;                /* over the records 1 to revision */
    unsigned hyper saved;               /* its last checkpoint has all changes up to here */
};

union raft_store_hash_res switch (raft_status status) {
case RAFT_OK:
    raft_store_hash_ok ok;
default:
    raft_refusal refusal;
};

/*
 * Equal histories do not prove equal data: a server may have kept, or lost, something of its own accord. So servers
 * also compare what clients would read.
 *
 * RAFT_STATE_HASH returns, as of an entry of the log: the number of keys; a hash of the revisions of their records; one
 * of the leases; one of rights, settings and stamps (src/kv/native/state/recent-states.ts). Later versions may append more.
 */
const RAFT_HASHES_MAX = 16;

struct raft_state_hash_args {
    raft_header header;
    unsigned hyper index;               /* 0: the latest that is applied */
};

/* RAFT_RECORDS_HASH returns one hash of some records as they are on the disk (src/kv/native/store/record-check.ts). */
struct raft_records_hash_args {
    raft_header header;
    unsigned hyper first;
    unsigned hyper last;
    unsigned hyper oldest;              /* up to here only the records count that were current then */
};

struct raft_hashes_ok {
    bool known;                         /* false: the receiver has not come so far, or is too far beyond */
    unsigned hyper at;                  /* the index, or the last record */
    unsigned hyper hashes<RAFT_HASHES_MAX>;
};

union raft_hashes_res switch (raft_status status) {
case RAFT_OK:
    raft_hashes_ok ok;
default:
    raft_refusal refusal;
};

/*
 * RAFT_HEALTH: the leader asks each voter for its health, in order to choose a successor.
 * KV_ALARM_MEMORY_FULL together with KV_ALARM_AT_LIMIT means that the receiver is at the measured
 * limit of its memory, so the leader should refuse writes that add data.
 * Together with KV_ALARM_HISTORY_WAITS, it asks the leader for a compaction.
 */
struct raft_health_args {
    raft_header header;
};

union raft_health_res switch (raft_status status) {
case RAFT_OK:
    unsigned int alarms;                /* the KV_ALARM_ flags (kv.x) that encode the receiver's health */
default:
    raft_refusal refusal;
};

/* RAFT_CLOCK: servers compare their wall clocks, so that a majority can overrule a wrong one. */
struct raft_clock_args {
    raft_header header;
};

union raft_clock_res switch (raft_status status) {
case RAFT_OK:
    unsigned hyper time_ms;             /* since 1970, by the receiver's own clock */
default:
    raft_refusal refusal;
};

/*
 * RAFT_ROOM: the leader asks each voter how much more it can write to its disk, in order to keep a reserve for deletes.
 */
struct raft_room_args {
    raft_header header;
};

struct raft_room_ok {
    bool limited;                       /* false if the receiver keeps no reserve, or does not know its free space */
    hyper bytes;                        /* the space before the reserve begins; negative within the reserve */
};

union raft_room_res switch (raft_status status) {
case RAFT_OK:
    raft_room_ok ok;
default:
    raft_refusal refusal;
};

program RAFT_PROGRAM {
    version RAFT_V1 {
        void RAFT_NULL(void) = 0;
        raft_hello_res RAFT_HELLO(raft_hello_args) = 1;
        raft_vote_res RAFT_VOTE(raft_vote_args) = 2;
        raft_append_res RAFT_APPEND(raft_append_args) = 3;
        raft_timeout_now_res RAFT_TIMEOUT_NOW(raft_timeout_now_args) = 4;
        /* 5, 6 and 13 are retired, and must not be used again. */
        raft_snapshot_open_res RAFT_SNAPSHOT_OPEN(raft_snapshot_open_args) = 7;
        raft_snapshot_read_res RAFT_SNAPSHOT_READ(raft_snapshot_read_args) = 8;
        raft_readmit_res RAFT_READMIT(raft_readmit_args) = 9;
        raft_version_res RAFT_VERSION(raft_version_args) = 10;
        raft_snapshot_history_res RAFT_SNAPSHOT_HISTORY(raft_snapshot_history_args) = 11;
        raft_store_hash_res RAFT_STORE_HASH(raft_store_hash_args) = 12;
        raft_hashes_res RAFT_STATE_HASH(raft_state_hash_args) = 14;
        raft_hashes_res RAFT_RECORDS_HASH(raft_records_hash_args) = 15;
        raft_read_index_res RAFT_READ_INDEX_IN_TERM(raft_read_index_in_term_args) = 16;
        raft_health_res RAFT_HEALTH(raft_health_args) = 17;
        raft_forward_res RAFT_FORWARD_AUTHORED(raft_forward_authored_args) = 18;
        raft_clock_res RAFT_CLOCK(raft_clock_args) = 19;
        raft_room_res RAFT_ROOM(raft_room_args) = 20;
    } = 1;
} = 0x20005246;
