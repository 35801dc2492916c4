import type { Codec } from "../../../xdr/index.ts";
import {
  type StoreRecord,
  StoreRecordKind,
  type StoreTogether,
  storeRecordCodec,
  storeTogetherCodec,
} from "../../gen/store.ts";
import type { LocatedKey, Pair } from "../../protocol/model/pairs.ts";
import type { KeyEntries, KeyState } from "./index/key-entries.ts";

/**
 * A change of one key. `revision` is its own: all changes of a transaction show the last one, see
 * `revisionFor`.
 */
export interface Change extends StoreRecord {
  readonly kind: typeof StoreRecordKind.STORE_PUT | typeof StoreRecordKind.STORE_DELETE;
  /** Its place in a transaction that changed several keys; undefined: it came alone. */
  readonly together?: StoreTogether | undefined;
}

const NO_VALUE = new Uint8Array(0);

/** In which revision clients see the change. */
export function revisionFor({ revision, together }: Change): number {
  return together === undefined ? revision : revision + together.behind;
}

export function pairOf(change: Change): Pair {
  const { key, value, createRevision, keyVersion } = change;
  return { key, value, createRevision, modRevision: revisionFor(change), keyVersion };
}

/** Whether this is the last change of its transaction. */
export function isLast({ together }: Change): boolean {
  return together === undefined || together.behind === 0;
}

/** The latest revision that clients see and that does not come after the change's own. */
export function lastRevisionUpTo(change: Change): number {
  return isLast(change) ? change.revision : change.revision - change.together!.before - 1;
}

/** What the index knows of a key after the change, whose record takes `recordBytes`. */
export function stateAfter(
  { revision: modRevision, createRevision, keyVersion, together }: Change,
  recordBytes: number,
): KeyState {
  return { modRevision, behind: together?.behind ?? 0, createRevision, keyVersion, recordBytes };
}

/** What becomes of a key that was just located. A `value` of null deletes it. */
export function changeTo(
  { key, ref, modRevision }: LocatedKey,
  value: Uint8Array | null,
  entries: KeyEntries,
  revision: number,
  together?: StoreTogether,
): Change {
  if (value === null) {
    const kind = StoreRecordKind.STORE_DELETE;
    return { kind, revision, createRevision: 0, keyVersion: 0, key, value: NO_VALUE, together };
  }
  const isNew = modRevision === 0;
  const createRevision = isNew ? revision + (together?.behind ?? 0) : entries.createRevision(ref);
  const keyVersion = isNew ? 1 : entries.keyVersion(ref) + 1;
  return { kind: StoreRecordKind.STORE_PUT, revision, createRevision, keyVersion, key, value, together };
}

const { STORE_PUT, STORE_DELETE, STORE_PUT_TOGETHER, STORE_DELETE_TOGETHER } = StoreRecordKind;

/** A store_record, followed in some cases by a store_together (`idl/store.x`). */
export const changeCodec: Codec<Change> = {
  encode(writer, change) {
    const { kind, together } = change;
    if (together === undefined) {
      storeRecordCodec.encode(writer, change);
      return;
    }
    const kindTogether = kind === STORE_PUT ? STORE_PUT_TOGETHER : STORE_DELETE_TOGETHER;
    // Field by field: a spread takes longer than the encoding.
    const { revision, createRevision, keyVersion, key, value } = change;
    storeRecordCodec.encode(writer, { kind: kindTogether, revision, createRevision, keyVersion, key, value });
    storeTogetherCodec.encode(writer, together);
  },
  decode(reader) {
    const record = storeRecordCodec.decode(reader);
    const { kind, revision, createRevision, keyVersion, key, value } = record;
    if (kind === STORE_PUT || kind === STORE_DELETE) return record as Change;
    const together = storeTogetherCodec.decode(reader);
    const plain = kind === STORE_PUT_TOGETHER ? STORE_PUT : STORE_DELETE;
    return { kind: plain, revision, createRevision, keyVersion, key, value, together };
  },
};
