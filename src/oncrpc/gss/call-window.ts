/**
 * Gives out the sequence numbers of a context. A server drops a call, without a reply, once it has seen one whose number
 * is a window ahead (RFC 2203 §5.3.3.1), and may look at calls in any order. So a number is given only when all calls that
 * are a window behind it have ended.
 */
export class CallWindow {
  /** The last number that was given. */
  last = 0;
  private readonly size: number;
  /** In rising order. */
  private readonly open = new Set<number>();
  private readonly waiting = new Set<(seqNum: number) => void>();

  constructor(size: number) {
    this.size = Math.max(size, 1);
  }

  /**
   * Calls `begin` with the next number, at once if there is room. Whoever gets one calls `end`.
   * @returns what gives up the wait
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
