import { endianness } from "node:os";

const IS_LITTLE = endianness() === "LE";

/** Reads integers from part of an LMDB file, which stores them in the machine's byte order. */
export class LmdbNumbers {
  private readonly view: DataView;

  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.view = new DataView(buffer, byteOffset, length);
  }

  from(at: number): LmdbNumbers {
    const { buffer, byteOffset, byteLength } = this.view;
    return new LmdbNumbers(new Uint8Array(buffer, byteOffset + at, byteLength - at));
  }

  u16(at: number): number {
    return this.view.getUint16(at, IS_LITTLE);
  }

  u32(at: number): number {
    return this.view.getUint32(at, IS_LITTLE);
  }

  /**
   * Reads a 64-bit integer. Returns Infinity if it is not a safe integer, which every valid page number or count is.
   */
  u64(at: number): number {
    const high = this.u32(IS_LITTLE ? at + 4 : at);
    return high >= HIGH_MAX ? Number.POSITIVE_INFINITY : high * TWO_32 + this.u32(IS_LITTLE ? at : at + 4);
  }
}

const TWO_32 = 0x1_0000_0000;
const HIGH_MAX = 0x20_0000;
