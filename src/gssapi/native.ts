import { GssError } from "../oncrpc/index.ts";

/** A pointer argument of a C function: an address, a buffer whose address is passed, or null for NULL. */
export type Pointer = bigint | Uint8Array | null;

/** A C function. All its arguments are pointers or ints; it returns a GSS-API status. */
export type StatusFunction = ((...args: readonly (Pointer | number)[]) => number) & {
  async(...args: readonly unknown[]): void;
};

/** The subset of `koffi`, the foreign function interface, that this module uses. */
export interface Koffi {
  load(path: string): { func(name: string, result: string, args: readonly string[]): StatusFunction };
  address(memory: Uint8Array): bigint;
  view(pointer: bigint, length: number): ArrayBuffer;
}

const POINTER_BYTES = 8;
/** The size of a `gss_buffer_desc` or `gss_OID_desc`, each of which holds a length and a pointer. */
const DESCRIPTION_BYTES = 2 * POINTER_BYTES;

/** Allocates an output parameter, into which a C function writes a pointer or a number. */
export function outParameter(): Buffer {
  return Buffer.alloc(POINTER_BYTES);
}

export function pointerIn(memory: Buffer): bigint {
  return memory.readBigUInt64LE();
}

/** Converts between byte arrays and the C descriptors (a length and a pointer) that GSS-API uses. */
export class Memory {
  private readonly koffi: Koffi;
  private readonly releaseBuffer: StatusFunction;

  constructor(koffi: Koffi, releaseBuffer: StatusFunction) {
    this.koffi = koffi;
    this.releaseBuffer = releaseBuffer;
  }

  /** Builds a descriptor for a copy of `bytes`. They share one buffer, so the data lives as long as the pointer. */
  describe(bytes: Uint8Array): Buffer {
    const memory = Buffer.alloc(DESCRIPTION_BYTES + bytes.length);
    memory.writeBigUInt64LE(BigInt(bytes.length), 0);
    memory.writeBigUInt64LE(this.koffi.address(memory) + BigInt(DESCRIPTION_BYTES), POINTER_BYTES);
    memory.set(bytes, DESCRIPTION_BYTES);
    return memory;
  }

  /** Builds a `gss_OID_set_desc` with one element. It has the same layout as a buffer descriptor. */
  oidSet(oid: Uint8Array): Buffer {
    const memory = this.describe(this.describe(oid));
    memory.writeBigUInt64LE(1n, 0);
    memory.writeBigUInt64LE(
      this.koffi.address(memory) + BigInt(2 * DESCRIPTION_BYTES),
      DESCRIPTION_BYTES + POINTER_BYTES,
    );
    return memory;
  }

  /** Builds a `gss_key_value_set_desc` in a single buffer: a count, and a pointer to pairs of C strings. */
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

  /** Allocates an empty descriptor for a C function to fill in. */
  description(): Buffer {
    return Buffer.alloc(DESCRIPTION_BYTES);
  }

  /** Copies the bytes out of a descriptor that the library has filled in, and frees the library's buffer. */
  take(description: Buffer): Uint8Array {
    const length = Number(description.readBigUInt64LE(0));
    const pointer = description.readBigUInt64LE(POINTER_BYTES);
    if (pointer === 0n) return new Uint8Array(0);
    const bytes = new Uint8Array(this.koffi.view(pointer, length)).slice();
    this.releaseBuffer(outParameter(), description);
    return bytes;
  }
}

/** @throws GssError if `koffi` is not installed, or was built for another platform */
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
