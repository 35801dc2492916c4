/**
 * This folder encodes and verifies the records that both the native store and backup files contain. Start reading at
 * this file, and then `change-codec.ts` and `record-chain.ts`. `item-run.ts` verifies many records at once.
 *
 * A "sealed" item is a CRC-32 followed by an XDR value of `idl/store.x`.
 */

import { crc32 } from "node:zlib";
import { type Codec, encodeXdr, XdrError, XdrReader } from "../../xdr/index.ts";
import { AS_VIEWS } from "../../xdr/reader.ts";
import { viewOfPart } from "./byte-views.ts";

export const CHECKSUM_BYTES = 4;
/** The offset of a record's revision, which follows its checksum and kind. */
export const REVISION_AT = 8;
/** The size of a record's fixed fields: checksum, kind, three hypers, and the lengths of key and value. */
const RECORD_FIXED_BYTES = CHECKSUM_BYTES + 4 + 3 * 8 + 2 * 4;

/** The size of the store_together that follows each record of a multi-key transaction. */
const TOGETHER_BYTES = 8;

/**
 * Returns the size on disk of a record with the given key and value sizes.
 * @param isTogether whether the record belongs to a transaction that changed several keys
 */
export function recordBytes(keyBytes: number, valueBytes: number, isTogether: boolean = false): number {
  const fixedBytes = RECORD_FIXED_BYTES + (isTogether ? TOGETHER_BYTES : 0);
  return fixedBytes + ((keyBytes + 3) & ~3) + ((valueBytes + 3) & ~3);
}

/** Encodes `value`, and prefixes it with its checksum. */
export function seal<T>(codec: Codec<T>, value: T): Uint8Array {
  const body = encodeXdr(codec, value);
  const item = Buffer.allocUnsafeSlow(CHECKSUM_BYTES + body.length);
  item.writeUInt32BE(crc32(body));
  item.set(body, CHECKSUM_BYTES);
  return item;
}

/** A stored item fails its checksum or cannot be decoded. */
export class SealError extends Error {
  override readonly name: string = "SealError";
}

const reader = new XdrReader(new Uint8Array(0), AS_VIEWS);

export function isWhole(item: Uint8Array): boolean {
  return item.length >= CHECKSUM_BYTES && crc32(viewOfPart(item, CHECKSUM_BYTES)) === checksumOf(item);
}

/** @throws SealError */
export function requireChecksum(item: Uint8Array): void {
  if (!isWhole(item)) throw new SealError("it fails its checksum");
}

/**
 * Verifies an item's checksum and decodes it. Byte arrays in the result are views of `item`.
 * @throws SealError
 */
export function unseal<T>(codec: Codec<T>, item: Uint8Array): T {
  requireChecksum(item);
  return decodeVerified(codec, item, 0, item.length);
}

/**
 * Decodes the item from `start` to `end` of `bytes`, whose checksum must already have been verified.
 * @throws SealError
 */
export function decodeVerified<T>(
  codec: Pick<Codec<T>, "decode">,
  bytes: Uint8Array,
  start: number,
  end: number,
): T {
  try {
    return decodeFrom(codec, bytes, start + CHECKSUM_BYTES, end);
  } catch (error) {
    if (error instanceof XdrError) throw new SealError(`it cannot be decoded (${error.message})`);
    throw error;
  }
}

/**
 * Decodes the part of an item that follows its checksum.
 * @throws XdrError
 */
export function decodeBody<T>(codec: Codec<T>, body: Uint8Array): T {
  return decodeFrom(codec, body, 0, body.length);
}

function decodeFrom<T>(codec: Pick<Codec<T>, "decode">, bytes: Uint8Array, start: number, end: number): T {
  reader.reset(bytes, start, end);
  const value = codec.decode(reader);
  reader.finish();
  return value;
}

/** Returns the revision of an encoded record, whose checksum must already have been verified. */
export function revisionOf(item: Uint8Array): number {
  return hyperAt(item, REVISION_AT);
}

/** Returns the CRC-32 stored in an item, without verifying it. The item must have at least `CHECKSUM_BYTES`. */
export function checksumOf(item: Uint8Array): number {
  return wordAt(item, 0);
}

export function wordAt(item: Uint8Array, at: number): number {
  return ((item[at]! << 24) | (item[at + 1]! << 16) | (item[at + 2]! << 8) | item[at + 3]!) >>> 0;
}

export function hyperAt(item: Uint8Array, at: number): number {
  return wordAt(item, at) * 0x1_0000_0000 + wordAt(item, at + 4);
}
