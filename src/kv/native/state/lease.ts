import type { StoreLeaseKind } from "../../gen/store.ts";

/** A lease and its attached keys. The id is the eight-byte id of the protocol, as a latin1 string. */
export interface Lease {
  readonly id: string;
  /**
   * Distinguishes a plain lease, a lease that ends with its last key, and a place in a lock's queue. A place ends with
   * its only key, which stays attached even if it is overwritten.
   */
  readonly kind: StoreLeaseKind;
  ttlMs: number;
  /** The log time at which the lease expires. A log entry revokes it some time later. */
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
