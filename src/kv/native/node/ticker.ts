import type { Clock } from "../../platform/ports.ts";

/** Time between two ticks of the consensus core. */
export const TICK_MS = 10;

/** A timer that is on time must not find its tick missing by the last digit of a sum. */
const ROUNDING = 1e-6;

/** What time is counted for. */
export interface Ticking {
  tick(): void;
  /** For how many ticks from now nothing happens but that they are counted. */
  quietTicks(): number;
}

/**
 * Counts time in ticks, and wakes the process only for ticks that have an effect: an idle server would
 * otherwise be woken a hundred times a second.
 *
 * `catchUp` before each input makes up for those that passed in between, so that to the core it is as if each
 * had come at its time. Never for more than were awaited, though: where the process stood still, the others'
 * messages of that time wait to be read, and must not come too late.
 */
export class Ticker {
  private readonly clock: Clock;
  private readonly ticking: Ticking;
  /** When the last tick was due. */
  private lastMs = 0;
  /** Ticks from then to the one that is awaited. */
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

  /** Counts the ticks that have passed. */
  catchUp(): void {
    if (this.isStopped) return;
    const nowMs = this.clock.nowMs();
    const passed = Math.floor((nowMs - this.lastMs) / TICK_MS + ROUNDING);
    if (passed <= 0) return;
    const counted = Math.min(passed, this.awaited);
    this.lastMs = passed > counted ? nowMs : this.lastMs + passed * TICK_MS;
    this.awaited -= counted;
    for (let i = 0; i < counted; i++) this.ticking.tick();
  }

  /** To be called when something has happened that may have made a tick matter earlier. */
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
