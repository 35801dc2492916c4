/** The gateway's timeouts, budgets and thresholds. */
import { assertPolicy } from "../../base/assert-policy.ts";
import { KV_LEASE_MIN_MS, KV_VALUE_MAX, KV_WAIT_MAX_MS } from "../gen/kv.ts";

// Connections to etcd

/** How long one address of a name may take to accept the connection before the next is tried. */
export const ADDRESS_TIMEOUT_MS = 1_000;
/** While a new connection is silent, another is tried at this interval, and up to a quarter more. */
export const FRESH_CONNECTION_MS = 2_500;
/** That time is shortened at random by up to this part, so that many gateways do not connect together. */
export const FRESH_CONNECTION_JITTER: number = 1 / 5;
/** The pause after a failed attempt to connect. It doubles with each further failure. */
export const CONNECT_BACKOFF_MS = { least: 100, most: 1_000 };
/**
 * A connection is replaced if a request times out after at least this long, and no other response arrived meanwhile.
 */
export const DEAD_AFTER_MS = 2_000;
/** The shortest time between two attempts to reach another member at the same address. */
export const SEEK_INTERVAL_MS = 2_000;
/**
 * The interval between HTTP/2 pings. etcd disconnects a client that pings more often than every 5 seconds, or while it
 * has no call.
 */
export const PING_INTERVAL_MS = 10_000;
/** The timeout of the handshake and of a ping. On a slow link, a ping can queue behind a whole flow control window. */
export const SILENCE_MAX_MS = 20_000;
/**
 * The timeout of a probe or login. Callers stop waiting earlier, but a late response still completes the login and
 * measures the round trip.
 */
export const PROBE_TIMEOUT_MS = 10_000;
/** How long a survey waits for a member, in addition to a few round trips. */
export const SURVEY_MS = 500;
/**
 * Behind a proxy, the interval after which the gateway assumes that etcd may have been restored (see
 * `EtcdClient.period`). It takes longer than this to stop, restore and restart etcd.
 */
export const PROXY_PERIOD_MS = 250;

assertPolicy(PING_INTERVAL_MS > 5_000, "etcd tolerates the pings");
assertPolicy(SURVEY_MS < PROBE_TIMEOUT_MS, "a probe outlasts the survey that waits for it");

// The time of a call

/** The limits on calls in flight, excluding calls that wait for changes or for room. Further calls get KV_BUSY. */
export const IN_FLIGHT_MAX: { readonly calls: number; readonly bytes: number } = {
  calls: 2_048,
  bytes: 64 << 20,
};
/** The pause after a request has failed at every endpoint. */
export const ROUND_PAUSE_MS = 100;
/** A member is pinged whenever a request has taken this share of the request timeout, and gets as long to respond. */
export const PING_AFTER_SHARE: number = 1 / 6;
/** The longest time that a batch of reads waits for the previous batch to finish. */
export const READ_GATHER_MS = 2;
/** After a transient failure of its batch, a call is retried separately only if it has this much time left. */
export const SEPARATE_RETRY_MIN_MS = 500;
/** A write is not sent with less than this share of its timeout left, because it would probably end as KV_UNCERTAIN. */
export const WRITE_LAST_SHARE = 0.1;

assertPolicy(
  2 * PING_AFTER_SHARE < 1 - WRITE_LAST_SHARE,
  "a write can still be sent after a hung member is abandoned",
);

// The memory of calls

/** Calls with smaller arguments are admitted even if memory is short, so that renewals and deletes keep working. */
export const LARGE_ARGUMENTS_BYTES: number = 16 << 10;
/** The most results that are requested from etcd at a time, whatever the gateway's memory. This protects etcd. */
export const RESULT_WINDOW_BYTES: number = 24 << 20;
/** The most that a read of unknown size reserves. A page is meant to hold about 1 MiB. */
export const RESERVATION_MAX_BYTES: number = 4 << 20;
/**
 * The limit on small reads in flight. It grows with the round-trip time, so that it does not limit the throughput. It also
 * grows with each small result while reads compete for room, until they have not done so for `keptMs`.
 */
