/*
 * log.x: the write-ahead log of a Sundial server, as stored on disk.
 *
 * The log is a directory of segment files, 0000000000000001.log, 0000000000000002.log, ..., each preallocated.
 * A segment is XDR from its first byte: one log_segment_header, then frames, each with a header and a body:
 *
 *     xdr_log_segment_header(&xdrs, &header);
 *     while (xdr_log_frame_header(&xdrs, &next) && next.length != 0 && next.sequence == expected++)
 *         xdr_log_frame_body(&xdrs, &body);
 *
 * What follows the last frame is zero, or a frame that was not finished when the server ended: its
 * checksum is wrong then. If the file was an earlier segment before, the last frame is followed by a frame header
 * with a length of 0, and then by old bytes. The frames among those have lower sequence numbers.
 *
 * The next segment continues with the next sequence number, and with the next entry, unless
 * it restarts the log: then no entry of the segments before it counts any more. All CRC-32s are those of zlib,
 * PNG and Ethernet (polynomial 0x04C11DB7, reflected).
 */

const LOG_MAGIC_SIZE = 8;               /* the magic is "sundial\n" */
const LOG_FORMAT = 3;
const LOG_ENTRY_MAX = 2097152;          /* bytes in one entry */
const LOG_FRAME_ENTRIES_MAX = 65536;    /* entries in one frame */

/* What a server must not forget (figure 2 of the Raft paper). One item, so that no crash can split it. */
struct log_hard_state {
    unsigned hyper current_term;
    unsigned int voted_for;             /* in current_term; 0: for nobody */
    unsigned hyper commit_index;        /* may lag behind the truth */
};

struct log_segment_header {
    opaque magic[LOG_MAGIC_SIZE];
    unsigned int format;
    unsigned hyper log_id;              /* random, the same in all segments of a log; part of each checksum */
    unsigned hyper segment;             /* the number in the file's name */
    unsigned hyper sequence;            /* of the first frame in this segment */
    unsigned hyper prev_index;          /* the entry before those of the first frame ... */
    unsigned hyper prev_term;           /* ... and its term; 0 and 0 at the beginning of the log */
    log_hard_state hard_state;          /* as of before this segment, so that older ones can be removed */
    bool begins_anew;                   /* the store that goes with the log has everything up to prev_index, see store.x */
    unsigned int file_bytes;            /* in this file: a shorter one has lost its end */
    bool is_followed;                   /* there is a next segment; set once that segment is on disk */
    unsigned int checksum;              /* CRC-32 of the header up to here */
};

struct log_frame_header {
    unsigned int checksum;              /* CRC-32 of log_id, length, sequence and the body, all as XDR */
    unsigned int length;                /* bytes in the body that follows; 0: there is none */
    unsigned hyper sequence;            /* 1, 2, 3, ... through all segments */
};

enum log_entry_kind {
    LOG_NOOP = 0,
    LOG_COMMAND = 1,
    LOG_CONFIGURATION = 2,              /* a raft_configuration (raft.x) */
    LOG_LEVEL = 3                       /* an unsigned int: what the log may hold from here on (raft.x, RAFT_VERSION) */
};

struct log_entry {
    unsigned hyper term;
    log_entry_kind kind;
    opaque data<LOG_ENTRY_MAX>;
};

/*
 * The contents of one write to disk. The entries have the indexes first_index, first_index + 1, ..., and replace
 * everything that the log held from first_index on. A frame without entries changes only the hard state.
 */
struct log_frame_body {
    unsigned hyper first_index;
    unsigned hyper prev_term;           /* of the entry at first_index - 1 */
    log_entry entries<LOG_FRAME_ENTRIES_MAX>;
    log_hard_state *hard_state;
};
