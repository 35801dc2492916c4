import { heapLimitBytes } from "../../base/memory-limit.ts";
import type { OptionNames } from "../../base/options.ts";
import {
  DEFAULT_CALL_TIMEOUT_MS,
  DEFAULT_FRAGMENTS_LIMIT,
  DEFAULT_RECORD_LIMIT_BYTES,
  HANDSHAKE_TIMEOUT_MS,
  SERVER_CALLS_IN_FLIGHT_LIMIT,
  SERVER_CLOSE_TIMEOUT_MS,
  SERVER_CONNECTIONS_LIMIT,
  SERVER_IN_FLIGHT_LIMIT_BYTES,
  SERVER_RECORD_TIMEOUT_MS,
  SERVER_UNFINISHED_LIMIT_BYTES,
  SERVER_UNREAD_LIMIT_BYTES,
  SERVER_UNSENT_LIMIT_BYTES,
  SERVER_WRITE_TIMEOUT_MS,
} from "../policy.ts";

/**
 * Resource limits for untrusted clients. One coarse timer checks all timeouts, so they may run over by a
 * quarter. If the process is blocked, at most two seconds of that time count towards the peers' timeouts.
 */
export interface ServerLimits {
  /** The maximum size of a record. A connection that sends a larger record is closed. Default: 4 MiB. */
  readonly recordLimitBytes: number;
  /**
   * The maximum number of fragments below 512 bytes in a record. A connection that sends more is closed. Larger fragments
   * are bounded by `recordLimitBytes`. Default: 1024.
   */
  readonly fragmentsLimit: number;
  /**
   * The total memory for partly received calls on all connections, and for calls that `oneCallAtATime` has queued. At the
   * limit, calls above 64 KiB wait, but a few may finish. If smaller records alone exceed it, the server closes the
   * connections that have held the most memory for the longest time. Default: 256 MiB.
   */
  readonly unfinishedLimitBytes: number;
  /**
   * The maximum number of connections, excluding those kept with `keepConnection`. At the limit, a new connection
   * replaces the one that has been idle longest, or else one whose peer has closed its sending side. If there is
   * neither, the new connection is refused. Default: 4096.
   */
  readonly connectionsLimit: number;
  /**
   * The number of extra connections that a full server admits for one second. Such a connection stays open only if
   * a handler calls `CallContext.keepConnection` within that time. Default: 0.
   */
  readonly guestsLimit: number;
  /**
   * The maximum number of calls in progress on one connection. At the limit, the server stops reading from it.
   * With 1, replies are sent in the order of the calls, which libtirpc clients need after a timeout. Default: 1024.
   */
  readonly callsInFlightLimit: number;
  /**
   * The total size of the calls in progress on all connections. At the limit, the server stops reading from each
   * connection whose calls in progress have 64 KiB or more. It stops reading from all connections at twice the limit
   * plus `recordLimitBytes`, or when calls take a quarter of V8's heap. `Infinity` turns all this off. Default: 256 MiB.
   */
  readonly allInFlightLimitBytes?: number;
  /**
   * The maximum bytes of unsent output on one connection. At the limit, the server stops reading from it. Default:
   * 1 MiB.
   */
  readonly unsentLimitBytes: number;
  /**
   * The total memory for unsent replies, and the calls queued behind them, on all connections. At the limit,
   * calls wait if their procedure has returned more than 64 KiB before. Default: 256 MiB, or one eighth of V8's heap
   * limit if that is more.
   */
  readonly allUnsentLimitBytes: number;
  /**
   * A connection with no calls in flight and no traffic in either direction for this long is closed. Set it only if all
   * clients can reconnect, which libtirpc clients cannot. Default: `Infinity`.
   */
  readonly idleTimeoutMs: number;
  /**
   * A record must be complete within this time after its first byte, or the connection is closed. Default: 60
   * s.
   */
  readonly recordTimeoutMs: number;
  /**
   * A connection is closed if none of its pending output can be written for this long. The kernel frees its send buffer
   * in steps of a megabyte or more, so raise the value for very slow readers. Default: 60 s.
   */
  readonly writeTimeoutMs: number;
  /** The timeout for a TLS handshake, counted from the reply to the AUTH_TLS probe. Default: 10 s. */
  readonly handshakeTimeoutMs: number;
  /** The timeout for callbacks to a client that do not set one. Default: 30 s. */
  readonly callTimeoutMs: number;
  /** How long `close` waits for calls in flight, and for clients to read their replies. Default: 5 s. */
  readonly closeTimeoutMs: number;
}

