/** The data and the jobs of the `large` part. `workers/large-client.ts` and `peers/etcd-load/large.go` implement them. */

export const MIB: number = 2 ** 20;
/** The keys under one prefix. Their records are spread evenly over the whole file. */
export const RANGE_KEYS = 1_000;
/** The number of values of 1 MiB, which are written first. */
export const LARGE_VALUES = 128;
/** These keys are written again and again during the load, so their versions are spread over the file. */
export const HISTORY_KEYS = 50;
export const HISTORY_WRITES: number = 101 * HISTORY_KEYS;
/** The number of scattered keys that are written a second time, at the end of the load. */
export const OVERWRITES = 5_000;
export const OLD_VERSIONS: number = HISTORY_WRITES - HISTORY_KEYS + OVERWRITES;

export interface LoadedStore {
  readonly keys: number;
  readonly valueBytes: number;
  /** The revision of the load's last write. */
  readonly revision: number;
}

export type ReadKind =
  | "ranges"
  | "listings"
  | "history"
  | "log"
  | "watch"
  | "old-watch"
  | "gets"
  | "large-gets"
  | "transactions"
  | "range-burst"
  | "put-burst"
  | "crowded-watch"
  | "backup";

export interface LargeJob extends LoadedStore {
  readonly kind: ReadKind | "load";
  /** The number of loops, each of which makes one call at a time. */
  readonly concurrency: number;
  /** No call starts after this many calls, or after `durationMs`. */
  readonly calls: number;
  readonly durationMs: number;
  /** The client reports its result after this time, even if calls are unfinished. */
  readonly limitMs: number;
}

export interface LargeResult {
  readonly completed: number;
  readonly failed: number;
  readonly lastError: string;
  /** The size of the values or of the backup that the client has received, including unfinished calls. */
  readonly bytes: number;
  readonly seconds: number;
  readonly isFinished: boolean;
  /** What else the job has measured. */
  readonly remark?: string;
}
