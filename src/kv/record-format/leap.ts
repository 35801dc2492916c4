import { type StoreRecord, StoreRecordKind } from "../gen/store.ts";

/**
 * A restored cluster skips the revisions that the old cluster may have used after the backup (ADR 10). This jump is
 * called a leap. It is stored as a record with no effect: a deletion of the empty key, which clients cannot use.
 */

/** The revision of a leap is a multiple of this. No other record may follow a revision that does not exist. */
export const LEAP_UNIT: number = 2 ** 16;
/** The lowest revision that a restored cluster jumps to. Reaching it takes 12 days at a million changes a second. */
export const LEAP_MIN: number = 2 ** 40;

const NONE = new Uint8Array(0);

export function mayBeLeap(revision: number): boolean {
  return revision >= LEAP_MIN && revision % LEAP_UNIT === 0;
}

/**
 * Returns when the restore that made a leap began, rounded down. A leap's revision is the microseconds since 1970, plus
 * less than two units (`process/leaping.ts`). The result is too late if the clock was behind the backup's revision.
 */
export function leapTimeMs(revision: number): number {
  return Math.floor((revision - 2 * LEAP_UNIT) / 1_000);
}

export function isLeap({ key }: Pick<StoreRecord, "key">): boolean {
  return key.length === 0;
}

export function leapTo(
  revision: number,
): StoreRecord & { readonly kind: typeof StoreRecordKind.STORE_DELETE } {
  return {
    kind: StoreRecordKind.STORE_DELETE,
    recordRevision: revision,
    createRevision: 0,
    keyVersion: 0,
    key: NONE,
    value: NONE,
  };
}
