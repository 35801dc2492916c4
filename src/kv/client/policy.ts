/**
 * The client's timeouts, budgets and thresholds. Many are rules of test/system/clients/specification.md, which the
 * Python and Go clients follow too.
 */
import { assertPolicy } from "../../base/assert-policy.ts";
import { SERVER_CALLS_IN_FLIGHT_LIMIT } from "../../oncrpc/policy.ts";
import { KV_LEASE_MIN_MS, KV_SESSION_MIN_MS, KV_WAIT_MAX_MS } from "../gen/kv.ts";

// The time of a call

/**
 * The default timeout of a call. It covers queueing, connecting, all attempts and the pauses between them (rule 3.1).
 */
export const DEFAULT_TIMEOUT_MS = 10_000;
/**
 * How long an attempt may go without progress by default. It exceeds the servers' default request timeout, because a
 * server without a quorum responds after that time, and only its response proves that a write was not applied.
 */
export const DEFAULT_TRY_TIMEOUT_MS = 3_500;
/**
 * The longest allowed timeout. It is below `KV_SESSION_MIN_MS`, the time for which servers remember a write, so that
 * they always recognize a retry.
 */
export const TIMEOUT_MAX_MS = 240_000;
/** The share of the timeout that the first attempt may wait, so that even a short call can try a second server. */
export const FIRST_TRY_SHARE = 0.7;
/**
 * The backoff after a call has failed on every server. It is sized for an election, which takes a few tenths of a
 * second.
 */
export const ROUND_BACKOFF = { minMs: 25, maxMs: 400 };
/** The delay before reconnecting. It can be short, because calls already pause between rounds through the servers. */
export const RECONNECT_BACKOFF = { minMs: 10, maxMs: 100 };
/** The timeout for the request that checks the cluster id. Calls with different deadlines share it. */
export const CLUSTER_ID_TIMEOUT_MS = 60_000;
/** How long to wait for the removal of a lease or queue entry that is not needed. Otherwise, it expires. */
export const CLEANUP_WAIT_MS = 2_000;
/** How long the end of the client's block waits for a lock that may have no user. A holder that waits for its signal needs less. */
export const LEAVING_WAIT_MS = 500;
/** The time before each check of the cluster during a shutdown, so that a prompt shutdown makes no extra request. */
export const SHUTDOWN_CHECK_PAUSE_MS = 500;
/** The timeout of that check. It is long enough for an election, and lets a shutdown end within 5 s of an outage (rule 8.8). */
export const SHUTDOWN_CHECK_TIMEOUT_MS = 3_500;

assertPolicy(DEFAULT_TRY_TIMEOUT_MS < DEFAULT_TIMEOUT_MS, "a call has time for a second attempt");
assertPolicy(DEFAULT_TIMEOUT_MS <= TIMEOUT_MAX_MS, "the default timeout is a valid timeout");
assertPolicy(TIMEOUT_MAX_MS < KV_SESSION_MIN_MS, "servers remember a write while it is retried");

// The calls on one connection

/**
 * The most calls that the queue admits at a time. It is below a server's limit, to leave room for calls that bypass the
 * queue.
 */
export const CALLS_IN_FLIGHT_MAX = 1_000;
/**
 * The limit on the payload bytes of the calls in flight. The last admitted call may exceed this limit, so that a call
 * of any size can be sent.
 */
export const BYTES_IN_FLIGHT_MAX: number = 8 << 20;
/** The memory for all writes that wait behind earlier writes of their keys. Further ones fail at once. */
export const WAITING_WRITES_BYTES_MAX: number = 256 << 20;
/** What such a write counts beside its key and value. */
export const WAITING_WRITE_BYTES = 2_048;
/** After a server has lacked KV_PUT_SERIES, a client tries again after this time, because the cluster may be upgraded. */
export const SERIES_RETRY_MS = 60_000;
/** The share of its timeout that a call may spend queued. A write sent any later would probably end as uncertain. */
export const QUEUE_SHARE = 0.9;
/** A call overtakes a late call only if it has this multiple of the time that it needs, because response times vary. */
export const OVERTAKING_FACTOR = 1.5;
/** The most watches on one connection. Each is a call that counts towards the server's limit. */
export const WATCHES_MAX = 500;
/** The most cancelled calls on one connection. They count towards the server's limit until their long polls end. */
export const CANCELLED_POLLS_MAX = 500;

