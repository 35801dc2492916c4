import type { ServerLimits } from "./server-limits.ts";

/** Identifies a connection, and is called when the connection gets a slot that it has waited for. */
type Wake = () => void;

/**
 * Limits how many connections receive or queue a large call at the same time. The others wait in order, and TCP holds
 * back their data, so the server need not close them for lack of memory.
 *
 * A connection without a slot may borrow from a small reserve, so that slow or stalled clients in all slots delay only
 * the calls that do not fit the reserve. That delay can last until `recordTimeoutMs`. It is acceptable only where one
 * slow call may delay all clients anyway, so only a server with `oneCallAtATime` uses slots.
 */
export class UploadSlots {
  private readonly count: number;
  private readonly holders = new Set<Wake>();
  private readonly waiters = new Set<Wake>();
  private readonly reserveBytes: number;
  private readonly loans = new Map<Wake, number>();
  private lentBytes = 0;

  constructor({ unfinishedLimitBytes, recordLimitBytes }: ServerLimits) {
    // A record's size is unknown until its last fragment, so each slot must fit the largest record. Half of the memory
    // remains for the reserve, and for the beginnings of the records that wait.
    const fitting = unfinishedLimitBytes / 2 / recordLimitBytes;
    this.count = fitting > 1 ? Math.floor(fitting) : 1;
    this.reserveBytes = unfinishedLimitBytes / 8;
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
   * Charges the reserve with the bytes that a connection holds, until it gets a slot or calls `release`.
   * @returns whether the connection may receive more
   */
  borrow(wake: Wake, bytes: number): boolean {
    const lent = this.loans.get(wake) ?? 0;
    if (bytes > lent) {
      this.loans.set(wake, bytes);
      this.lentBytes += bytes - lent;
    }
    return this.lentBytes < this.reserveBytes;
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
    this.lentBytes -= this.loans.get(wake) ?? 0;
    this.loans.delete(wake);
  }
}