export const READS_IN_FLIGHT = {
  least: 128,
  perRoundTripMs: 40,
  perResult: 0.125,
  keptMs: 1_000,
  most: 1_536,
};
/** The estimated size of results doubles after each such period in which reads have not competed for room. */
export const ESTIMATE_DOUBLING_MS = 250;
/** The size from which a result counts as large. */
export const LARGE_RESULT_BYTES: number = 64 << 10;
/** The size at which a batch of reads aims after large values. A small read waits for its whole batch. */
export const BATCH_BYTES: number = 1 << 20;
/** A page size that fits the gateway's limits even with the largest values. etcd cannot limit a page by bytes. */
export const CAUTIOUS_PAIRS = 16;
/** One call may hold this much of results, however short memory is. */
export const CALL_RESULTS_LEAST_BYTES: number = 24 << 20;
/**
 * The share of the request timeout for which a call waits for room. Clients abandon an attempt soon after that timeout
 * without telling the server, so a later result would be read for nobody.
 */
export const ROOM_WAIT_SHARE: number = 2 / 3;
/** How often the calls that wait for room are checked for their timeouts. */
export const ROOM_CHECK_MS = 100;
/** A result counts as unread if its reply has not been encoded after this time. */
export const UNREAD_AFTER_MS = 50;
/** A connection with this much of unread results gets no room for further reads. */
export const UNREAD_PER_CONNECTION_BYTES: number = 1 << 20;
/** The limit on all unread results, if the memory allows it. */
export const UNREAD_MAX_BYTES: number = 256 << 20;

assertPolicy(READS_IN_FLIGHT.most < IN_FLIGHT_MAX.calls, "reads leave room for other calls");
assertPolicy(RESERVATION_MAX_BYTES < RESULT_WINDOW_BYTES, "several pages can be read at a time");
assertPolicy(
  (CAUTIOUS_PAIRS + 1) * KV_VALUE_MAX < CALL_RESULTS_LEAST_BYTES,
  "a call can hold a cautious page",
);

// Conflicts between writes

/** The longest pause before a write is repeated after a conflict. */
export const CONFLICT_PAUSE_MAX_MS = 32;
/**
 * The number of conflicts after which a write makes competing writes yield. After as many more, it gives that priority
 * up.
 */
export const PRIORITY_CONFLICTS = 2;
/** A write claims priority only after this share of its timeout, because a quick retry is cheaper than a claim. */
export const PRIORITY_AFTER_SHARE = 0.05;
/** The TTL of a write's priority marker in etcd. It bounds how long a crashed gateway delays other writes. */
export const CLAIM_TTL_MS = 2_000;

assertPolicy(PRIORITY_AFTER_SHARE < 1 - WRITE_LAST_SHARE, "a write claims priority before it gives up");

// The size of a transaction

/** The number of operations that etcd accepts in a transaction by default (--max-txn-ops). */
const ETCD_TXN_OPS = 128;
/** The maximum number of reads in a batch. */
export const READS_AT_ONCE = 100;
/** The most separate ranges that one batch deletes. */
export const DELETED_RANGES_MAX = 100;
/** The most leases that one transaction closes. Each needs two comparisons. */
export const LEASES_CLOSED_AT_ONCE = 50;
/**
 * The limit on comparisons for claims. It is far below --max-txn-ops, so priority never makes a transaction too large.
 */
export const CLAIM_COMPARES_MAX = 16;

assertPolicy(
  Math.max(READS_AT_ONCE, DELETED_RANGES_MAX, 2 * LEASES_CLOSED_AT_ONCE, CLAIM_COMPARES_MAX) < ETCD_TXN_OPS,
  "a batch fits into a transaction of etcd",
);

// Watches

