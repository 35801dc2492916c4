/**
 * The timeouts, budgets and thresholds between clients and an engine. docs/reference/limits.md states many of them, and
 * `fairness/fairness.ts` lists the budgets.
 */
import { assertPolicy } from "../../base/assert-policy.ts";
import { KV_VALUE_MAX, KV_WAIT_MAX_MS } from "../gen/kv.ts";

// Connections

/** Idle connections are closed after this time. The clients of the store reconnect automatically. */
export const IDLE_TIMEOUT_MS = 600_000;
/** A full server gives a new connection this time for its handshake and its first calls, before it evicts it as idle. */
export const NEW_CONNECTION_MS = 1_000;
/**
 * The share of RPC or HTTP connections that long polls and streams may occupy. Unlike idle connections, they cannot be
 * evicted.
 */
export const LONG_POLL_SHARE: number = 7 / 8;

/** How many connections a server that is short of memory admits briefly above its limit, to see whether they are members. */
export const SHORT_MEMORY_GUESTS = 64;
/** The memory of a connection without TLS, as measured. */
export const CONNECTION_BYTES: number = 16 << 10;
/** The memory of a connection with TLS. */
export const TLS_CONNECTION_BYTES: number = 80 << 10;
/** Node.js reads TLS data into a buffer of this size for each connection. It takes memory once a large request has filled it. */
export const TLS_INPUT_BYTES: number = 64 << 10;

// CPU time

/** The time that all clients together may use in one turn of the event loop. A step that has begun always finishes. */
export const TURN_MS = 10;
/** The time that one client may use in one turn of the event loop. */
export const SLICE_MS = 2;
/**
 * Throttled clients resume only until this much of an event loop turn is used. The rest is kept for newly arriving
 * work.
 */
export const RESUME_MS: number = TURN_MS / 2;
/** How long clients' work may pause while new connections keep arriving. An ordinary turn follows each pause. */
export const ACCEPT_MS = 10;
/** How many small, urgent units of work may bypass the CPU budget in one turn of the event loop. */
export const URGENT_STEPS = 128;
/** The size limit for a call that may bypass the CPU budget, so that such calls stay cheap. */
export const URGENT_BYTES_MAX = 1024;
/** The half-life of a client's recorded CPU usage, in turns of the event loop. */
export const HALF_LIFE_TURNS = 64;
/**
 * Clients' work pauses while this much output is being sent in parts. Each part takes a turn of the event loop, so
 * responses would otherwise be produced faster than they leave.
 */
export const SENDING_BYTES_MAX: number = 2 << 20;

assertPolicy(SLICE_MS < RESUME_MS, "several throttled clients can resume in one turn");

// The calls in the engine

/** The total cost of the calls that the engine works on at a time. */
export const WINDOW_BYTES: number = 8 << 20;
/** The cost limit for one connection's calls in the engine while others are active. One call may exceed it. */
export const WINDOW_SHARE_BYTES: number = 512 << 10;
/** The total cost of calls that one connection may have in the engine even when the window is full. */
export const WINDOW_GUARANTEED_BYTES: number = 128 << 10;
/** A connection may use the whole window when no other connection has called for this long. */
export const ALONE_AFTER_MS = 250;
/** The queue in front of the engine counts as stalled if no call has left it for this long. */
export const QUEUE_STALLED_MS = 1_500;
/** How many of a connection's calls in the engine may have skipped the queue. */
export const OVERTAKING_CALLS_MAX = 64;
/** The result size assumed for a new connection, until real results are seen. It is deliberately high. */
export const FIRST_RESULT_BYTES: number = 128 << 10;
/** The expected results of all transactions in the engine, as a share of the memory for unread responses. */
export const RESULTS_SHARE: number = 1 / 2;
/** The memory that a connection may use even when the pool is full. It is enough for one small call of any kind. */
export const POOL_GUARANTEED_BYTES: number = 40 * 1024;
/** The pool has an extra reserve of half its size. A connection may hold this share of the remaining reserve. */
export const POOL_RESERVE_SHARE: number = 1 / 32;
/** How many of a connection's long polls are refused without delay, so that a client can try another server at once. */
export const PROMPT_REFUSALS = 100;
/** The time between further refusals. Refusing a watch of 64 ranges takes about a fiftieth of it. */
export const REFUSAL_INTERVAL_MS = 5;
/** The memory for the calls whose refusal is delayed, as a share of a pool. */
export const DELAYED_REFUSALS_SHARE: number = 1 / 2;

assertPolicy(
  WINDOW_GUARANTEED_BYTES <= WINDOW_SHARE_BYTES && WINDOW_SHARE_BYTES < WINDOW_BYTES,
  "a connection's share lies between its guarantee and the whole window",
);

// Uploads

