import { COLD_CACHED_READS, COLD_QUIET_MS, COLD_SLOW_READ_MS } from "../../policy.ts";

/** The counters of `getrusage` that show disk reads, and a clock. */
export interface DiskSigns {
  usage(): Pick<NodeJS.ResourceUsage, "majorPageFault" | "fsRead">;
  nowMs(): number;
  after(delayMs: number, callback: () => void): () => void;
}

const PROCESS_SIGNS: DiskSigns = {
  usage: () => process.resourceUsage(),
  nowMs: performance.now.bind(performance),
  after: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs).unref();
    return () => clearTimeout(timer);
  },
};

/** Detects whether reads of a mapped file wait for the disk. */
export class ColdMode {
  isOn = false;
  readonly nowMs: () => number;
  private readonly signs: DiskSigns;
  /** The counters at the last review, and the number of loads since then. */
  private usage: ReturnType<DiskSigns["usage"]>;
  private loads = 0;
  private cancelReview: () => void = () => {};

  constructor(signs: DiskSigns = PROCESS_SIGNS) {
    this.signs = signs;
    this.nowMs = signs.nowMs;
    this.usage = signs.usage();
  }

  /** Notes a read that began at `beganMs`, and returns the time. Only a slow read costs a system call. */
  noteRead(beganMs: number): number {
    const nowMs = this.nowMs();
    if (
      nowMs - beganMs > COLD_SLOW_READ_MS &&
      !this.isOn &&
      this.signs.usage().majorPageFault > this.usage.majorPageFault
    )
      this.stayOn();
    return nowMs;
  }

  /** Notes a read of the loader. The mode ends if so many of them find their pages in memory that it does not pay. */
  noteLoad(): void {
    this.loads += 1;
    if (this.isOn && this.loads >= COLD_CACHED_READS) this.review();
  }

  private stayOn(): void {
    this.isOn = true;
    this.loads = 0;
    this.usage = this.signs.usage();
    this.cancelReview = this.signs.after(COLD_QUIET_MS, () => this.review());
  }

  /** Ends the mode unless the process has read from a disk. Loads cause no faults, so read blocks count too. */
  private review(): void {
    const { majorPageFault, fsRead } = this.signs.usage();
    this.cancelReview();
    if (majorPageFault > this.usage.majorPageFault || fsRead > this.usage.fsRead) this.stayOn();
    else this.isOn = false;
  }
}
