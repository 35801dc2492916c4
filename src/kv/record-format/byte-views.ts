import { Buffer } from "node:buffer";

/** A faster `subarray`, for bounds that are known to be within `bytes`. */
export function viewOfPart(bytes: Uint8Array, start: number, end: number = bytes.length): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/** Copies bytes. Small copies share the memory of the Buffer pool. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}
