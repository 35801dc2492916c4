import { GssError } from "../oncrpc/index.ts";

/** A pointer, or memory to point to. null: none. */
export type Pointer = bigint | Uint8Array | null;

/** A function of C. All its arguments are pointers or ints; it returns a GSS-API status. */
export type StatusFunction = ((...args: readonly (Pointer | number)[]) => number) & {
  async(...args: readonly unknown[]): void;
};

/** What is used of `koffi`, which calls functions of C. */
export interface Koffi {
  load(path: string): { func(name: string, result: string, args: readonly string[]): StatusFunction };
  address(memory: Uint8Array): bigint;
  view(pointer: bigint, length: number): ArrayBuffer;
}

const POINTER_BYTES = 8;
/** `gss_buffer_desc` and `gss_OID_desc`: a length and a pointer. */
const DESCRIPTION_BYTES = 2 * POINTER_BYTES;

/** Memory for a pointer or a number that a function writes. */
export function place(): Buffer {
  return Buffer.alloc(POINTER_BYTES);
}

export function pointerIn(memory: Buffer): bigint {
  return memory.readBigUInt64LE();
}

/** Descriptions of bytes for the library, and bytes that it describes. */
export class Memory {
  private readonly koffi: Koffi;
  private readonly releaseBuffer: StatusFunction;

  constructor(koffi: Koffi, releaseBuffer: StatusFunction) {
    this.koffi = koffi;
    this.releaseBuffer = releaseBuffer;
  }

  /** Both lie in one piece of memory, so that what is pointed to lives as long as the pointer. */
  describe(bytes: Uint8Array): Buffer {
    const memory = Buffer.alloc(DESCRIPTION_BYTES + bytes.length);
    memory.writeBigUInt64LE(BigInt(bytes.length), 0);
    memory.writeBigUInt64LE(this.koffi.address(memory) + BigInt(DESCRIPTION_BYTES), POINTER_BYTES);
    memory.set(bytes, DESCRIPTION_BYTES);
    return memory;
  }

  /** A `gss_OID_set_desc` of one element, which has the form of a description. */
  oidSet(oid: Uint8Array): Buffer {
    const memory = this.describe(this.describe(oid));
    memory.writeBigUInt64LE(1n, 0);
    memory.writeBigUInt64LE(
      this.koffi.address(memory) + BigInt(2 * DESCRIPTION_BYTES),
      DESCRIPTION_BYTES + POINTER_BYTES,
    );
    return memory;
  }

  /** A `gss_key_value_set_desc`: a count, and a pointer to pairs of pointers to texts. All in one piece of memory. */
  keyValueSet(entries: Readonly<Record<string, string>>): Buffer {
    const texts = Object.entries(entries).flatMap((entry) => entry.map((text) => Buffer.from(`${text}\0`)));
    const memory = this.describe(Buffer.concat([Buffer.alloc(texts.length * POINTER_BYTES), ...texts]));
    memory.writeBigUInt64LE(BigInt(texts.length / 2), 0);
    let at = DESCRIPTION_BYTES + texts.length * POINTER_BYTES;
    for (const [index, { length }] of texts.entries()) {
      memory.writeBigUInt64LE(
        this.koffi.address(memory) + BigInt(at),
        DESCRIPTION_BYTES + index * POINTER_BYTES,
      );
      at += length;
    }
    return memory;
  }

  /** Memory for a description that a function writes. */
  description(): Buffer {
    return Buffer.alloc(DESCRIPTION_BYTES);
  }

  /** A copy of what a function has described; its own memory is freed. */
  take(description: Buffer): Uint8Array {
    const length = Number(description.readBigUInt64LE(0));
    const pointer = description.readBigUInt64LE(POINTER_BYTES);
    if (pointer === 0n) return new Uint8Array(0);
    const bytes = new Uint8Array(this.koffi.view(pointer, length)).slice();
    this.releaseBuffer(place(), description);
    return bytes;
  }
}

/** @throws GssError when the package is not installed, or made for another machine */
export async function loadKoffi(): Promise<Koffi> {
  try {
    const { default: koffi } = await import("koffi");
    return koffi as unknown as Koffi;
  } catch (error) {
    const problem = error instanceof Error ? error.message : String(error);
    throw new GssError(
      `the package koffi, which calls the GSS-API library, could not be loaded: ${problem}`,
      0,
    );
  }
}