export const SERVER_LIMIT_NAMES: OptionNames<ServerLimits> = {
  recordLimitBytes: "value",
  fragmentsLimit: "value",
  unfinishedLimitBytes: "value",
  connectionsLimit: "value",
  guestsLimit: "value",
  callsInFlightLimit: "value",
  allInFlightLimitBytes: "value",
  unsentLimitBytes: "value",
  allUnsentLimitBytes: "value",
  idleTimeoutMs: "value",
  recordTimeoutMs: "value",
  writeTimeoutMs: "value",
  handshakeTimeoutMs: "value",
  callTimeoutMs: "value",
  closeTimeoutMs: "value",
};

/**
 * The limits that a server's owner adapts to its free memory while the server runs.
 * @internal
 */
export interface MemoryLimits
  extends Pick<
    ServerLimits,
    "connectionsLimit" | "guestsLimit" | "unfinishedLimitBytes" | "allUnsentLimitBytes"
  > {
  /**
   * The total memory for calls that have been received and cannot start yet. Connections stop reading ahead at a quarter
   * of it. Above it, the server closes the connections that hold most.
   */
  readonly allWaitingLimitBytes: number;
  /** The memory for unsent replies, including those that cannot wait. Above it, the server closes connections. */
  readonly unsentCeilingBytes: number;
}

export const DEFAULT_SERVER_LIMITS: Required<ServerLimits> = {
  recordLimitBytes: DEFAULT_RECORD_LIMIT_BYTES,
  fragmentsLimit: DEFAULT_FRAGMENTS_LIMIT,
  unfinishedLimitBytes: SERVER_UNFINISHED_LIMIT_BYTES,
  connectionsLimit: SERVER_CONNECTIONS_LIMIT,
  guestsLimit: 0,
  callsInFlightLimit: SERVER_CALLS_IN_FLIGHT_LIMIT,
  allInFlightLimitBytes: SERVER_IN_FLIGHT_LIMIT_BYTES,
  unsentLimitBytes: SERVER_UNSENT_LIMIT_BYTES,
  // This is a getter, so that a program without a server reads no files for it.
  get allUnsentLimitBytes(): number {
    return Math.floor(Math.max(SERVER_UNREAD_LIMIT_BYTES, heapLimitBytes() / 8));
  },
  idleTimeoutMs: Number.POSITIVE_INFINITY,
  recordTimeoutMs: SERVER_RECORD_TIMEOUT_MS,
  writeTimeoutMs: SERVER_WRITE_TIMEOUT_MS,
  handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
  callTimeoutMs: DEFAULT_CALL_TIMEOUT_MS,
  closeTimeoutMs: SERVER_CLOSE_TIMEOUT_MS,
};

const SWEEP_MIN_MS = 5;
const SWEEP_MAX_MS = 1000;

/** How often to check connections to enforce the timeouts in `limits`. */
export function sweepIntervalMs(limits: ServerLimits): number {
  const { idleTimeoutMs, recordTimeoutMs, writeTimeoutMs, handshakeTimeoutMs } = limits;
  const shortestMs = Math.min(idleTimeoutMs, recordTimeoutMs, writeTimeoutMs, handshakeTimeoutMs);
  return Math.min(Math.max(Math.floor(shortestMs / 4), SWEEP_MIN_MS), SWEEP_MAX_MS);
}

/** Whether more than `limitMs` has passed since `sinceMs`. Returns false if `sinceMs` is undefined. */
export function isOverdue(sinceMs: number | undefined, limitMs: number, nowMs: number): boolean {
  return sinceMs !== undefined && nowMs - sinceMs > limitMs;
}
