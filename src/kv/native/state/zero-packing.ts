/**
 * Compression for data that is mostly zeros. Each group of eight bytes becomes a bit mask of its non-zero bytes,
 * followed by those bytes (Cap'n Proto's packing without its runs). XDR's 64-bit numbers shrink to about a third.
 */

const GROUP_BYTES = 8;

/** Returns the maximum packed size of `length` bytes. */
export function packedBytesMax(length: number): number {
  return length + Math.ceil(length / GROUP_BYTES);
}

/** Packs `source` into `target` at offset `at`, and returns the end offset. */
export function pack(source: Uint8Array, target: Uint8Array, at: number): number {
  let end = at;
  for (let group = 0; group < source.length; group += GROUP_BYTES) {
    const maskAt = end++;
    let mask = 0;
    for (let bit = 0; bit < GROUP_BYTES && group + bit < source.length; bit++) {
      const byte = source[group + bit]!;
      if (byte === 0) continue;
      mask |= 1 << bit;
      target[end++] = byte;
    }
    target[maskAt] = mask;
  }
  return end;
}

/** Unpacks the data at offset `at` of `source`. `length` is its unpacked size. */
export function unpack(source: Uint8Array, at: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let next = at;
  for (let group = 0; group < length; group += GROUP_BYTES) {
    const mask = source[next++]!;
    for (let bit = 0; bit < GROUP_BYTES; bit++)
      if ((mask & (1 << bit)) !== 0) bytes[group + bit] = source[next++]!;
  }
  return bytes;
}

/** Returns the end offset of the packed data that starts at `at`. `length` is its unpacked size. */
export function packedEnd(source: Uint8Array, at: number, length: number): number {
  let next = at;
  for (let group = 0; group < length; group += GROUP_BYTES) {
    for (let mask = source[next++]!; mask !== 0; mask &= mask - 1) next += 1;
  }
  return next;
}
