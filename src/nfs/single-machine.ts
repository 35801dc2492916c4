import { LogLimiter } from "../base/log-limiter.ts";
import { isLoopbackHost } from "../base/loopback-host.ts";

const REPORT_INTERVAL_MS = 60_000;

/**
 * Keeps a writable export to one other machine. The server has no lock manager, so a second machine would get every file
 * lock that the first one holds. An `admit` function shows how many machines it accepts only when they connect.
 */
export class SingleMachine {
  private readonly onError: (error: unknown) => void;
  private readonly reports = new LogLimiter(REPORT_INTERVAL_MS);
  /** It stays after its connections have closed, because Linux keeps the locks of a mount without a connection. */
  private address: string | undefined;

  constructor(onError: (error: unknown) => void) {
    this.onError = onError;
  }

  admits(address: string): boolean {
    if (isLoopbackHost(address)) return true;
    this.address ??= address;
    if (address === this.address) return true;
    if (this.reports.allows(performance.now(), "refused")) {
      const problem = `its file locks would not exclude ${this.address}, which can write to the same export`;
      this.onError(new Error(`refused ${address}: ${problem}; pass localLocks: true to accept that`));
    }
    return false;
  }
}
