import { ProcessClock } from "./clock.ts";

/**
 * A process of the simulation, from its start to its end. All that happens to it comes through `enter`: its timers,
 * what the network brings, and what its disks have done. So it can be stopped for a while, as by SIGSTOP.
 */
export class SimulatedProcess extends ProcessClock {
  /** Resolves when the process ends, however that is. */
  readonly ended: Promise<void>;
  isPaused = false;
  private resolveEnded: () => void = () => {};
  private waiting: (() => void)[] = [];

  constructor(...clock: ConstructorParameters<typeof ProcessClock>) {
    super(...clock);
    this.ended = new Promise((resolve) => {
      this.resolveEnded = resolve;
    });
  }

  override enter(callback: () => void): void {
    if (this.isPaused && !this.hasEnded) this.waiting.push(callback);
    else super.enter(callback);
  }

  pause(): void {
    this.isPaused = true;
  }

  /** What came meanwhile happens now, one thing after the other. */
  resume(): void {
    this.isPaused = false;
    for (const callback of this.waiting.splice(0)) this.after(0, callback);
  }

  override end(): void {
    super.end();
    this.waiting = [];
    this.resolveEnded();
  }
}
