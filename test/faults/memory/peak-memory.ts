import { anonymousBytes } from "../../support/process-memory.ts";

export const MIB: number = 2 ** 20;
const SAMPLE_INTERVAL_MS = 20;

/** The highest anonymous memory of a program. The kernel records no such peak, so this samples, and can miss a short one. */
export class PeakMemory {
  private bytes = 0;
  private timer: NodeJS.Timeout | undefined;

  get mib(): number {
    return Math.round(this.bytes / MIB);
  }

  /** Samples this process from now on. The peak of earlier processes is kept. */
  follow(pid: number): void {
    this.stop();
    this.timer = setInterval(() => {
      this.bytes = Math.max(this.bytes, anonymousBytes(pid));
    }, SAMPLE_INTERVAL_MS).unref();
  }

  stop(): void {
    clearInterval(this.timer);
  }
}
