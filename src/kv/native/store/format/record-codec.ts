/**
 * Items as they lie in the record store: a CRC-32, then the XDR form of a type of `idl/store.x`.
 */
import { crc32 } from "node:zlib";
import { type Codec, encodeXdr, XdrError, XdrReader } from "../../../../xdr/index.ts";
import { viewOfPart } from "./byte-views.ts";

export const CHECKSUM_BYTES = 4;
/** Behind checksum and kind. */
export const REVISION_AT = 8;
/** Kind, three hypers, and the lengths of key and value. */
const RECORD_FIXED_BYTES = CHECKSUM_BYTES + 4 + 3 * 8 + 2 * 4;

/** A store_together. */
const TOGETHER_BYTES = 8;

/**
 * What the sealed record of such a key and value takes.
 * @param isTogether  it is of a transaction that changed several keys
 */
export function recordBytes(keyBytes: number, valueBytes: number, isTogether: boolean = false): number {
  const fixedBytes = RECORD_FIXED_BYTES + (isTogether ? TOGETHER_BYTES : 0);
  return fixedBytes + ((keyBytes + 3) & ~3) + ((valueBytes + 3) & ~3);
}

/** The item that holds `value`. */
export function seal<T>(codec: Codec<T>, value: T): Uint8Array {
  const body = encodeXdr(codec, value);
  const item = Buffer.allocUnsafeSlow(CHECKSUM_BYTES + body.length);
  item.writeUInt32BE(crc32(body));
  item.set(body, CHECKSUM_BYTES);
  return item;
}

/** Why bytes are not a sealed item of the type. */
export class SealError extends Error {
  override readonly name: string = "SealError";
}

const reader = new XdrReader(new Uint8Array(0));

export function isWhole(item: Uint8Array): boolean {
  return item.length >= CHECKSUM_BYTES && crc32(viewOfPart(item, CHECKSUM_BYTES)) === checksumOf(item);
}

/**
 * Checks an item and takes it apart. Opaque data in the result are views of `item`.
 * @throws SealError
 */
export function unseal<T>(codec: Codec<T>, item: Uint8Array): T {
  if (!isWhole(item)) throw new SealError("it fails its checksum");
  try {
    return decodeBody(codec, item.subarray(CHECKSUM_BYTES));
  } catch (error) {
    if (error instanceof XdrError) throw new SealError(`it cannot be decoded (${error.message})`);
    throw error;
  }
}

/**
 * Takes apart what follows the checksum of an item.
 * @throws XdrError
 */
export function decodeBody<T>(codec: Codec<T>, body: Uint8Array): T {
  reader.reset(body);
  const value = codec.decode(reader);
  reader.finish();
  return value;
}

/** The revision of a sealed record, which must be whole. */
export function revisionOf(item: Uint8Array): number {
  return hyperAt(item, REVISION_AT);
}

/** The CRC-32 that an item of at least `CHECKSUM_BYTES` claims. */
export function checksumOf(item: Uint8Array): number {
  return wordAt(item, 0);
}

export function wordAt(item: Uint8Array, at: number): number {
  return ((item[at]! << 24) | (item[at + 1]! << 16) | (item[at + 2]! << 8) | item[at + 3]!) >>> 0;
}

export function hyperAt(item: Uint8Array, at: number): number {
  return wordAt(item, at) * 0x1_0000_0000 + wordAt(item, at + 4);
}
