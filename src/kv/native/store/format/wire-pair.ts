import type { XdrWriter } from "../../../../xdr/index.ts";
import { viewOfPart } from "../../../record-format/byte-views.ts";
import { hyperAt, REVISION_AT, revisionOf, wordAt } from "../../../record-format/record-codec.ts";

/* Where the fields of a sealed store_record begin (`idl/store.x`). */
const CREATE_REVISION_AT = REVISION_AT + 8;
const KEY_VERSION_AT = CREATE_REVISION_AT + 8;
const KEY_AT = KEY_VERSION_AT + 8;

/** Returns the key of a verified record, as a view. */
export function keyOfRecord(item: Uint8Array): Uint8Array {
  return viewOfPart(item, KEY_AT + 4, KEY_AT + 4 + wordAt(item, KEY_AT));
}

/**
 * Writes a verified record as a kv_pair. It needs no decoding, because both formats encode the key and value alike.
 * @returns the combined size of the key and value
 */
export function writePair(writer: XdrWriter, item: Uint8Array): number {
  const keyBytes = wordAt(item, KEY_AT);
  const valueAt = KEY_AT + 4 + ((keyBytes + 3) & ~3);
  const valueBytes = wordAt(item, valueAt);
  const end = valueAt + 4 + ((valueBytes + 3) & ~3);
  // A record of a multi-key transaction ends with a store_together. Its `behind` counts the transaction's later
  // changes.
  const behind = item.length > end ? wordAt(item, end + 4) : 0;
  writer.encoded(viewOfPart(item, KEY_AT, end));
  writer.uhyperNumber(hyperAt(item, CREATE_REVISION_AT));
  writer.uhyperNumber(revisionOf(item) + behind);
  writer.uhyperNumber(hyperAt(item, KEY_VERSION_AT));
  return keyBytes + valueBytes;
}

/**
 * Writes a kv_pair that is already encoded.
 * @returns the size of key and value
 */
export function copyPair(writer: XdrWriter, pair: Uint8Array): number {
  const keyBytes = wordAt(pair, 0);
  writer.encoded(pair);
  return keyBytes + wordAt(pair, 4 + ((keyBytes + 3) & ~3));
}
