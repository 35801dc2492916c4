/**
 * A fixed-size buffer for pieces that are freed in arrival order. Each piece follows the previous one,
 * wrapping around at the end.
 */
export class ByteRing {
  private readonly bytes: Uint8Array;
  /** The offset just after the most recently stored bytes, where the next write goes if it fits. */
  private head = 0;

  constructor(sizeBytes: number) {
    // Allocate the full capacity now. That is cheap, because the operating system commits memory pages on first use.
    this.bytes = new Uint8Array(sizeBytes);
  }

  get sizeBytes(): number {
    return this.bytes.length;
  }

  /**
   * Copies a piece of at most `sizeBytes` into the ring.
   *
   * @param oldestStart  the offset of the oldest piece that is still needed, or undefined if the ring is empty
   * @returns the offset of the copy, or undefined if older pieces must be freed first
   */
  put(piece: Uint8Array, oldestStart: number | undefined): number | undefined {
    const start = this.roomFor(piece.length, oldestStart);
    if (start === undefined) return undefined;
    this.bytes.set(piece, start);
    this.head = start + piece.length;
    return start;
  }

  /** Returns the distance from offset `end` to the ring's write position, allowing for wrap-around. */
  bytesSince(end: number): number {
    return this.head >= end ? this.head - end : this.head - end + this.bytes.length;
  }

  /** Returns a copy of the `length` bytes at offset `start`. */
  copy(start: number, length: number): Uint8Array {
    return this.bytes.slice(start, start + length);
  }

  private roomFor(length: number, oldestStart: number | undefined): number | undefined {
    const { head } = this;
    if (oldestStart === undefined) return 0;
    if (length === 0) return head;
    // Always leave a gap before the oldest piece, so that `head === oldestStart` means an empty ring and never a full
    // one.
    if (head < oldestStart) return head + length < oldestStart ? head : undefined;
    if (head + length <= this.bytes.length) return head;
    return length < oldestStart ? 0 : undefined;
  }
}