assertPolicy(
  CALLS_IN_FLIGHT_MAX < SERVER_CALLS_IN_FLIGHT_LIMIT,
  "a server reads calls that bypass the queue",
);
assertPolicy(
  WATCHES_MAX + CANCELLED_POLLS_MAX < SERVER_CALLS_IN_FLIGHT_LIMIT,
  "long polls cannot fill a connection",
);

// The choice of a server

/**
 * New calls avoid a server that has completed no call for this long, while callers were cancelling their calls to it.
 */
export const SERVER_STALLED_MS = 500;
/** How long a ping may take on a fast network before the other servers are asked. */
export const INQUIRY_DELAY_MS = 75;
/** The pause before another server is asked again about a silent server. */
export const INQUIRY_INTERVAL_MS = 50;
/** The timeout for asking another server about a silent server. */
export const INQUIRY_TIMEOUT_MS = 2_000;
/** The minimum time from a survey (a measurement of all servers' latencies) or a failover until the next survey. */
export const SURVEY_INTERVAL_MS = 5_000;
/** The timeout for each request of a survey. */
export const SURVEY_TIMEOUT_MS = 5_000;
/**
 * A client switches from a healthy server only if another's latency is below this fraction of it, to avoid flapping.
 */
export const NEARER_FACTOR = 0.8;
/** The other server's latency must be lower by this much in addition. */
export const NEARER_MARGIN_MS = 2;
/** How often a client with `discoverMembers` reads the member list. */
export const DISCOVERY_INTERVAL_MS = 2_000;

// Renewed certificates

/** How often a connection's certificate is compared with the files. */
export const RENEWED_CHECK_MS = 5_000;
/** The longest pause between attempts to connect with a renewed certificate. */
export const RENEWED_RETRY_MAX_MS = 60_000;

// Outages

/** The pause before a failed call is repeated. It can be short, because each call also pauses between its rounds. */
export const OUTAGE_PAUSE_MS = 200;
/** The longest pause between the attempts of a job that the servers reject. */
export const REJECTED_PAUSE_MAX_MS = 2_000;
/** The pause before a call that a full store has refused is repeated. */
export const FULL_STORE_PAUSE_MS = 1_000;
/** How long an operation may be cut off before a client without `onOutage` logs a warning. */
export const OUTAGE_WARNING_MS = 10_000;
/** The shortest interval between two warnings of a kind that every call could cause. */
export const WARNING_INTERVAL_MS = 60_000;

assertPolicy(OUTAGE_PAUSE_MS <= REJECTED_PAUSE_MAX_MS, "the pause after a rejection grows");

// Watches

/** How long a server is asked to wait for a change. */
export const WATCH_WAIT_MS = 20_000;
/** How long a response may take beyond the long poll's wait, before the watch fails over to another server. */
export const WATCH_ANSWER_MS = 5_000;
/** The default limit for the keys and values of a cache, or of live settings. */
export const CACHE_MAX_BYTES: number = 64 << 20;
/** How long a cache's poll waits. It is short, because only a missing response shows that the process was paused. */
export const CACHE_WAIT_MS = 5_000;
/** A cache is not current if it has processed no response for this long (rule 13.6). */
export const CACHE_OVERDUE_MS: number = CACHE_WAIT_MS + 3_000;
/** A cache sends its next poll when no cache of the process has received a response for this long. */
export const LULL_MS = 1;
/** The longest wait for such a lull. It is enough to apply about a hundred responses. */
export const LULL_WAIT_MAX_MS = 10;

assertPolicy(WATCH_WAIT_MS <= KV_WAIT_MAX_MS, "a server waits as long as a watch asks");

// The renewal of leases and locks

