import { timerDelay } from "../../base/timer-delay.ts";
import { onAbort } from "../../oncrpc/client/abort-watch.ts";
import type { Clock } from "./ports.ts";

type DeadlineClock = Pick<Clock, "nowMs" | "after">;

/** The time by which an operation must end, and the signal that can end it earlier. Creating one starts no timer. */
export class Deadline {
  readonly signal: AbortSignal | undefined;
  private readonly clock: DeadlineClock;
  private endMs: number;

  /** @param timeoutMs  the time from now. It can be infinite, but `race` and `withSignal` wait at most 24 days. */
  constructor(clock: DeadlineClock, timeoutMs: number, signal?: AbortSignal) {
    this.signal = signal;
    this.clock = clock;
    this.endMs = clock.nowMs() + timeoutMs;
  }

  /** The time that is left, or 0 if the deadline has passed. */
  get leftMs(): number {
    return Math.max(0, this.endMs - this.clock.nowMs());
  }

  /** True if no time is left. The signal does not affect it. */
  get hasPassed(): boolean {
    return this.clock.nowMs() >= this.endMs;
  }

  /** Settles like `work`, or resolves to undefined if the deadline or the signal comes first. The work continues. */
  race<Result>(work: Promise<Result>): Promise<Result | undefined> {
    const { clock, leftMs, signal } = this;
    return new Promise((resolve, reject) => {
      const stopWaiting = (): void => {
        cancelTimer();
        stopListening?.();
        resolve(undefined);
      };
      const cancelTimer = clock.after(timerDelay(leftMs), stopWaiting);
      const stopListening = signal && onAbort(signal, stopWaiting);
      void work.then(resolve, reject).then(stopWaiting);
      if (signal?.aborted) stopWaiting();
    });
  }

  /** Runs `work` with a signal that is aborted at the deadline, or together with the deadline's own signal. */
  async withSignal<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const { clock, leftMs, signal } = this;
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    const cancelTimer = clock.after(timerDelay(leftMs), abort);
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);
    try {
      return await work(controller.signal);
    } finally {
      cancelTimer();
      signal?.removeEventListener("abort", abort);
    }
  }

  /** Runs a wait that does not count towards the timeout, and moves the deadline by its duration. */
  async pauseFor<Result>(wait: () => Promise<Result>): Promise<Result> {
    const { leftMs } = this;
    try {
      return await wait();
    } finally {
      this.endMs = this.clock.nowMs() + leftMs;
    }
  }
}
