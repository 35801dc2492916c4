import type { Clock } from "../../platform/ports.ts";
import { LULL_MS, LULL_WAIT_MAX_MS } from "../policy.ts";

/**
 * Waits for the end of a burst of responses. One write can answer the polls of many caches in a process. Sending a
 * cache's next request takes longer than applying a response, so it must not delay the caches that are still waiting.
 */
export class Lull {
  private readonly clock: Pick<Clock, "nowMs" | "after">;
  private readonly waiting: (() => void)[] = [];
  private deadlineMs = 0;
  private cancelTimer: (() => void) | undefined;

  constructor(clock: Pick<Clock, "nowMs" | "after">) {
    this.clock = clock;
  }

  /** Resolves when nobody else has called for `LULL_MS`, or after about `LULL_WAIT_MAX_MS`. */
  wait(): Promise<void> {
    return new Promise((resolve) => {
      const nowMs = this.clock.nowMs();
      if (this.waiting.push(resolve) === 1) this.deadlineMs = nowMs + LULL_WAIT_MAX_MS;
      this.cancelTimer?.();
      if (nowMs >= this.deadlineMs) this.release();
      else this.cancelTimer = this.clock.after(LULL_MS, this.release);
    });
  }

  private readonly release = (): void => {
    for (const resolve of this.waiting.splice(0)) resolve();
  };
}
