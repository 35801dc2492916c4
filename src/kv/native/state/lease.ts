import type { StoreLeaseKind } from "../../gen/store.ts";
import type { Rows } from "./rows.ts";

/** The layout of a lease's row. `GRANTOR` is a double, and so are `ID_HIGH` and `DEADLINE_MS`, by which `SortedRows` sorts. */
export const LeaseField = {
  ID_HIGH: 0,
  DEADLINE_MS: 2,
  ID_LOW: 4,
  KIND: 5,
  TTL_MS: 6,
  /** The number of the page that holds the lease in checkpoints, or 0 once the lease has ended. See `LeasePages`. */
  PAGE: 7,
  PREVIOUS_IN_PAGE: 8,
  NEXT_IN_PAGE: 9,
  /** The list of attached keys. See `LeaseKeys`. */
  FIRST_KEY: 10,
  KEY_COUNT: 11,
  GRANTOR: 12,
} as const;

export const LEASE_WORDS = 14;

/**
 * A view of a lease's row. The row is reused after the lease has ended, so do not keep a view beyond the current log
 * entry. Two views show the same lease if their `row` is equal.
 */
export class Lease {
  readonly row: number;
  private readonly rows: Rows;

  constructor(rows: Rows, row: number) {
    this.rows = rows;
    this.row = row;
  }

  /** The eight-byte id of the protocol, as a latin1 string. */
  get id(): string {
    return textOf(this.idHigh) + textOf(this.idLow);
  }

  /** The first four bytes of the id. */
  get idHigh(): number {
    return this.rows.double(this.row, LeaseField.ID_HIGH);
  }

  /** The last four bytes of the id. */
  get idLow(): number {
    return this.rows.word(this.row, LeaseField.ID_LOW);
  }

  /**
   * Distinguishes a plain lease, a lease that ends with its last key, and a place in a lock's queue. A place ends with
   * its only key, which stays attached even if it is overwritten.
   */
  get kind(): StoreLeaseKind {
    return this.rows.word(this.row, LeaseField.KIND) as StoreLeaseKind;
  }

  get ttlMs(): number {
    return this.rows.word(this.row, LeaseField.TTL_MS);
  }

  /** The log time at which the lease expires. A log entry revokes it some time later. */
  get deadlineMs(): number {
    return this.rows.double(this.row, LeaseField.DEADLINE_MS);
  }

  /** The `grantorOf` the user who granted the lease, or `NO_GRANTOR`. */
  get grantor(): number {
    return this.rows.double(this.row, LeaseField.GRANTOR);
  }

  get keyCount(): number {
    return this.rows.word(this.row, LeaseField.KEY_COUNT);
  }

  get hasEnded(): boolean {
    return this.rows.word(this.row, LeaseField.PAGE) === 0;
  }
}

/** Returns the `Lease.idHigh` of an id. */
export function highOf(id: string): number {
  return wordAt(id, 0);
}

/** Returns the `Lease.idLow` of an id. */
export function lowOf(id: string): number {
  return wordAt(id, 4);
}

function wordAt(id: string, start: number): number {
  let word = 0;
  for (let at = start; at < start + 4; at++) word = (word << 8) | id.charCodeAt(at);
  return word >>> 0;
}

function textOf(word: number): string {
  return String.fromCharCode(word >>> 24, (word >>> 16) & 0xff, (word >>> 8) & 0xff, word & 0xff);
}
