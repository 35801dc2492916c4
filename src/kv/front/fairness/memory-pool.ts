import type { ResourceUse } from "../../protocol/resources.ts";
import { POOL_GUARANTEED_BYTES, POOL_RESERVE_SHARE } from "../policy.ts";

/** The size of the reserve beyond a pool's limit, relative to that limit. */
const RESERVE_FACTOR = 1 / 2;

/**
 * Memory that connections share. A connection may hold as much as remains free. One connection alone can therefore use
 * half of the pool, and as the pool fills, the connections that hold most are refused first.
 */
export class MemoryPool {
  usedBytes = 0;
  limitBytes: number;
  private readonly ceilingBytes: number;
  private refusals = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
    this.ceilingBytes = limitBytes;
  }

  /** Shrinks the pool so that it fits into `bytes` together with its reserve, or lets it grow back. */
  fitInto(bytes: number): void {
    this.limitBytes = Math.min(Math.floor(bytes / (1 + RESERVE_FACTOR)), this.ceilingBytes);
  }

  get use(): ResourceUse {
    const limitSource = this.limitBytes < this.ceilingBytes ? "memory" : undefined;
    return { used: this.usedBytes, limit: this.limitBytes, limitSource, refusals: this.refusals };
  }

  /** Whether a connection that holds `heldBytes` may take `bytes` more. If not, this counts a refusal. */
  admits(heldBytes: number, bytes: number): boolean {
    const freeBytes = this.limitBytes - this.usedBytes - bytes;
    const reserveBytes = POOL_RESERVE_SHARE * (freeBytes + RESERVE_FACTOR * this.limitBytes);
    if (heldBytes + bytes <= Math.max(freeBytes, reserveBytes, POOL_GUARANTEED_BYTES)) return true;
    // A pool that has shrunk can be too small for a single call, which must not be refused for ever.
    if (heldBytes === 0 && this.usedBytes < this.limitBytes && this.limitBytes < this.ceilingBytes)
      return true;
    this.refusals += 1;
    return false;
  }
}
