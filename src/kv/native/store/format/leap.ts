import { type StoreRecord, StoreRecordKind } from "../../../gen/store.ts";

/*
 * A restored cluster leaves out the revisions that the old one may have given since its backup (ADR 10). It *leaps* by
 * a record that changes nothing: the deletion of the empty key, which no client can name.
 */

/** The revision of a leap is a multiple of this. No other record may follow a revision that does not exist. */
export const LEAP_UNIT: number = 2 ** 16;
/** No leap ends below this. A cluster with a million changes a second takes 12 days for so many. */
export const LEAP_MIN: number = 2 ** 40;

const NONE = new Uint8Array(0);

export function mayBeLeap(revision: number): boolean {
  return revision >= LEAP_MIN && revision % LEAP_UNIT === 0;
}

export function isLeap({ key }: Pick<StoreRecord, "key">): boolean {
  return key.length === 0;
}

export function leapTo(
  revision: number,
): StoreRecord & { readonly kind: typeof StoreRecordKind.STORE_DELETE } {
  return {
    kind: StoreRecordKind.STORE_DELETE,
    revision,
    createRevision: 0,
    keyVersion: 0,
    key: NONE,
    value: NONE,
  };
}
