import { memoryLimit } from "../../base/memory-limit.ts";
import { ownBytes } from "../../base/process-memory.ts";
import { PROCESS_MEMORY_SHARE } from "../policy.ts";

/** Large messages cannot fill the margin within this time. */
const MEASUREMENT_MS = 2;

/** Measures how much more memory the process can use, whatever holds the rest. */
export class FreeMemory {
  readonly limitBytes: number = memoryLimit.latest.bytes;
  /** The memory that always stays free. Messages can always use as much, so that garbage alone stops nothing. */
  readonly marginBytes: number = PROCESS_MEMORY_SHARE * this.limitBytes;
  private usedBytes = 0;
  private measuredMs = Number.NEGATIVE_INFINITY;

  /** The free memory beyond the margin. It can be negative. */
  get spareBytes(): number {
    const nowMs = performance.now();
    if (nowMs - this.measuredMs >= MEASUREMENT_MS) {
      this.measuredMs = nowMs;
      this.usedBytes = ownBytes();
    }
    return this.limitBytes - this.marginBytes - this.usedBytes;
  }
}
