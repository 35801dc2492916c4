import type { LogIndex } from "../../../../raft/index.ts";
import { SLOW_DISK_TIMEOUTS } from "../../policy.ts";
import { Lag } from "./lag.ts";

/** The positions in the log that show whether the disk keeps up. */
export interface SyncProgress {
  readonly durableIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
}

/** Judges the log's disk by its recent syncs. Time is counted in sweeps, so a pause of the process is not blamed on it. */
export class SyncDelays {
  private readonly timeoutSweeps: number;
  private readonly quorumLag: Lag;
  private durableIndex: LogIndex = 0;
  /** The sweeps during which entries have been waiting without a sync ending. */
  private stalledSweeps = 0;
  /** The sweeps until the last late sync is forgotten. */
  private slowSweeps = 0;

  /** @param timeoutSweeps  the number of sweeps in an election timeout */
  constructor(timeoutSweeps: number) {
    this.timeoutSweeps = timeoutSweeps;
    this.quorumLag = new Lag(timeoutSweeps);
  }

  /** Whether a recent sync took more than an election timeout, or the disk has recently trailed the quorum. */
  get isSlow(): boolean {
    return this.slowSweeps > 0;
  }

  /** Whether the disk lacks entries that a quorum had stored an election timeout ago. */
  get trailsQuorum(): boolean {
    return this.quorumLag.isLate(this.durableIndex);
  }

  sweep({ durableIndex, lastIndex, commitIndex }: SyncProgress): void {
    const isStalled = durableIndex === this.durableIndex && durableIndex < lastIndex;
    this.stalledSweeps = isStalled ? this.stalledSweeps + 1 : 0;
    this.durableIndex = durableIndex;
    this.quorumLag.sample(commitIndex);
    const isLate = this.stalledSweeps > this.timeoutSweeps || this.trailsQuorum;
    this.slowSweeps = isLate ? SLOW_DISK_TIMEOUTS * this.timeoutSweeps : Math.max(0, this.slowSweeps - 1);
  }
}
