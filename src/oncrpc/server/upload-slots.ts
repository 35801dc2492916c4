import type { ServerLimits } from "./server-limits.ts";

/** Identifies a connection, and is called when the connection may get the memory that it has waited for. */
type Wake = () => void;

const LOAN_COUNT = 8;

/**
 * Limits how many connections receive or queue a large call at the same time. The others wait in order, and TCP holds
 * back their data, so the server need not close them for lack of memory.
 *
 * A connection without a slot may get one of a few smaller loans, so that slow or stalled clients in all slots do not
 * delay calls that fit a loan. Other calls can wait until `recordTimeoutMs`. That is acceptable only where one slow call
 * may delay all clients anyway, so only a server with `oneCallAtATime` uses slots.
 */
export class UploadSlots {
  private readonly count: number;
  private readonly holders = new Set<Wake>();
  private readonly waiters = new Set<Wake>();
  private readonly loanBytes: number;
  private readonly borrowers = new Set<Wake>();

  constructor({ unfinishedLimitBytes, recordLimitBytes }: ServerLimits) {
    // A record's size is unknown until its last fragment, so each slot must fit the largest record. Half of the memory
    // remains for loans, and for the beginnings of the records that wait.
    const fitting = unfinishedLimitBytes / 2 / recordLimitBytes;
    this.count = fitting > 1 ? Math.floor(fitting) : 1;
    // A single slot can take more than half. Lend only a quarter of the rest, because a record's buffer grows in steps.
    const restBytes = unfinishedLimitBytes - Math.max(unfinishedLimitBytes / 2, recordLimitBytes);
    this.loanBytes = restBytes > 0 ? restBytes / 4 / LOAN_COUNT : 0;
  }

  /** Returns true if the connection has a slot now. Otherwise, the connection waits for one. */
  acquire(wake: Wake): boolean {
    if (this.holders.size < this.count) this.holders.add(wake);
    const hasSlot = this.holders.has(wake);
    if (hasSlot) this.repay(wake);
    else this.waiters.add(wake);
    return hasSlot;
  }

  /**
   * Returns true if a connection that holds `bytes` may receive more with a loan. The connection keeps its loan until it
   * gets a slot or calls `release`.
   */
  borrow(wake: Wake, bytes: number): boolean {
    if (bytes >= this.loanBytes) return false;
    if (this.borrowers.size < LOAN_COUNT) this.borrowers.add(wake);
    return this.borrowers.has(wake);
  }

  /** Ends the connection's wait and loan, and passes its slot to the connection that has waited longest. */
  release(wake: Wake): void {
    this.repay(wake);
    this.waiters.delete(wake);
    if (!this.holders.delete(wake)) return;
    const [next] = this.waiters;
    if (next === undefined) return;
    this.waiters.delete(next);
    this.holders.add(next);
    next();
  }

  private repay(wake: Wake): void {
    if (!this.borrowers.delete(wake)) return;
    for (const waiter of this.waiters) {
      if (waiter === wake || this.borrowers.has(waiter)) continue;
      waiter();
      return;
    }
  }
}
