import type { LogIndex } from "../../../../raft/index.ts";

/**
 * Detects lag: a log index is late if it has not reached the target index that was recorded a fixed
 * number of samples ago.
 */
export class Lag {
  /** The goals of the recent samples, oldest first. */
  private readonly goals: LogIndex[];

  constructor(samples: number) {
    this.goals = new Array<LogIndex>(samples + 1).fill(0);
  }

  sample(goal: LogIndex): void {
    this.goals.shift();
    this.goals.push(goal);
  }

  isLate(position: LogIndex): boolean {
    return position < this.goals[0]!;
  }
}
