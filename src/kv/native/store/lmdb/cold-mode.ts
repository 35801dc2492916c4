import { COLD_QUIET_MS, COLD_SLOW_READ_MS } from "../../policy.ts";

/** The counters of `getrusage` that show disk reads, and a clock. */
export interface DiskSigns {
  usage(): Pick<NodeJS.ResourceUsage, "majorPageFault" | "fsRead">;
  nowMs(): number;
  after(delayMs: number, callback: () => void): unknown;
}

const PROCESS_SIGNS: DiskSigns = {
  usage: () => process.resourceUsage(),
  nowMs: performance.now.bind(performance),
  after: (delayMs, callback) => setTimeout(callback, delayMs).unref(),
};

/** Detects whether reads of a mapped file wait for the disk (ADR 60). */
export class ColdMode {
  isOn = false;
  readonly nowMs: () => number;
  private readonly signs: DiskSigns;
  private faults: number;

  constructor(signs: DiskSigns = PROCESS_SIGNS) {
    this.signs = signs;
    this.nowMs = signs.nowMs;
    this.faults = signs.usage().majorPageFault;
  }

  /** Notes a read that began at `beganMs`, and returns the time. Only a slow read costs a system call. */
  noteRead(beganMs: number): number {
    const nowMs = this.nowMs();
    if (nowMs - beganMs > COLD_SLOW_READ_MS && !this.isOn && this.signs.usage().majorPageFault > this.faults)
      this.stayOn();
    return nowMs;
  }

  /** Keeps the mode on until the process stops reading from disks. Loads cause no faults, so read blocks count too. */
  private stayOn(): void {
    this.isOn = true;
    const before = this.signs.usage();
    this.signs.after(COLD_QUIET_MS, () => {
      const { majorPageFault, fsRead } = this.signs.usage();
      this.faults = majorPageFault;
      if (majorPageFault > before.majorPageFault || fsRead > before.fsRead) this.stayOn();
      else this.isOn = false;
    });
  }
}
