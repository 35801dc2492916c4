import { randomBytes, randomInt } from "node:crypto";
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
  // Unlike `randomBytes`, `randomInt` draws from a buffer. Every long poll needs a number.
  identifier: () => randomInt(2 ** 21) * TWO_32 + randomInt(TWO_32) || 1,
  bytes: (count) => randomBytes(count),
};

/** Resolves after the event loop has processed pending I/O. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
