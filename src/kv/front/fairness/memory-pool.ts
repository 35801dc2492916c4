import type { ResourceUse } from "../../protocol/resources.ts";
import { POOL_GUARANTEED_BYTES, POOL_RESERVE_SHARE } from "../policy.ts";

/**
 * Memory that connections share. A connection may hold as much as remains free. One connection alone can therefore use
 * half of the pool, and as the pool fills, the connections that hold most are refused first.
 */
export class MemoryPool {
  usedBytes = 0;
  private refusals = 0;
  private readonly limitBytes: number;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  get use(): ResourceUse {
    return { used: this.usedBytes, limit: this.limitBytes, refusals: this.refusals };
  }

  /** Whether a connection that holds `heldBytes` may take `bytes` more. If not, this counts a refusal. */
  admits(heldBytes: number, bytes: number): boolean {
    const freeBytes = this.limitBytes - this.usedBytes - bytes;
    const reserveBytes = POOL_RESERVE_SHARE * (freeBytes + this.limitBytes / 2);
    if (heldBytes + bytes <= Math.max(freeBytes, reserveBytes, POOL_GUARANTEED_BYTES)) return true;
    this.refusals += 1;
    return false;
  }
}