/** The largest size of the cache of recent changes, which serves watchers between calls. Older changes come from etcd. */
export const FEED_KEPT_BYTES: number = 32 << 20;
/** A watch counts as stalled if etcd has newer revisions but has sent none for this long. */
export const FEED_STALLED_MS = 2_000;
/** A change feed ends after being unused for this long. No call waits that long. */
export const FEED_IDLE_MS: number = 2 * KV_WAIT_MAX_MS;
/**
 * How long a watch waits for a revision that etcd has reached, before it suspects that a namespacing gRPC proxy has
 * filtered it out.
 */
export const HIDDEN_AFTER_MS = 500;
/** The limit on concurrent catch-up watches. For each of them, etcd loads all later revisions into memory. */
export const RUNNING_PASSES_MAX = 3;
/** The limit on catch-up watches, including paused watches, each of which keeps a batch of revisions in memory. */
export const PASSES_MAX = 6;
/** A paused catch-up watch ends if no call has used it for this long. */
export const PASS_IDLE_MS = 30_000;

assertPolicy(KV_WAIT_MAX_MS < FEED_IDLE_MS, "a change feed outlasts the calls that wait on it");
assertPolicy(RUNNING_PASSES_MAX <= PASSES_MAX, "the limit on catch-up watches includes the running watches");

// Leases and locks

/** Renewals are collected for this long, and then share one stream. */
export const RENEWAL_BATCH_MS = 20;
/** A new lease is not renewed until it has reached this age, or `FRESH_LEASE_SHARE` of its TTL. */
export const FRESH_LEASE_MS = 100;
/** The share of its TTL after which a new lease is renewed, if that comes before `FRESH_LEASE_MS`. */
export const FRESH_LEASE_SHARE: number = 1 / 50;
/**
 * From this many lock waiters on, waits end at multiples of `ALIGNMENT_MS`, so that their etcd requests can be batched.
 */
export const MANY_WAITERS = 32;
/** The interval to which the waits of `MANY_WAITERS` lock waiters are aligned. */
export const ALIGNMENT_MS = 250;
/** How long a caller may renew a lease without another check. It is limited because an id can be granted again. */
export const RENEWAL_CACHE_MS = 60_000;
/** How long session records are attached to the same leases before new leases are granted. */
export const SESSION_LEASE_USE_MS = 60_000;
/**
 * The limit on sessions per lease. For each put, etcd checks a non-root user's permission on every key of the lease.
 */
export const SESSIONS_PER_LEASE_MAX = 8;

assertPolicy(
  ALIGNMENT_MS + RENEWAL_BATCH_MS < KV_LEASE_MIN_MS / 2,
  "batching leaves time to renew the shortest lease",
);

// Restores of etcd

/** The pause before a check for a restore is repeated because the member that returned its status was lagging. */
export const LAG_PAUSE_MS = 10;
/** etcd rounds the remaining time of a lease down to whole seconds. */
export const LEASE_ROUNDING_MS = 1_000;
/** Gateways compute the end of a grace period up to a second apart. A lock's barrier outlasts all their estimates. */
export const BARRIER_MARGIN_MS = 1_000;
/**
 * The time by which the record of a raised lock validity outlasts that validity (`lock-validity.ts`). The record is
 * renewed when half of this margin is used up.
 */
export const VALIDITY_MARGIN_MS = 60_000;

assertPolicy(
  BARRIER_MARGIN_MS >= LEASE_ROUNDING_MS,
  "a barrier outlasts every gateway's estimate of the grace period",
);
assertPolicy(
  SILENCE_MAX_MS < VALIDITY_MARGIN_MS / 2,
  "a silent connection is replaced in time to renew the record of the lock validity",
);

/** With up to this many keys that look like lock entries in a page, reading them again costs less than reading the index. */
export const UNINDEXED_CANDIDATES_MAX = 16;
/** How often a gateway checks whether the index of lock entries needs to be completed. */
export const INDEX_CHECK_MS = 10_000;
/** How long a sorted list of leases or of a lease's keys is kept after its last use, for the following pages. */
export const LISTING_KEPT_MS = 5_000;
/** The most items that all kept lists have together. The latest list is kept even if it has more. */
export const LISTING_ITEMS_MAX = 200_000;
