import { Violation } from "./violations.ts";

/** An amount of simulated work. It is counted and not timed, so a seed does the same work on every machine. */
export interface Work {
  /** Events of the simulated clock: messages, disk operations and timers. */
  readonly steps: number;
  /** The size of all messages. */
  readonly bytes: number;
}

/** The storm ends early when either amount is used. Only runs with extreme calls come close to this many bytes. */
export const STORM_BUDGET: Work = { steps: 200_000, bytes: 64 << 20 };

/** The total size of the stores that a run may reopen to check their checkpoints. */
const REOPEN_LIMIT_BYTES = 256 << 20;
/** A whole run fails if it needs more than this multiple of the storm's budget. */
const RUN_FACTOR = 20;

/** Counts the work of one run, and bounds it. */
export class WorkBudget {
  private readonly used = { steps: 0, bytes: 0 };
  private readonly storm: Work;
  private reopenedBytes = 0;

  constructor(storm: Work) {
    this.storm = storm;
  }

  /** Whether the faults and the extreme calls must end. */
  get isSpent(): boolean {
    return this.exceeds(1);
  }

  /** Counts the reopening of a store, or returns false if it would exceed the limit. */
  takeReopening(storeBytes: number): boolean {
    if (this.reopenedBytes + storeBytes > REOPEN_LIMIT_BYTES) return false;
    this.reopenedBytes += storeBytes;
    return true;
  }

  countBytes(bytes: number): void {
    this.used.bytes += bytes;
  }

  /** @throws Violation if the run has exceeded its limit */
  countStep(): void {
    const { used } = this;
    used.steps += 1;
    if (this.exceeds(RUN_FACTOR))
      throw new Violation(`the run has not ended after ${used.steps} steps and ${used.bytes} bytes`);
  }

  private exceeds(factor: number): boolean {
    const { used, storm } = this;
    return used.steps > factor * storm.steps || used.bytes > factor * storm.bytes;
  }
}
