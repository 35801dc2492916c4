import type { LogIndex } from "../../../../raft/index.ts";
import { SLOW_DISK_TIMEOUTS } from "../../policy.ts";
import { Lag } from "./lag.ts";

/** The positions in the log that show whether the disk keeps up. */
export interface SyncProgress {
  readonly durableIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
}

/** Judges the log's disk by its recent syncs. Time is counted in polls, so a pause of the process is not blamed on it. */
export class SyncDelays {
  private readonly timeoutPolls: number;
  private readonly quorumLag: Lag;
  private durableIndex: LogIndex = 0;
  /** The polls during which entries have been waiting without a sync ending. */
  private stalledPolls = 0;
  /** The polls until the last late sync is forgotten. */
  private slowPolls = 0;

  /** @param timeoutPolls  the number of polls in an election timeout */
  constructor(timeoutPolls: number) {
    this.timeoutPolls = timeoutPolls;
    this.quorumLag = new Lag(timeoutPolls);
  }

  /** Whether a recent sync took more than an election timeout, or the disk has recently trailed the quorum. */
  get isSlow(): boolean {
    return this.slowPolls > 0;
  }

  /** Whether the disk lacks entries that a quorum had stored an election timeout ago. */
  get trailsQuorum(): boolean {
    return this.quorumLag.isLate(this.durableIndex);
  }

  poll({ durableIndex, lastIndex, commitIndex }: SyncProgress): void {
    const isStalled = durableIndex === this.durableIndex && durableIndex < lastIndex;
    this.stalledPolls = isStalled ? this.stalledPolls + 1 : 0;
    this.durableIndex = durableIndex;
    this.quorumLag.sample(commitIndex);
    const isLate = this.stalledPolls > this.timeoutPolls || this.trailsQuorum;
    this.slowPolls = isLate ? SLOW_DISK_TIMEOUTS * this.timeoutPolls : Math.max(0, this.slowPolls - 1);
  }
}
