import type { Clock } from "../../platform/ports.ts";
import { TICK_MS } from "../policy.ts";

/** A tolerance for floating-point error, so that a timer that fires exactly on time counts its tick. */
const ROUNDING = 1e-6;

/** A timer that is overdue by this many ticks shows that the process was stalled. */
const STALL_TICKS = 2;

/** The receiver of ticks. */
export interface Ticking {
  /** @param isLate  whether the timer was overdue, so that the process may have been stalled during this tick */
  tick(isLate: boolean): void;
  /** Returns how many of the next ticks will only advance counters, and so need no timer. */
  quietTicks(): number;
}

/**
 * Generates ticks, but wakes the process only for ticks that have an effect. An idle server would otherwise wake a
 * hundred times a second.
 *
 * Before each input, `catchUp` delivers the skipped ticks, so the core behaves as if each had come on time. It never
 * delivers more ticks than the timer was set for: after a pause of the process, queued messages from peers must be read
 * before timeouts fire.
 */
export class Ticker {
  private readonly clock: Clock;
  private readonly ticking: Ticking;
  /** When the last tick was due. */
  private lastMs = 0;
  /** The number of ticks from `lastMs` until the timer fires. */
  private awaited = 0;
  private cancelTimer: (() => void) | null = null;
  private isStopped = true;

  constructor(clock: Clock, ticking: Ticking) {
    this.clock = clock;
    this.ticking = ticking;
  }

  start(): void {
    this.isStopped = false;
    this.lastMs = this.clock.nowMs();
    this.plan();
  }

  stop(): void {
    this.isStopped = true;
    this.cancelTimer?.();
  }

  /** Delivers the ticks that have become due since the last call. */
  catchUp(): void {
    if (this.isStopped) return;
    const nowMs = this.clock.nowMs();
    const passed = Math.floor((nowMs - this.lastMs) / TICK_MS + ROUNDING);
    if (passed <= 0) return;
    const counted = Math.min(passed, this.awaited);
    this.lastMs = passed > counted ? nowMs : this.lastMs + passed * TICK_MS;
    this.awaited -= counted;
    const isLate = passed - counted >= STALL_TICKS;
    for (let i = 0; i < counted; i++) this.ticking.tick(isLate);
  }

  /** Sets the timer for the next tick that has an effect. Call after any input that may have brought it forward. */
  plan(): void {
    if (this.isStopped) return;
    const ticks = this.ticking.quietTicks() + 1;
    if (this.cancelTimer !== null && this.awaited > 0 && this.awaited <= ticks) return;
    this.cancelTimer?.();
    this.awaited = ticks;
    const delayMs = this.lastMs + ticks * TICK_MS - this.clock.nowMs();
    this.cancelTimer = this.clock.after(Math.max(0, delayMs), () => {
      this.cancelTimer = null;
      this.catchUp();
      this.plan();
    });
  }
}
