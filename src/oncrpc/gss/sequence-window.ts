/**
 * Which calls of a context have been seen, so that nobody can send one again (RFC 2203 §5.3.3.1). It looks
 * back over the last {@link SequenceWindow.size} numbers; older ones count as seen.
 */
export class SequenceWindow {
  readonly size: number;
  private highest = 0;
  /** The last number seen in each slot, indexed modulo the window size; −1: none. */
  private readonly seen: Float64Array;

  constructor(size: number) {
    this.size = size;
    this.seen = new Float64Array(size).fill(-1);
  }

  /** Notes a number. Returns false where it was seen before, or might have been. */
  take(seqNum: number): boolean {
    if (seqNum <= this.highest - this.size) return false;
    const at = seqNum % this.size;
    if (this.seen[at] === seqNum) return false;
    this.seen[at] = seqNum;
    this.highest = Math.max(this.highest, seqNum);
    return true;
  }
}
