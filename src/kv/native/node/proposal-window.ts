import type { LogIndex } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import {
  PROPOSAL_PERIOD_MS,
  PROPOSAL_WINDOW_MAX_READS,
  PROPOSAL_WINDOW_MIN_BYTES,
  PROPOSAL_WINDOW_MIN_READS,
} from "../policy.ts";

/** What log entries cost: their size, and the records that applying them may have to read from the disk. */
export interface EntryCost {
  readonly bytes: number;
  readonly reads: number;
}

/**
 * Limits the leader's unapplied entries to what the cluster replicates and applies in about a second. Entries commit in
 * order, so a lease renewal can overtake costly writes only while they wait outside the log.
 */
export class ProposalWindow {
  private readonly bytes: Workload;
  private readonly reads: Workload;
  private batches: { readonly lastIndex: LogIndex; readonly cost: EntryCost }[] = [];

  constructor(clock: Clock) {
    this.bytes = new Workload(clock, PROPOSAL_WINDOW_MIN_BYTES, Number.POSITIVE_INFINITY);
    this.reads = new Workload(clock, PROPOSAL_WINDOW_MIN_READS, PROPOSAL_WINDOW_MAX_READS);
  }

  get unappliedBytes(): number {
    return this.bytes.unapplied;
  }

  /** Whether a write fits behind a batch of other new writes. A costly write fits if the log is nearly idle. */
  fits(bytes: number, reads: number, batch: EntryCost): boolean {
    return this.bytes.fits(bytes, batch.bytes) && (reads === 0 || this.reads.fits(reads, batch.reads));
  }

  proposed(lastIndex: LogIndex, cost: EntryCost): void {
    this.batches.push({ lastIndex, cost });
    this.bytes.unapplied += cost.bytes;
    this.reads.unapplied += cost.reads;
  }

  /** Records that the entry at `index` was applied. Returns whether that freed space in the window. */
  applied(index: LogIndex): boolean {
    const oldest = this.batches[0];
    if (oldest === undefined || oldest.lastIndex > index) return false;
    this.batches.shift();
    this.bytes.applied(oldest.cost.bytes);
    if (oldest.cost.reads > 0) this.reads.applied(oldest.cost.reads);
    return true;
  }

  clear(): void {
    this.batches = [];
    this.bytes.unapplied = 0;
    this.reads.unapplied = 0;
  }
}

/** One kind of cost: how much of it is in the log, and how much has been applied recently. */
class Workload {
  unapplied = 0;
  private readonly clock: Clock;
  private readonly least: number;
  private readonly most: number;
  private period = 0;
  private periodAmount = 0;
  private previousPeriodAmount = 0;

  /** The limit stays between `least` and `most`, whatever the recent speed. */
  constructor(clock: Clock, least: number, most: number) {
    this.clock = clock;
    this.least = least;
    this.most = most;
  }

  fits(amount: number, batchAmount: number): boolean {
    const ahead = this.unapplied + batchAmount;
    if (ahead < this.least) return true;
    this.advancePeriod();
    return ahead + amount <= Math.min(this.periodAmount + this.previousPeriodAmount, this.most);
  }

  applied(amount: number): void {
    this.unapplied -= amount;
    this.advancePeriod();
    this.periodAmount += amount;
  }

  private advancePeriod(): void {
    const period = Math.floor(this.clock.nowMs() / PROPOSAL_PERIOD_MS);
    if (period === this.period) return;
    this.previousPeriodAmount = period === this.period + 1 ? this.periodAmount : 0;
    this.periodAmount = 0;
    this.period = period;
  }
}
