import type { Clock } from "../../platform/ports.ts";
import type { TimeSpent } from "./time-spent.ts";

/** A listener for the end of the current turn of the event loop. */
export interface TurnEnder {
  /** @param nowMs the time at which this turn's responses are sent */
  endTurn(nowMs: number): void;
}

/**
 * The time of the current turn of the event loop. Reading a clock is a large part of the cost of a small
 * call, so the clock is read twice per turn instead of twice per call. The calls of a turn had all arrived
 * when it began, and their answers leave together when it ends.
 */
export class TurnClock {
  private readonly clock: Clock;
  private readonly timeSpent: TimeSpent | undefined;
  private beganMs = -1;
  private enders: TurnEnder[] = [];
  private readonly end = (): void => {
    const nowMs = this.clock.nowMs();
    const { enders } = this;
    this.timeSpent?.note("busy", this.beganMs, nowMs);
    this.beganMs = -1;
    this.enders = [];
    for (const ender of enders) ender.endTurn(nowMs);
  };

  /** @param timeSpent records long turns of the event loop */
  constructor(clock: Clock, timeSpent?: TimeSpent) {
    this.clock = clock;
    this.timeSpent = timeSpent;
  }

  /** When this turn began. */
  get nowMs(): number {
    if (this.beganMs < 0) {
      this.beganMs = this.clock.nowMs();
      this.clock.endOfTurn(this.end);
    }
    return this.beganMs;
  }

  /**
   * Like `nowMs`, but for a call that is finishing. If no call has begun in this turn, the turn ends in a microtask,
   * because `endOfTurn` would cost an extra iteration of the event loop for each batch of writes.
   */
  get endingMs(): number {
    if (this.beganMs < 0) {
      this.beganMs = this.clock.nowMs();
      void Promise.resolve().then(this.end);
    }
    return this.beganMs;
  }

  atEnd(ender: TurnEnder): void {
    this.enders.push(ender);
  }
}
