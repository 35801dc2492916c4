/** The secret 64-bit key of the hash function. Anyone who knew it could craft keys that all collide. */
export interface HashKey {
  readonly low: number;
  readonly high: number;
}

/**
 * HalfSipHash-1-3, 32 bits of it: made for hash tables with untrusted keys. The result is signed, because V8 allocates
 * memory for larger numbers.
 * @param start  where the key begins in `bytes`
 */
export function keyHash(bytes: Uint8Array, start: number, length: number, { low, high }: HashKey): number {
  // Convert to signed 32-bit integers, because V8 would otherwise store the values as doubles.
  let v0 = low | 0;
  let v1 = high | 0;
  let v2 = 0x6c79_6765 ^ low;
  let v3 = 0x7465_6462 ^ high;
  const whole = length & ~3;
  // Run one round for each whole word of the key, one for the remaining bytes and the length, and three to finalize.
  for (let at = 0; at <= whole + 12; at += 4) {
    let word = 0;
    const from = start + at;
    if (at < whole)
      word = bytes[from]! | (bytes[from + 1]! << 8) | (bytes[from + 2]! << 16) | (bytes[from + 3]! << 24);
    else if (at === whole) {
      word = length << 24;
      if (length > whole) word |= bytes[from]!;
      if (length > whole + 1) word |= bytes[from + 1]! << 8;
      if (length > whole + 2) word |= bytes[from + 2]! << 16;
    } else if (at === whole + 4) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}
