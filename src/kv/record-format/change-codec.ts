import type { Codec } from "../../xdr/index.ts";
import {
  STORE_KEY_MAX,
  STORE_VALUE_MAX,
  type StoreRecord,
  StoreRecordKind,
  type StoreTogether,
  storeRecordCodec,
  storeRecordKindCodec,
  storeTogetherCodec,
} from "../gen/store.ts";

/**
 * A put or deletion of one key. Each change has its own `recordRevision`, but clients see all changes of a transaction
 * at the revision of its last change (see `modRevisionOf` in `native/store/change.ts`).
 */
export interface Change extends StoreRecord {
  readonly kind: typeof StoreRecordKind.STORE_PUT | typeof StoreRecordKind.STORE_DELETE;
  /** The change's position in a transaction that changed several keys, or undefined for a single change. */
  readonly together?: StoreTogether | undefined;
}

const { STORE_PUT, STORE_DELETE, STORE_PUT_TOGETHER, STORE_DELETE_TOGETHER } = StoreRecordKind;
const EMPTY_OPAQUE_BYTES = 4;

/** A store_record, followed in some cases by a store_together (`idl/store.x`). */
export const changeCodec: Codec<Change> = {
  encode(writer, change) {
    const { kind, together } = change;
    if (together === undefined) {
      storeRecordCodec.encode(writer, change);
      return;
    }
    const kindTogether = kind === STORE_PUT ? STORE_PUT_TOGETHER : STORE_DELETE_TOGETHER;
    // The fields are listed explicitly, because an object spread would take longer than the encoding.
    const { recordRevision, createRevision, keyVersion, key, value } = change;
    storeRecordCodec.encode(writer, {
      kind: kindTogether,
      recordRevision,
      createRevision,
      keyVersion,
      key,
      value,
    });
    storeTogetherCodec.encode(writer, together);
  },
  decode(reader) {
    const record = storeRecordCodec.decode(reader);
    const { kind, recordRevision, createRevision, keyVersion, key, value } = record;
    if (kind === STORE_PUT || kind === STORE_DELETE) return record as Change;
    const together = storeTogetherCodec.decode(reader);
    const plain = kind === STORE_PUT_TOGETHER ? STORE_PUT : STORE_DELETE;
    return { kind: plain, recordRevision, createRevision, keyVersion, key, value, together };
  },
};

/** The facts about a change that the verification of a backup needs. */
export interface ChangeOutline extends Pick<StoreRecord, "recordRevision" | "keyVersion"> {
  readonly isPut: boolean;
  /** It is false only for a leap. */
  readonly hasKey: boolean;
}

/** Rejects the same records as `changeCodec`, with the same errors, but creates no view of the key or the value. */
export const changeOutlineDecoder: Pick<Codec<ChangeOutline>, "decode"> = {
  decode(reader) {
    const kind = storeRecordKindCodec.decode(reader);
    const recordRevision = reader.uhyperNumber("store_record.record_revision");
    reader.uhyperNumber("store_record.create_revision");
    const keyVersion = reader.uhyperNumber("store_record.key_version");
    const keyAt = reader.position;
    reader.skipVarOpaque(STORE_KEY_MAX, "store_record.key");
    const hasKey = reader.position - keyAt > EMPTY_OPAQUE_BYTES;
    reader.skipVarOpaque(STORE_VALUE_MAX, "store_record.value");
    if (kind !== STORE_PUT && kind !== STORE_DELETE) storeTogetherCodec.decode(reader);
    return { recordRevision, keyVersion, isPut: kind === STORE_PUT || kind === STORE_PUT_TOGETHER, hasKey };
  },
};
