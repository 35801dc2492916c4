/** The memory that a connection may use even when the pool is full. It is enough for one small call of any kind. */
const GUARANTEED_BYTES = 40 * 1024;
/** The pool has an extra reserve of half its size. A connection may hold this share of the remaining reserve. */
const RESERVE_SHARE = 1 / 32;

/**
 * Memory that connections share. A connection may hold as much as remains free. One connection alone can therefore use
 * half of the pool, and as the pool fills, the connections that hold most are refused first.
 */
export class MemoryPool {
  usedBytes = 0;
  private readonly limitBytes: number;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** Whether a connection that holds `heldBytes` may take `bytes` more. */
  admits(heldBytes: number, bytes: number): boolean {
    const freeBytes = this.limitBytes - this.usedBytes - bytes;
    const reserveBytes = RESERVE_SHARE * (freeBytes + this.limitBytes / 2);
    return heldBytes + bytes <= Math.max(freeBytes, reserveBytes, GUARANTEED_BYTES);
  }
}
