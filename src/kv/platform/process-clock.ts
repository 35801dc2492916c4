import type { Clock } from "./ports.ts";

interface ProcessClock extends Pick<Clock, "nowMs" | "after"> {
  /** Calls `check` periodically, without keeping the process alive. Returns a function that stops it. */
  every(periodMs: number, check: () => void): () => void;
}

/** The monotonic clock and the timers of the process, for code that does not run in the simulator. */
export const processClock: ProcessClock = {
  nowMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
  every(periodMs, check) {
    const timer = setInterval(check, periodMs).unref();
    return () => clearInterval(timer);
  },
};

/** Like `processClock`, but its timers do not keep the process alive. */
export const backgroundClock: Pick<Clock, "nowMs" | "after"> = {
  nowMs: processClock.nowMs,
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs).unref();
    return () => clearTimeout(timer);
  },
};
