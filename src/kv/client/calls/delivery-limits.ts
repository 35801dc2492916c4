/** The time limits and the kind of one call. */
export interface DeliveryLimits {
  /** For all tries together. */
  readonly timeoutMs: number;
  /** For one try in the first round over the servers; it doubles with each round. */
  readonly tryTimeoutMs: number;
  /**
   * How long the server is asked to wait for something to happen, at each try. This time does not count
   * towards the time-outs. Default: 0.
   */
  readonly waitMs?: number;
  /** How much of that time does not count, in all tries together. Default: all of it. */
  readonly waitedLimitMs?: number;
  /** Only the first try waits: a server that takes its time to refuse looks like one that waits. */
  readonly waitsOnce?: boolean;
  readonly signal: AbortSignal | undefined;
  /** The call is a write: a try without an answer may have changed the store. */
  readonly isWrite: boolean;
  /** The call counts towards the limits of the `CallQueue`, and may have to wait there. Default: false. */
  readonly usesQueue?: boolean;
}

/** A try gets one more second for each of these on its connection. This also allows for slow replication. */
const BYTES_PER_EXTRA_SECOND = 16 << 10;
const DOWNLOAD_BYTES_PER_SECOND = 64 << 10;
const DOWNLOAD_LIMIT_MS = 30_000;

/** The time that a try gains for the data on its connection. */
export function extraTryMs(bytes: number): number {
  return Math.floor(bytes / BYTES_PER_EXTRA_SECOND) * 1_000;
}

/** The time that a read's default timeout gains for the data that has arrived. */
export function extraReadMs(bytes: number): number {
  return Math.min(Math.floor(bytes / DOWNLOAD_BYTES_PER_SECOND) * 1_000, DOWNLOAD_LIMIT_MS);
}
