/**
 * Detects replayed RPCSEC_GSS calls (RFC 2203 §5.3.3.1). It tracks the last {@link SequenceWindow.size} sequence
 * numbers, and treats older numbers as replays.
 */
export class SequenceWindow {
  readonly size: number;
  private highest = 0;
  /** The last number seen in each slot, indexed modulo the window size, or −1 if the slot is unused. */
  private readonly seen: Float64Array;

  constructor(size: number) {
    this.size = size;
    this.seen = new Float64Array(size).fill(-1);
  }

  /** Records a sequence number. Returns false if it was seen before, or is below the window. */
  take(seqNum: number): boolean {
    if (seqNum <= this.highest - this.size) return false;
    const at = seqNum % this.size;
    if (this.seen[at] === seqNum) return false;
    this.seen[at] = seqNum;
    this.highest = Math.max(this.highest, seqNum);
    return true;
  }
}
