/** What the clients of the `leases` part do. `peers/etcd-load/leases.go` reads the same fields. */
export interface LeasesPlan {
  /** `load` writes the keys and prints `{}`. `expiry` waits until they expire, and prints an `ExpiryResult`. */
  readonly step: "load" | "expiry";
  readonly keys: number;
  /** The number of keys that are being written at a time. */
  readonly writers: number;
  /** The `Date.now()` at which the keys expire. TTLs are rounded up to whole seconds, as etcd requires. */
  readonly expiryMs: number;
  /** The interval between the quiet client's puts, which do not wait for each other. */
  readonly intervalMs: number;
  /** The quiet client stops after this time, even if keys remain. */
  readonly limitMs: number;
}

export interface ExpiryResult {
  readonly latenciesMs: readonly number[];
  /** Each expired lease adds one revision in both systems, so the client counts them without reading any key. */
  readonly expiredPerSecond: number;
}
