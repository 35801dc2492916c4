/**
 * Allocates a client's RPCSEC_GSS sequence numbers. A server may process calls in any order, and silently drops a call
 * whose number has fallen below its window (RFC 2203 §5.3.3.1). So number N is allocated only when all calls up to N
 * minus the window size have ended.
 */
export class CallWindow {
  /** The last sequence number that was allocated. */
  last = 0;
  private readonly size: number;
  /** The sequence numbers of the calls in flight, in ascending order. */
  private readonly open = new Set<number>();
  private readonly waiting = new Set<(seqNum: number) => void>();

  constructor(size: number) {
    this.size = Math.max(size, 1);
  }

  /**
   * Calls `begin` with the next sequence number as soon as the window allows. Release the number with `end`.
   * @returns a function that cancels the wait
   */
  take(begin: (seqNum: number) => void): () => void {
    this.waiting.add(begin);
    this.advance();
    return () => void this.waiting.delete(begin);
  }

  end(seqNum: number): void {
    this.open.delete(seqNum);
    this.advance();
  }

  private advance(): void {
    for (const begin of this.waiting) {
      const [oldest = this.last + 1] = this.open;
      if (this.last + 1 - oldest >= this.size) return;
      this.waiting.delete(begin);
      this.open.add(++this.last);
      begin(this.last);
    }
  }
}