/** The interval at which the progress of uploads is checked. */
export const UPLOAD_CHECK_MS = 25;
/** An upload that receives less than this between two checks is slow, and lets the next upload start beside it. */
export const FAST_UPLOAD_BYTES: number = 64 << 10;
/** An upload loses its room if it is slower than the slowest supported link for this many checks. */
export const UPLOAD_STALLED_CHECKS = 20;
/** An upload up to this size need not wait for larger ones. */
export const MODEST_UPLOAD_BYTES: number = 256 << 10;
/** The room for such uploads beyond the share of the running uploads. It fits into the rest of the smallest share. */
export const MODEST_UPLOADS_ROOM_BYTES: number = 512 << 10;
/** The share of the memory for uploads that running uploads may reserve. The rest is for those that wait or have stalled. */
export const RUNNING_UPLOADS_SHARE: number = 3 / 4;
/** The share of the pool for requests that large requests may use. The rest remains for other requests. */
export const LARGE_REQUESTS_SHARE: number = 1 / 2;

// HTTP connections

/**
 * The connection limit without the API, and the lowest limit with it. Viewers are few, and must never get in the way of
 * clients.
 */
export const SITE_CONNECTIONS_LIMIT = 64;
/** The share of connections that may have a request in progress. The rest can still serve probes and rejections. */
export const ACTIVE_CONNECTIONS_SHARE: number = 15 / 16;
/** The share of connections beyond a limit that is reserved for callers that have few. */
export const RESERVED_SHARE: number = 1 / 32;
/** A further reserve of HTTP waits for users that have few, because one user with many addresses can take the first. */
export const USERS_RESERVED_SHARE: number = 1 / 64;
/** The limit on requests in progress, excluding long polls. With pipelining, requests can outnumber connections. */
export const API_REQUESTS_MAX = 4_096;
/** The limit on the requests of one connection whose responses have not been sent. */
export const PIPELINE_MAX = 64;

/** The connection limit never falls below this, however short memory is. */
export const HTTP_CONNECTIONS_MIN = 32;
/** The memory of an HTTP connection, as measured. */
export const HTTP_CONNECTION_BYTES: number = 16 << 10;
/** The memory of an HTTPS connection. A third of it is buffer space that is resident only once the server is busy. */
export const HTTPS_CONNECTION_BYTES: number = 136 << 10;
/** The memory that a long poll, an event stream or a lock waiter adds to its connection. */
export const HTTP_WAIT_BYTES: number = 24 << 10;
/** The memory of a caller's in-process client. The RPC port counts the other end of its connection. */
export const HTTP_CALLER_BYTES: number = 32 << 10;
/** The data that Node.js has read from an upload by the time that it is paused. */
export const HTTP_READ_AHEAD_BYTES: number = 128 << 10;
/** The memory that an HTTPS connection keeps once it may write large parts. */
export const HTTP_BULK_BYTES: number = 512 << 10;

assertPolicy(
  LONG_POLL_SHARE + RESERVED_SHARE + USERS_RESERVED_SHARE < ACTIVE_CONNECTIONS_SHARE,
  "long polls leave connections for other requests",
);

// HTTP timeouts

/** The time for a TLS handshake, for a request's headers, and for a whole request without the API. */
export const HTTP_RECEIVE_TIMEOUT_MS = 5_000;
/** The time for a whole request with the API. It is longer, because these requests have bodies. */
export const API_RECEIVE_TIMEOUT_MS = 30_000;
/** The idle timeout exceeds those of nginx (60 s) and Go (90 s), so they never reuse a connection that is closing. */
export const HTTP_IDLE_TIMEOUT_MS = 120_000;
/** A client that reads nothing for this long is disconnected. This exceeds the longest wait of any request. */
export const HTTP_STALLED_MS = 90_000;
/** How long a long poll for changes waits without the parameter `waitMs`. */
export const DEFAULT_POLL_WAIT_MS = 30_000;
/** The keep-alive interval of event streams. Proxies close silent streams, and only a write detects a dead client. */
export const STREAM_KEEP_ALIVE_MS = 15_000;
/** Extra time beyond the server's request timeout, so that its definite refusal arrives before the client times out. */
export const REFUSAL_GRACE_MS = 500;
/** The readiness probe fails if a read takes longer than this. */
export const READY_WITHIN_MS = 1_000;

assertPolicy(
  HTTP_RECEIVE_TIMEOUT_MS <= API_RECEIVE_TIMEOUT_MS,
  "the time for a request includes its headers",
);
assertPolicy(DEFAULT_POLL_WAIT_MS <= KV_WAIT_MAX_MS, "the default wait is a valid wait");
assertPolicy(KV_WAIT_MAX_MS < HTTP_STALLED_MS, "a long poll ends before its client counts as stalled");
assertPolicy(
  STREAM_KEEP_ALIVE_MS < HTTP_STALLED_MS,
  "the client of a quiet stream does not count as stalled",
);

// HTTP memory

