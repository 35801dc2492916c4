import type { WaitClock } from "../../base/wait-queue.ts";

/** The clock of a server's queues. Its timers do not keep the process alive. */
export const SERVER_CLOCK: WaitClock = {
  after: (delayMs, callback) => setTimeout(callback, delayMs).unref(),
  endOfTurn: (callback) => process.nextTick(callback),
};
