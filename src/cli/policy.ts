/**
 * The default timeouts of `kv_client` and `kv_server`, and the budgets of their commands. Every `kv_client` command
 * loads this file, so it must import nothing of the server. Help texts repeat some of the values.
 */
import { assertPolicy } from "../base/assert-policy.ts";
import { DEFAULT_TRY_TIMEOUT_MS, TIMEOUT_MAX_MS } from "../kv/client/policy.ts";
import { BACKLOG_MS } from "../kv/platform/liveness/policy.ts";

// The defaults of kv_server

/** The default of `--heartbeat-ms`, the interval between an idle leader's heartbeats. */
export const DEFAULT_HEARTBEAT_MS = 100;
/** The election timeout without `--election-timeout-ms`. The failure detector usually acts sooner. */
export const DEFAULT_ELECTION_TIMEOUT_MS = 1_000;
/** The default of `--request-timeout-ms`, the time after which a server without a quorum responds. */
export const DEFAULT_REQUEST_TIMEOUT_MS = 3_000;
/** The default of `--log-retain-mib`. It covers minutes of writes, so a restarted server needs no snapshot. */
export const DEFAULT_LOG_RETAIN_MIB = 256;
/** The most key and value bytes in one KV_RANGE response. This is well below the size limit of an RPC record. */
export const RANGE_BYTES: number = 1 << 20;
/** HTTP's share of the open file limit. The rest is for RPC connections and the server's data. */
export const HTTP_FILES_SHARE: number = 1 / 3;

assertPolicy(
  2 * DEFAULT_HEARTBEAT_MS <= DEFAULT_ELECTION_TIMEOUT_MS,
  "the default flags are accepted together",
);
assertPolicy(
  DEFAULT_REQUEST_TIMEOUT_MS < DEFAULT_TRY_TIMEOUT_MS,
  "a server's refusal arrives before a client's attempt times out",
);
assertPolicy(
  DEFAULT_REQUEST_TIMEOUT_MS <= BACKLOG_MS,
  "a connection that a busy server has stopped reading does not count as dead",
);

// The time of a kv_client request

/** The default of `--timeout`, the time limit for a request including its retries. */
export const DEFAULT_COMMAND_TIMEOUT_MS = 5_000;
/**
 * The number of round trips that the default timeout allows for TCP slow start. Sending 1 MB after a pause takes about
 * eight, and a value crosses up to three connections.
 */
export const SLOW_START_ROUND_TRIPS = 24;
/** The most extra time that a call gets for a large response. */
export const DOWNLOAD_LIMIT_MS = 30_000;
/**
 * The most extra time that a call gets for a DNS lookup. Resolvers usually wait 5 s for each name server that is down.
 */
export const LOOKUP_LIMIT_MS = 10_000;
/** How long a command waits for its first response before it prints a note about the delay. */
export const SILENCE_NOTE_MS = 1_000;
/** The timeout for fetching suggestions. Including the program's start-up, completion stays within a second. */
export const SUGGESTION_TIMEOUT_MS = 500;

assertPolicy(
  DEFAULT_REQUEST_TIMEOUT_MS < DEFAULT_COMMAND_TIMEOUT_MS,
  "a command outlasts a server's refusal",
);
assertPolicy(SILENCE_NOTE_MS < DEFAULT_COMMAND_TIMEOUT_MS, "the note about a delay comes before the timeout");
assertPolicy(
  DEFAULT_COMMAND_TIMEOUT_MS + DOWNLOAD_LIMIT_MS + LOOKUP_LIMIT_MS <= TIMEOUT_MAX_MS,
  "servers remember a write during its extra time",
);

// Counting the replicas of a write

/** The default of `--wait`: how long a command waits for the remaining servers to store its write. */
export const DEFAULT_REPLICAS_WAIT_MS = 500;
/** The timeout of the request that counts a write's replicas, in addition to `--wait`. */
export const REPLICAS_TIMEOUT_MS = 1_000;
/** The cap on the time that is added to `REPLICAS_TIMEOUT_MS` to allow for network latency. */
export const REPLICAS_DISTANCE_MAX_MS = 5_000;

