/** A timer that is late by less than this shows only ordinary load. */
const STALL_MIN_MS = 1000;

/** A period in which the process was blocked, for example by a synchronous handler, and so could serve no peer. */
export class Stall {
  private readonly durationMs: number;
  private readonly endMs: number;

  constructor(durationMs: number, endMs: number) {
    this.durationMs = durationMs;
    this.endMs = endMs;
  }

  /** Moves the start of a timeout forward, so that the stall does not count towards it. */
  postpone(sinceMs: number): number {
    return Math.min(sinceMs + this.durationMs, this.endMs);
  }
}

/** Detects stalls from the lateness of a periodic timer. */
export class StallDetector {
  private readonly intervalMs: number;
  private lastTickMs: number = performance.now();

  constructor(intervalMs: number) {
    this.intervalMs = intervalMs;
  }

  /** Records that the timer has fired. Returns the stall that delayed it, if there was one. */
  tick(nowMs: number): Stall | undefined {
    const lateMs = nowMs - this.lastTickMs - this.intervalMs;
    this.lastTickMs = nowMs;
    return lateMs > STALL_MIN_MS ? new Stall(lateMs, nowMs) : undefined;
  }
}
