import { crc32 } from "node:zlib";

const BLOCK_BYTES = 1024;
/** The polynomial of CRC-32. As in its register, the top bit is the coefficient of x^0. */
const POLYNOMIAL = 0xedb8_8320;
const X_TO_THE_8 = 0x0080_0000;

/**
 * Computes the CRC-32 of any range of a buffer in nearly constant time, from the checksums of the buffer's prefixes.
 *
 * A CRC is linear. The checksum of a longer prefix is that of the added range, plus the checksum of the shorter prefix
 * shifted by the range's length. Addition and subtraction are both XOR.
 */
export class RangeChecksums {
  private readonly bytes: Uint8Array;
  /** The checksums of the prefixes that end at the start of a block. They are computed when they are first needed. */
  private readonly prefixes: number[] = [0];

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Returns the same as `crc32(bytes.subarray(from, to), seed)`. */
  of(from: number, to: number, seed: number): number {
    return (this.ofPrefix(to) ^ shifted(this.ofPrefix(from) ^ seed, to - from)) >>> 0;
  }

  private ofPrefix(end: number): number {
    const { bytes, prefixes } = this;
    const blocks = Math.floor(end / BLOCK_BYTES);
    while (prefixes.length <= blocks) {
      const blockEnd = prefixes.length * BLOCK_BYTES;
      prefixes.push(crc32(bytes.subarray(blockEnd - BLOCK_BYTES, blockEnd), prefixes.at(-1)));
    }
    return crc32(bytes.subarray(blocks * BLOCK_BYTES, end), prefixes[blocks]);
  }
}

/** Multiplies a checksum by x to the power of the number of bits in `byteCount` bytes. */
function shifted(checksum: number, byteCount: number): number {
  let result = checksum;
  let power = X_TO_THE_8;
  for (let left = byteCount; left > 0; left >>>= 1) {
    if (left & 1) result = product(result, power);
    power = product(power, power);
  }
  return result;
}

/** Multiplies two polynomials modulo `POLYNOMIAL`. */
function product(a: number, b: number): number {
  let sum = 0;
  let term = b;
  for (let left = a; left !== 0; left <<= 1) {
    if (left >>> 31) sum ^= term;
    term = term & 1 ? (term >>> 1) ^ POLYNOMIAL : term >>> 1;
  }
  return sum;
}
