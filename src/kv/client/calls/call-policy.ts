/** The ways in which the calls of the command line and of the HTTP front end differ from those of the library. */
export interface CallPolicy {
  /** Calls are unencrypted, so a denial means a missing certificate and not a missing permission. Default: false. */
  readonly isPlain?: boolean;
  /**
   * The client is a front end in the server's own process. KV_BUSY ends a call, because the front end's caller retries
   * it. The deadline does not end an attempt that is making progress. Default: false.
   */
  readonly isInProcess?: boolean;
  /** Moves each call's deadline on a slow network. By default, deadlines are fixed. */
  readonly deadline?: DeadlineExtension | undefined;
}

/** Decides how much time a call gets beyond its timeout. */
export interface DeadlineExtension {
  /** The most time that DNS lookups can add. */
  readonly lookupLimitMs: number;
  /** Returns the extra time for a call that has so far downloaded `downloadedBytes` and waited `lookupMs` for DNS. */
  extraMs(roundTripMs: number, downloadedBytes: number, lookupMs: number): number;
}
