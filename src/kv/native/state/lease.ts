import type { StoreLeaseKind } from "../../gen/store.ts";

/** Its id is the eight bytes of the wire as a latin1 string. */
export interface Lease {
  readonly id: string;
  /** A place in the queue of a lock ends with its only key, which stays bound to it whoever changes it. */
  readonly kind: StoreLeaseKind;
  ttlMs: number;
  /** In log time. The lease is ended by a log entry some time after this. */
  deadlineMs: number;
  /** For each bound key, the record of its last change. */
  readonly keys: number[];
  /** The page that holds the lease in checkpoints. */
  page: LeasePage | undefined;
}

/**
 * Leases that checkpoints write together. All leases get renewed, and writing an item for each would cost
 * more than the renewals do.
 */
export interface LeasePage {
  readonly number: number;
  readonly leases: Set<Lease>;
  bytes: number;
}
