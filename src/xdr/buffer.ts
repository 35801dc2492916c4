/** A substitute for the parts of Node's Buffer that `XdrWriter` uses, for platforms such as browsers. */
class PlainBuffer extends Uint8Array {
  static allocUnsafeSlow(length: number): PlainBuffer {
    return new PlainBuffer(length);
  }

  static byteLength(text: string): number {
    return new TextEncoder().encode(text).length;
  }

  write(text: string, at: number, length: number): number {
    return new TextEncoder().encodeInto(text, this.subarray(at, at + length)).written;
  }
}

/** @internal */
type NodeBuffer = typeof globalThis.Buffer;

/**
 * Node's Buffer, where there is one: it writes text faster, and its memory need not be cleared first.
 * @internal
 */
export const Buffer: NodeBuffer = globalThis.Buffer ?? (PlainBuffer as unknown as NodeBuffer);

/** A Buffer for programs that are compiled with the types of Node, and a Uint8Array for others. */
export type PlatformBytes = typeof globalThis extends { Buffer: { prototype: infer Bytes } }
  ? Bytes
  : Uint8Array;
