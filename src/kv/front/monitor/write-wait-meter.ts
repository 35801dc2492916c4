import type { Clock } from "../../platform/ports.ts";
import { WAIT_CAUSES, type WaitCause, type WaitObserver, WRITE_WAITS } from "../../protocol/write-waits.ts";
import { ORDINARY_WAIT_MS } from "../policy.ts";
import type { TimeSpent } from "./time-spent.ts";

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;

/** Adds up how long writes have waited for each cause. The queues report periodically, so no write pays for it. */
export class WriteWaitMeter {
  readonly ofEngine: WaitObserver = this.newObserver();
  readonly ofUploads: WaitObserver = this.newObserver();
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly timeSpent: TimeSpent;
  private readonly totalsMs = new Map<WaitCause, number>();

  constructor(clock: Pick<Clock, "nowMs">, timeSpent: TimeSpent) {
    this.clock = clock;
    this.timeSpent = timeSpent;
  }

  /** What the engine's writes have waited for most of the last second, if anything. */
  get engineCause(): WaitCause | undefined {
    const nowMs = this.clock.nowMs();
    const isMain = (cause: WaitCause): boolean =>
      this.timeSpent.between(cause, nowMs - SECOND_MS, nowMs) > SECOND_MS / 2;
    return WAIT_CAUSES.find((cause) => cause !== "uploads" && isMain(cause));
  }

  totalSeconds(cause: WaitCause): number {
    return (this.totalsMs.get(cause) ?? 0) / SECOND_MS;
  }

  lastMinuteSeconds(cause: WaitCause): number {
    const nowMs = this.clock.nowMs();
    return this.timeSpent.between(cause, nowMs - MINUTE_MS, nowMs) / SECOND_MS;
  }

  /** Returns an observer that counts each moment once, for the first cause that is reported for it. */
  private newObserver(): WaitObserver {
    let countedUntilMs = Number.NEGATIVE_INFINITY;
    return (cause, waitedMs) => {
      if (WRITE_WAITS[cause].isOrdinary && waitedMs < ORDINARY_WAIT_MS) return;
      const nowMs = this.clock.nowMs();
      const fromMs = Math.max(nowMs - waitedMs, countedUntilMs);
      countedUntilMs = nowMs;
      this.totalsMs.set(cause, (this.totalsMs.get(cause) ?? 0) + nowMs - fromMs);
      this.timeSpent.note(cause, fromMs, nowMs);
    };
  }
}
