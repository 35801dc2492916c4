import { StoreRecordKind, type StoreTogether } from "../../gen/store.ts";
import type { LocatedKey, Pair } from "../../protocol/model/pairs.ts";
import type { Change } from "../../record-format/change-codec.ts";
import type { KeyEntries, KeyState } from "./index/key-entries.ts";

const NO_VALUE = new Uint8Array(0);

/** Returns the revision at which clients see the change, which is the last revision of its transaction. */
export function modRevisionOf({ recordRevision, together }: Change): number {
  return together === undefined ? recordRevision : recordRevision + together.behind;
}

export function pairOf(change: Change): Pair {
  const { key, value, createRevision, keyVersion } = change;
  return { key, value, createRevision, modRevision: modRevisionOf(change), keyVersion };
}

/** Whether this is the last change of its transaction. */
export function isLast({ together }: Change): boolean {
  return together === undefined || together.behind === 0;
}

/** Returns the latest client-visible revision that is not greater than `change.recordRevision`. */
export function lastRevisionUpTo(change: Change): number {
  return isLast(change) ? change.recordRevision : change.recordRevision - change.together!.before - 1;
}

/** Returns the key's index entry after the change. `recordBytes` is the size of the change's record. */
export function stateAfter(
  { recordRevision, createRevision, keyVersion, together }: Change,
  recordBytes: number,
): KeyState {
  return { recordRevision, behind: together?.behind ?? 0, createRevision, keyVersion, recordBytes };
}

/** Builds the change that sets a key to `value`, or deletes it if `value` is null. The key's lookup must be current. */
export function changeTo(
  { key, ref, modRevision }: LocatedKey,
  value: Uint8Array | null,
  entries: KeyEntries,
  recordRevision: number,
  together?: StoreTogether,
): Change {
  if (value === null) {
    const kind = StoreRecordKind.STORE_DELETE;
    return { kind, recordRevision, createRevision: 0, keyVersion: 0, key, value: NO_VALUE, together };
  }
  const isNew = modRevision === 0;
  const createRevision = isNew ? recordRevision + (together?.behind ?? 0) : entries.createRevision(ref);
  const keyVersion = isNew ? 1 : entries.keyVersion(ref) + 1;
  return {
    kind: StoreRecordKind.STORE_PUT,
    recordRevision,
    createRevision,
    keyVersion,
    key,
    value,
    together,
  };
}
