/**
 * Bytes that are mostly zero, in fewer: for each eight of them a byte whose bits tell which are not zero, and
 * then those (Cap'n Proto's packing without its runs). XDR's numbers of 64 bits come down to a third.
 */

const GROUP_BYTES = 8;

/** What `length` bytes can come to, at most. */
export function packedBytesMax(length: number): number {
  return length + Math.ceil(length / GROUP_BYTES);
}

/** Packs `source` to `target`, from `at` on. Returns where it ends. */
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

/** The `length` bytes that were packed to `source` at `at`. */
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

/** Where `length` bytes end that were packed to `source` at `at`. */
export function packedEnd(source: Uint8Array, at: number, length: number): number {
  let next = at;
  for (let group = 0; group < length; group += GROUP_BYTES) {
    for (let mask = source[next++]!; mask !== 0; mask &= mask - 1) next += 1;
  }
  return next;
}
