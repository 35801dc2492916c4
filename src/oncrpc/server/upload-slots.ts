import type { ServerLimits } from "./server-limits.ts";

/** Identifies a connection, and is called when the connection gets a slot that it has waited for. */
type Wake = () => void;

/**
 * Limits how many connections receive or queue a large call at the same time. The others wait in order, and TCP holds
 * back their data, so the server need not close them for lack of memory.
 *
 * Only a server with `oneCallAtATime` uses slots. A client that stalls in a slot delays other large calls until
 * `recordTimeoutMs`, which is acceptable only where one slow call may delay all clients anyway.
 */
export class UploadSlots {
  private readonly count: number;
  private readonly holders = new Set<Wake>();
  private readonly waiters = new Set<Wake>();

  constructor({ unfinishedLimitBytes, recordLimitBytes }: ServerLimits) {
    // A record's size is unknown until its last fragment, so each slot must fit the largest record. Half of the memory
    // remains for the beginnings of the records that wait.
    const fitting = unfinishedLimitBytes / 2 / recordLimitBytes;
    this.count = fitting > 1 ? Math.floor(fitting) : 1;
  }

  /** Returns true if the connection has a slot now. Otherwise, the connection waits for one. */
  acquire(wake: Wake): boolean {
    if (this.holders.size < this.count) this.holders.add(wake);
    if (this.holders.has(wake)) return true;
    this.waiters.add(wake);
    return false;
  }

  /** Ends the connection's wait, or passes its slot to the connection that has waited longest. */
  release(wake: Wake): void {
    this.waiters.delete(wake);
    if (!this.holders.delete(wake)) return;
    const [next] = this.waiters;
    if (next === undefined) return;
    this.waiters.delete(next);
    this.holders.add(next);
    next();
  }
}
