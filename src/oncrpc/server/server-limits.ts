import { DEFAULT_FRAGMENTS_LIMIT, DEFAULT_RECORD_LIMIT_BYTES } from "../message/record-reader.ts";
import { DEFAULT_ALL_UNSENT_LIMIT_BYTES } from "./unread-replies.ts";

/**
 * Resource limits for untrusted clients. One coarse timer checks all timeouts, so they may run over by a
 * quarter.
 */
export interface ServerLimits {
  /** Bytes in one record; a connection that sends a larger one is closed. Default: 4 MiB. */
  readonly recordLimitBytes: number;
  /** Fragments in one record; a connection that sends more is closed. Default: 1024. */
  readonly fragmentsLimit: number;
  /**
   * Memory for unfinished records, of all connections together. When a record needs more, those connections
   * are closed that have held most of it for longest. Default: 256 MiB.
   */
  readonly unfinishedLimitBytes: number;
  /**
   * Connections at a time. At the limit a new one takes the place of the one that has been idle longest; when
   * none is idle, of one whose peer has ended its side; else the new one is refused. Those that are kept do
   * not count. Default: 4096.
   */
  readonly connectionsLimit: number;
  /**
   * When there is no room, this many more connections are let in for a second. They stay if a handler keeps
   * them by then (`CallContext.keepConnection`). Default: 0.
   */
  readonly guestsLimit: number;
  /**
   * Calls of one connection that have begun and are not answered; then no more is read from it. Default:
   * 1024.
   */
  readonly callsInFlightLimit: number;
  /** Bytes of replies that one connection has not taken; then no more is read from it. Default: 1 MiB. */
  readonly unsentLimitBytes: number;
  /**
   * Memory for what clients have not taken, of all connections together: replies, and the calls that wait
   * behind them. Beyond it, those connections are ended that hold most of it for longest. Default: an eighth
   * of V8's heap limit, 64 MiB at least.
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
  /** A client that has replies to read and reads nothing for this long is disconnected. Default: 60 s. */
  readonly writeTimeoutMs: number;
  /** A TLS handshake must be done within this time after the reply that allows it. Default: 10 s. */
  readonly handshakeTimeoutMs: number;
  /** The timeout for callbacks to a client that do not set one. Default: 30 s. */
  readonly callTimeoutMs: number;
  /** How long `close` waits for calls in flight, and for clients to take their replies. Default: 5 s. */
  readonly closeTimeoutMs: number;
}

const SECOND_MS = 1000;

export const DEFAULT_SERVER_LIMITS: ServerLimits = {
  recordLimitBytes: DEFAULT_RECORD_LIMIT_BYTES,
  fragmentsLimit: DEFAULT_FRAGMENTS_LIMIT,
  unfinishedLimitBytes: 256 * 1024 * 1024,
  connectionsLimit: 4096,
  guestsLimit: 0,
  callsInFlightLimit: 1024,
  unsentLimitBytes: 1024 * 1024,
  allUnsentLimitBytes: DEFAULT_ALL_UNSENT_LIMIT_BYTES,
  idleTimeoutMs: Number.POSITIVE_INFINITY,
  recordTimeoutMs: 60 * SECOND_MS,
  writeTimeoutMs: 60 * SECOND_MS,
  handshakeTimeoutMs: 10 * SECOND_MS,
  callTimeoutMs: 30 * SECOND_MS,
  closeTimeoutMs: 5 * SECOND_MS,
};

const SWEEP_MIN_MS = 5;

/** How often to check connections to enforce the timeouts in `limits`. */
export function sweepIntervalMs(limits: ServerLimits): number {
  const { idleTimeoutMs, recordTimeoutMs, writeTimeoutMs, handshakeTimeoutMs } = limits;
  const shortestMs = Math.min(idleTimeoutMs, recordTimeoutMs, writeTimeoutMs, handshakeTimeoutMs);
  return Math.min(Math.max(Math.floor(shortestMs / 4), SWEEP_MIN_MS), SECOND_MS);
}

/** Whether something has gone on for longer than it may. @param sinceMs  undefined: not in progress */
export function isOverdue(sinceMs: number | undefined, limitMs: number, nowMs: number): boolean {
  return sinceMs !== undefined && nowMs - sinceMs > limitMs;
}
