import { ByteBudget } from "../message/byte-budget.ts";
import { FREED_SHARE, giveUpWorst, type Holding } from "./give-up.ts";

/**
 * The memory budget for partly received records on all connections of a server. When it runs out, the connections that
 * have held the most memory for longest are closed.
 */
export class UnfinishedRecords extends ByteBudget {
  /** The number of connections that were closed to free memory. */
  givenUp = 0;
  private readonly holdings = new Set<Holding>();

  /** Changes the limit, and frees memory if it is exceeded. */
  setLimit(limitBytes: number): void {
    this.limitBytes = limitBytes;
    this.take(0);
  }

  add(holding: Holding): void {
    this.holdings.add(holding);
  }

  delete(holding: Holding): void {
    this.holdings.delete(holding);
  }

  override take(bytes: number): boolean {
    if (super.take(bytes)) return true;
    // Do not evict connections for a request that exceeds the whole budget.
    if (bytes > this.limitBytes) return false;
    const enoughBytes = Math.max(bytes, this.limitBytes * FREED_SHARE);
    this.givenUp += giveUpWorst(this.holdings, () => this.hasFree(enoughBytes));
    return super.take(bytes);
  }

  private hasFree(bytes: number): boolean {
    const isFree = super.take(bytes);
    if (isFree) this.give(bytes);
    return isFree;
  }
}
