import type { Clock } from "../../platform/ports.ts";

/** The time constant of the average. */
const AVERAGE_MS = 5_000;

/** The recent average of the number of requests and log entries that wait for the disk, like a load average. */
export class DiskWaits {
  private readonly clock: Pick<Clock, "nowMs">;
  private waiting = 0;
  private lastAverage = 0;
  private lastMs: number;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.clock = clock;
    this.lastMs = clock.nowMs();
  }

  get average(): number {
    const weightOfPast = Math.exp((this.lastMs - this.clock.nowMs()) / AVERAGE_MS);
    return this.waiting + (this.lastAverage - this.waiting) * weightOfPast;
  }

  /** Notes that the number of waiting requests has changed by this much. */
  add(change: number): void {
    this.lastAverage = this.average;
    this.lastMs = this.clock.nowMs();
    this.waiting += change;
  }
}
