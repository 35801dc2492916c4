import type { LogIndex } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import { PROPOSAL_PERIOD_MS, PROPOSAL_WINDOW_MIN_BYTES } from "../policy.ts";

/**
 * Limits the leader's unapplied entries to what the cluster replicates in about a second. Entries commit in order,
 * so a lease renewal can overtake bulk writes only while they wait outside the log.
 */
export class ProposalWindow {
  unappliedBytes = 0;
  private readonly clock: Clock;
  private batches: { readonly lastIndex: LogIndex; readonly bytes: number }[] = [];
  private period = 0;
  private periodBytes = 0;
  private previousPeriodBytes = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * Whether a write fits behind `batchBytes` of other new writes. A large write fits if the log is nearly idle.
   * @param limitBytes  no write fits behind this many unapplied bytes, however fast the cluster replicates
   */
  fits(bytes: number, batchBytes: number, limitBytes: number): boolean {
    const aheadBytes = this.unappliedBytes + batchBytes;
    if (aheadBytes >= limitBytes) return false;
    if (aheadBytes < PROPOSAL_WINDOW_MIN_BYTES) return true;
    this.advancePeriod();
    return aheadBytes + bytes <= this.periodBytes + this.previousPeriodBytes;
  }

  proposed(lastIndex: LogIndex, bytes: number): void {
    this.batches.push({ lastIndex, bytes });
    this.unappliedBytes += bytes;
  }

  /** Records that the entry at `index` was applied. Returns whether that freed space in the window. */
  applied(index: LogIndex): boolean {
    const oldest = this.batches[0];
    if (oldest === undefined || oldest.lastIndex > index) return false;
    this.batches.shift();
    this.unappliedBytes -= oldest.bytes;
    this.advancePeriod();
    this.periodBytes += oldest.bytes;
    return true;
  }

  clear(): void {
    this.batches = [];
    this.unappliedBytes = 0;
  }

  private advancePeriod(): void {
    const period = Math.floor(this.clock.nowMs() / PROPOSAL_PERIOD_MS);
    if (period === this.period) return;
    this.previousPeriodBytes = period === this.period + 1 ? this.periodBytes : 0;
    this.periodBytes = 0;
    this.period = period;
  }
}