/** The default TTL of a lock or registration, in the library, the command line and the HTTP API. */
export const DEFAULT_TTL_MS = 10_000;
/** Renew after this fraction of the time to live, so that one lost answer does no harm. */
export const RENEW_PART: number = 1 / 3;
/** The fraction of the TTL by which the client considers a lease or lock lost early, to allow for clock drift. */
export const MARGIN_PART: number = 1 / 20;
/** The `warning` signal is aborted when this fraction of the TTL is left. Several renewals have failed by then. */
export const WARNING_PART: number = 1 / 5;
/** A new lease or lock is used only if less than this fraction of its TTL has passed. See `isFresh`. */
export const FRESH_PART: number = 1 / 2;
/** A renewal also goes to the next server after this time, or after `RENEWAL_TRY_PART` of the TTL if that is less. */
export const RENEWAL_TRY_MAX_MS = 5_000;
/** The fraction of the TTL after which a renewal also goes to the next server. */
export const RENEWAL_TRY_PART: number = 1 / 5;
/** The longest timeout of one renewal. After it, another renewal is started. */
export const RENEWAL_MAX_MS = 10_000;
/** The longest interval between expiry checks. It is short because timers stop while the machine sleeps. */
export const EXPIRY_CHECK_MAX_MS = 500;
/** The longest pause between renewals. It is limited because timers stop while the machine sleeps. */
export const RENEW_EVERY_MAX_MS = 60_000;
/** A process takes over a shared key when this fraction of the TTL is left. A live owner renews it before that. */
export const TAKEOVER_PART: number = 1 / 2;
/** How long to wait for an earlier owner's key beyond the TTL, because leases can expire late. */
export const EXPIRY_MARGIN_MS = 3_000;

assertPolicy(DEFAULT_TTL_MS >= KV_LEASE_MIN_MS, "the default TTL is a valid TTL");
assertPolicy(
  RENEW_PART + RENEWAL_TRY_PART < 1 - MARGIN_PART - WARNING_PART,
  "a renewal reaches a second server before the holder is warned",
);
assertPolicy(FRESH_PART < 1 - MARGIN_PART - WARNING_PART, "a new lease or lock starts without a warning");
assertPolicy(RENEWAL_TRY_MAX_MS < RENEWAL_MAX_MS, "a renewal has time for a second server");
assertPolicy(RENEW_PART < 1 - TAKEOVER_PART, "the owner of a shared key renews it before it is taken over");

// Waiting for a lock

/** The longest duration of one long poll for a lock. `LOCK_WAIT_PART` may shorten it. */
export const LOCK_WAIT_MS = 20_000;
/** The fraction of the TTL that one long poll may last. It is small enough for the response to pass `isFresh`. */
export const LOCK_WAIT_PART: number = 2 / 5;
/** How long a cancelled caller waits until it has left the queue. After that, it leaves in the background. */
export const CANCEL_GRACE_MS = 500;
/** How long a caller waits for a response after `waitMs`. This leaves time to get past a hung server. */
export const RESPONSE_GRACE_MS = 2_500;

assertPolicy(LOCK_WAIT_MS <= KV_WAIT_MAX_MS, "a server waits as long as a lock's waiter asks");
assertPolicy(LOCK_WAIT_PART < FRESH_PART, "a lock that is granted at the end of a long poll is fresh");

// Updates

/** An update gives up its turn if its deadline leaves less than this multiple of the previous turn's duration. */
export const TURN_RESERVE_FACTOR = 2;
/** The limit of that reserve, as a share of the update's timeout. */
export const TURN_RESERVE_MAX_SHARE = 0.1;
/** How many attempts of an update follow each other without a pause. More conflicts indicate a crowd of contenders. */
export const EAGER_ATTEMPTS = 32;
/** The longest pause after a later conflict, as a multiple of the attempt's duration. */
export const CONFLICT_PAUSE_MAX_FACTOR = 16;
/** The limit of every pause of an update. */
export const CONFLICT_PAUSE_MAX_MS = 2_000;
/**
 * After a contended update, its client leaves the key to other clients for this multiple of the time that the update has
 * spent losing. The client's own rests do not count, or each rest would cause another.
 */
export const REST_FACTOR = 1.5;
/** The longest rest, as a multiple of a commit's duration. It limits how far the rests of two clients can differ. */
export const REST_MAX_FACTOR = 8;
/**
 * How many commits may each build on the previous commit's result. Other clients always lose against such a streak, so
 * it ends with a pause.
 */
export const STREAK_COMMITS = 32;
/** The length of the first streak. Each pause that no other client uses doubles the length, up to `STREAK_COMMITS`. */
export const FIRST_STREAK_COMMITS = 4;
/** A streak's pause, as a multiple of a commit's duration. A loser needs one commit to learn the values, and one to win. */
export const STREAK_PAUSE_FACTOR = 2;

assertPolicy(FIRST_STREAK_COMMITS <= STREAK_COMMITS, "streaks grow while nobody contends");
assertPolicy(
  FIRST_STREAK_COMMITS < EAGER_ATTEMPTS,
  "a loser does not sleep through the first streak's pause",
);

/** A continuous stream of changes is held back for at most this many of the quiet periods that end a burst. */
export const BURST_PERIODS_MAX = 10;
