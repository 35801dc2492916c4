/**
 * The times after which a silent server counts as hung, or a connection as dead. They apply to a fast network.
 * A link adds round trips to them. The client specification states them for all three clients.
 */
import { assertPolicy } from "../../../base/assert-policy.ts";

// The network that timeouts allow for

/** The slowest link that timeouts allow for: 64 KiB/s, or about 0.5 Mbit/s. */
export const SLOWEST_BYTES_PER_MS = 64;
/** The round trips of a call that first has to open a TLS connection, with a margin. */
export const FIRST_CALL_ROUND_TRIPS = 8;
/** The timeout for each round trip of connecting. It allows for one lost SYN, which TCP repeats after a second. */
export const CONNECT_STEP_TIMEOUT_MS = 2_000;
/** How much longer a silent new connection stays open, in case the server is just slow. Calls try others meanwhile. */
export const SLOW_CONNECT_MS = 15_000;
/** The cap on a round-trip sample. A longer time comes from a pause or a queue, not from distance. */
export const MAX_ROUND_TRIP_MS = 1_000;
/** The delay before a server reconnects to another. It is short, so that one that comes back hears from its leader at once. */
export const PEER_BACKOFF = { minMs: 20, maxMs: 200 } as const;

// Silence

/**
 * The interval between checks. Silence is counted in checks, so a pause of this process is not blamed on the server.
 */
export const LIVENESS_CHECK_MS = 250;
/**
 * The shorter interval between liveness checks for a link with an `onSilence` listener, so that failovers start early.
 */
export const REPORTING_CHECK_MS = 125;
/** How long a connection on a fast network may be silent before a ping. */
export const PING_AFTER_MS = 250;
/** How long a spare connection may take to respond on a fast network. */
export const SPARE_RESPONSE_MS = 1_000;
/** How long a connection to a live server may be silent on a fast network. */
export const DEAD_CONNECTION_MS = 2_000;
/**
 * With this many calls in flight, a connection may be silent for longer. A server can stop reading a connection with
 * this many calls until its request timeout ends some of them.
 */
export const BACKLOG_CALLS = 64;
/** How much longer a connection with `BACKLOG_CALLS` calls in flight may be silent. */
export const BACKLOG_MS = 3_000;

assertPolicy(
  REPORTING_CHECK_MS <= LIVENESS_CHECK_MS && LIVENESS_CHECK_MS <= PING_AFTER_MS,
  "checks are frequent enough to measure the shortest silence",
);
assertPolicy(
  2 * PING_AFTER_MS + SPARE_RESPONSE_MS < DEAD_CONNECTION_MS,
  "a hung server is detected before its connection counts as dead",
);
