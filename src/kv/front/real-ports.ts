import { randomBytes } from "node:crypto";
import type { Clock, Random } from "../platform/ports.ts";
import { processClock } from "../platform/process-clock.ts";

const TWO_32 = 0x1_0000_0000;

/** The monotonic clock and the timers of the process. */
export const realClock: Clock = {
  nowMs: processClock.nowMs,
  timeOfDayMs: () => Date.now(),
  after: processClock.after,
  endOfTurn(callback) {
    setImmediate(callback);
  },
};

/** Returns the total time for which the event loop has been busy. */
export function busyMs(): number {
  return performance.eventLoopUtilization().active;
}

/** The random numbers of the operating system. */
export const realRandom: Random = {
  identifier() {
    const bytes = randomBytes(8);
    return (bytes.readUInt32BE(0) >>> 11) * TWO_32 + bytes.readUInt32BE(4) || 1;
  },
  bytes: (count) => randomBytes(count),
};

/** Resolves after the event loop has processed pending I/O. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