// The server's heap

/** A server is busy if garbage collections take this share of the time. */
export const BUSY_COLLECTION_SHARE = 0.03;
/** The interval at which that share is sampled. */
export const COLLECTION_SAMPLE_MS = 500;
/** The number of consecutive samples after which a quiet server counts as busy. */
export const SAMPLES_UNTIL_BUSY = 3;
/** The same for the way back. It is large, because a grown heap makes a busy server look quiet. */
export const SAMPLES_UNTIL_QUIET = 120;
/** How much a quiet server's heap may grow between full collections. */
export const QUIET_HEAP_GROWTH_PERCENT = 30;
/** The same for a busy server. With V8's default, it would collect every second, which costs a twentieth of its CPU time. */
export const BUSY_HEAP_GROWTH_PERCENT = 200;
/** While memory is short, a full collection runs each time that the heap and the buffers have grown by this share of it. */
export const GARBAGE_SHARE_MAX: number = 1 / 32;
/** The same where the server would otherwise conclude that its memory is full. */
export const LAST_GARBAGE_SHARE: number = 1 / 128;
/** The least time between two releases of the heap's free pages. Each stops the server for about 200 ms. */
export const PAGE_RELEASE_PAUSE_MS = 10_000;
/**
 * glibc maps each allocation of this size separately. That costs a page fault for each page, so it must not apply to
 * values and ordinary responses: with 128 KiB, range reads were a quarter slower.
 */
export const ALLOCATOR_MMAP_BYTES: number = 1280 << 10;
/**
 * The free memory that glibc may keep at the end of each thread's heap, as a share of the memory between two bounds. A
 * trim does not reach it. With less than the upper bound, puts of large values fault their buffers in again and again.
 */
export const ALLOCATOR_KEPT_SHARE: number = 1 / 256;
export const ALLOCATOR_KEPT_BYTES_MIN: number = 2 << 20;
export const ALLOCATOR_KEPT_BYTES_MAX: number = 8 << 20;
/** The memory that Node.js and LMDB use outside V8's heap and buffers, apart from connections. A higher guess refuses puts that fit. */
export const NATIVE_BYTES: number = 8 << 20;
/** A server is idle if its event loop works for less than this share of the time. It then collects this much garbage. */
export const IDLE_SHARE: number = 1 / 25;
export const IDLE_GARBAGE_BYTES: number = 16 << 20;
/** The least time between two attempts to return free memory to the system. */
export const RETURN_PAUSE_MS = 1_000;
/** The same while memory is ample. A busy server needs most of the trimmed pages again at once. */
export const ROUTINE_TRIM_PAUSE_MS = 5_000;
/** The share of the time that trimming the allocator may take while memory is ample. */
export const ROUTINE_TRIM_SHARE: number = 1 / 200;
/** The share of the time that collecting and trimming may take while memory is short. */
export const SHORTAGE_RETURN_SHARE: number = 1 / 20;
/** The growth of buffers after which a minor collection frees them. With less, more buffers would outlive two collections. */
export const YOUNG_BUFFER_BYTES: number = 8 << 20;
/** The interval at which quickly growing buffers are measured. */
export const BUFFER_CHECK_MS = 10;
/** The measuring stops after this many intervals without a collection. */
export const BUFFER_CHECKS_UNTIL_QUIET = 100;

// Backups and status

/** The default of `snapshot backup --keep`. With daily backups, it covers a week. */
export const DEFAULT_KEEP = 7;
/**
 * A file that is being written is synced after each this many bytes. That keeps the disk busy during a backup, and
 * costs a small file no extra sync.
 */
export const EARLY_SYNC_BYTES: number = 16 << 20;
/** The pause between two updates of `status --watch`. */
export const WATCH_PAUSE_MS = 2_000;

assertPolicy(DEFAULT_KEEP >= 1, "the newest backup is kept");

// The relay

/** The pause between two status requests to a server. */
export const RELAY_POLL_MS = 1_000;
/** The number of consecutive failed polls after which a server is avoided. An election can cause a single failure. */
export const RELAY_BAD_POLLS = 2;
