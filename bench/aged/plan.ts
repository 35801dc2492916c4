/** The loads of the `aged` part. `workers/aged-client.ts` and `peers/etcd-load/aged.go` implement them. */
import { MIB } from "../large/plan.ts";

/** The default of the setting `history-size`. */
export const HISTORY_BYTES: number = 1024 * MIB;
export const WRITERS = 64;
export const TTL_MS = 10_000;

export interface Shape {
  /**
   * `overwrite` writes random keys. `queue` puts a new key and deletes the oldest. `expire` puts a new key with a TTL.
   * etcd's client only overwrites.
   */
  readonly pattern: "overwrite" | "queue" | "expire";
  /** The number of keys that are written first. */
  readonly keys: number;
  readonly valueBytes: number;
}

export const SHAPES: Readonly<Record<string, Shape>> = {
  overwrites: { pattern: "overwrite", keys: 100_000, valueBytes: 1_000 },
  "small-values": { pattern: "overwrite", keys: 2_000_000, valueBytes: 100 },
  "large-values": { pattern: "overwrite", keys: 1_600, valueBytes: 65_536 },
  queue: { pattern: "queue", keys: 10_000, valueBytes: 1_000 },
  ttl: { pattern: "expire", keys: 0, valueBytes: 1_000 },
};

export interface AgedJob extends Shape {
  /**
   * `seed` writes each key once. `steady` alternates puts and gets, at 1,000 calls a second. `bulk` writes
   * transactions, and `writers` single puts, until the client's input ends.
   */
  readonly kind: "seed" | "steady" | "bulk" | "writers";
  /** The puts in one transaction of `seed` and `bulk`. */
  readonly batchKeys: number;
  /** The number of puts that earlier jobs have started. New keys are numbered from here. */
  readonly firstNumber: number;
  /** `steady` makes calls for `warmUpMs`, and then measures them for `steadyMs`. */
  readonly warmUpMs: number;
  readonly steadyMs: number;
}

export interface AgedResult {
  /** The `firstNumber` of the next job. */
  readonly nextNumber: number;
  readonly completed: number;
  readonly failed: number;
  readonly lastError: string;
  readonly seconds: number;
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly slowestMs: number;
}