/** The memory that all requests and responses of the API share, unless the server is short of memory. */
export const HTTP_POOL_BYTES: number = 128 << 20;
/** Requests and responses up to this size are always admitted, as part of a connection's overhead. */
export const HTTP_FREE_BYTES: number = 16 << 10;
/** The memory of the large bodies that have been received and not answered. More would only wait for the engine. */
export const HTTP_WORKING_BYTES: number = 3 * WINDOW_BYTES;
/** The longest time for which a body or a response waits for room. */
export const HTTP_ROOM_WAIT_MS = 60_000;
/** A client counts as stalled if it has read no part of its response for this many times `UPLOAD_CHECK_MS`. */
export const HTTP_READER_STALLED_CHECKS = 40;
/** The responses that wait for room are refused if no large response has made progress for this many checks. */
export const HTTP_QUEUE_STALLED_CHECKS = 50;
/** The maximum size of a JSON body, which is enough for the largest transaction in hexadecimal. */
export const JSON_BYTES: number = 5 << 20;
/** The limits of a document over HTTP. It is parsed and written in one turn of the event loop. */
export const DOCUMENT_BODY_BYTES: number = 512 << 10;
export const DOCUMENT_BYTES: number = 2 << 20;
export const DOCUMENT_VALUES = 5_000;

assertPolicy(2 * KV_VALUE_MAX < JSON_BYTES, "a JSON body can hold the largest value in hexadecimal");
assertPolicy(HTTP_ROOM_WAIT_MS < HTTP_STALLED_MS, "a request that waits for room does not count as stalled");
assertPolicy(
  HTTP_READER_STALLED_CHECKS < HTTP_QUEUE_STALLED_CHECKS,
  "stalled readers are closed before others are refused",
);
assertPolicy(JSON_BYTES < HTTP_POOL_BYTES, "the pool can hold the largest body");

// Certificates

/** How often the certificate files and the certificates of open connections are checked. */
export const CERTIFICATE_CHECK_MS = 1_000;
/** Unusable files are read again after this long: time or a `chown` can make them usable. */
export const CERTIFICATE_RETRY_MS = 10_000;
/** A certificate counts as in use for this long after it was seen. Open connections are seen at each check. */
export const CERTIFICATE_IN_USE_MS = 3_000;
/** HTTPS clients are asked to reconnect this long before their certificate's warnings, and before its expiry. */
export const HTTP_RENEWAL_LEAD_MS = 160_000;

assertPolicy(HTTP_IDLE_TIMEOUT_MS < HTTP_RENEWAL_LEAD_MS, "no idle connection outlasts its certificate");
assertPolicy(CERTIFICATE_CHECK_MS < CERTIFICATE_IN_USE_MS, "an open connection's certificate stays in use");

// Monitoring

/** A call that takes longer than this is worth a line in the log. */
export const SLOW_CALL_MS = 100;
/** The shortest wait that is recorded. Shorter waits cannot make a call slow. */
export const NOTED_WAIT_MS = 5;
/** A full load makes writes queue for less than this. See `WriteWait.isOrdinary`. */
export const ORDINARY_WAIT_MS = 1_000;
/** The pause between two polls of all members for the status page. */
export const CLUSTER_POLL_MS = 5_000;
/** The timeout of such a poll on a fast network. */
export const CLUSTER_POLL_TIMEOUT_MS = 1_000;
/** A poll that began longer ago than this no longer describes the cluster. */
export const CLUSTER_POLL_AGE_MAX_MS: number = 3 * CLUSTER_POLL_MS;
/** The number of polls to keep, which covers an hour. */
export const CLUSTER_POLLS_KEPT = 720;

assertPolicy(NOTED_WAIT_MS < SLOW_CALL_MS, "every wait that makes a call slow is recorded");
assertPolicy(CLUSTER_POLLS_KEPT * CLUSTER_POLL_MS >= 3_600_000, "the kept polls cover an hour");

// Resources

/** How often the counts of refusals are read. */
export const RESOURCE_CHECK_MS = 1_000;
/** A server "keeps refusing" once its refusals at one limit span this time. Clients retry through a shorter burst. */
export const REFUSING_AFTER_MS = 3_000;
/** The condition ends after this time without a refusal, if the resource has room again. */
export const REFUSING_ENDS_MS = 5_000;
/** The same time for a resource that is still near its limit, so that infrequent refusals are reported too. */
export const REFUSING_ENDS_NEAR_LIMIT_MS = 60_000;
/** After a warning in the log, a server's memory has recovered once it stays at or below this share of its limit. */
export const MEMORY_RECOVERED_SHARE = 0.75;
/** How long the memory must stay that low. Garbage makes it rise and fall within seconds. */
export const MEMORY_RECOVERED_AFTER_MS = 60_000;
/** Without a recovery, short memory is logged again only if it has not been short for this long. */
export const MEMORY_SHORT_QUIET_MS = 600_000;

assertPolicy(RESOURCE_CHECK_MS < REFUSING_AFTER_MS, "one burst that two checks see is not reported");

// The table of clients

/** A client's rates cover the current period of this length, and the period before it. */
export const CLIENT_PERIOD_MS = 10_000;
/** A client stays listed for this long after its last connection, so that a nightly job can be found. */
export const CLIENT_KEPT_MS: number = 25 * 3_600_000;
/** The most clients that are remembered, at a few hundred bytes each. Open connections are listed even beyond it. */
export const CLIENTS_KEPT = 10_000;
