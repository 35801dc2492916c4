/** Growth below this size is too little to be blamed for a rise of the measured memory. It is also the rise that counts. */
const NOISE_BYTES = 1 << 20;
/** A share grows by this much before it is judged. Keys take their memory in chunks of 1 MiB, and fill them later. */
const STEP_BYTES = 4 << 20;

export interface GrowthReading {
  /** The use of this share. */
  readonly usedBytes: number;
  readonly measuredBytes: number;
  /** The memory of all connections and long polls. */
  readonly clientBytes: number;
}

/**
 * How far a share may grow while a server's memory is short: step by step, as long as the measured memory does not
 * rise with it. The allocator rarely returns memory to the system, so the measurement can stay high after a burst,
 * although much of that memory is free for reuse. A share that has been stopped tries again when clients have left.
 */
export class GrowthAllowance {
  /** The share's use at the start of the current step. */
  private baseBytes: number;
  /** The highest measurement, and the highest one for which this share's growth is not to blame. */
  private peakBytes: number;
  private blamelessBytes: number;
  /** The most memory that clients have had since the share last tried again. */
  private mostClientBytes = 0;
  /** The share's use when the process ran out of its margin. It is undefined while there is a margin. */
  private stoppedAtBytes: number | undefined;

  constructor(usedBytes: number, measuredBytes: number) {
    this.baseBytes = usedBytes;
    this.peakBytes = measuredBytes;
    this.blamelessBytes = measuredBytes;
  }

  get limitBytes(): number {
    const stepEndBytes = this.baseBytes + STEP_BYTES;
    return Math.min(stepEndBytes, this.stoppedAtBytes ?? stepEndBytes) + NOISE_BYTES;
  }

  /** @param hasMargin  whether the process has room for a step. Without it, even the current step ends. */
  update({ usedBytes, measuredBytes, clientBytes }: GrowthReading, hasMargin: boolean): void {
    if (hasMargin) this.stoppedAtBytes = undefined;
    else this.stoppedAtBytes ??= usedBytes;
    const grownBytes = usedBytes - this.baseBytes;
    this.peakBytes = Math.max(this.peakBytes, measuredBytes);
    this.mostClientBytes = Math.max(this.mostClientBytes, clientBytes);
    if (clientBytes <= this.mostClientBytes - STEP_BYTES) {
      this.mostClientBytes = clientBytes;
      this.blamelessBytes = this.peakBytes;
    }
    const wasFree = this.peakBytes - this.blamelessBytes < NOISE_BYTES;
    if (grownBytes < NOISE_BYTES) this.blamelessBytes = this.peakBytes;
    else if (grownBytes >= STEP_BYTES && wasFree && hasMargin) this.baseBytes = usedBytes;
  }
}
