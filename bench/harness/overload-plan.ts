/** The messages between the `overload` part and its worker. */

export const OVERLOAD_WORKLOADS = ["puts", "updates", "one-lock", "many-locks", "watchers"] as const;
export type OverloadWorkload = (typeof OVERLOAD_WORKLOADS)[number];

export interface OverloadPlan {
  readonly workload: OverloadWorkload;
  /** The client's timeout. */
  readonly timeoutMs: number;
  /** The duration of each steady load. */
  readonly steadyMs: number;
  /** For how long operations arrive faster than they can complete. */
  readonly burstMs: number;
}

/** The throughputs are in successful operations per second. */
export interface OverloadResult {
  readonly peak: number;
  /** From the start of the burst until its backlog has drained. */
  readonly during: number;
  readonly after: number;
  /** The share of the burst's operations that failed. */
  readonly failedShare: number;
}
