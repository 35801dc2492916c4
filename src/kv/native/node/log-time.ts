import type { Term } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import { BEGINNING_MS } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";

/**
 * A leader may stand still for longer than this, since its process or the whole machine was paused. During
 * that time it cannot hear of its clients: what others sent meanwhile waits to be read. So that time does not
 * count.
 */
const PAUSE_MS = 500;

/**
 * Time as the replicated log tells it: milliseconds for which the cluster has had a leader. A leader
 * continues from the last time in its log, by its own monotonic clock; nobody's wall clock is asked. Between
 * two leaders it stands still, so sessions and leases can only live longer by a change of leader, never
 * shorter.
 */
export class LogTime {
  private readonly clock: Clock;
  private readonly pauseMs: number;
  private baseMs: number | undefined;
  private since = 0;

  /** @param pauseMs  where the time between two beats is longer, the rest of it does not count */
  constructor(clock: Clock, pauseMs: number = PAUSE_MS) {
    this.clock = clock;
    this.pauseMs = pauseMs;
  }

  /**
   * This server begins to lead. An entry that it has not applied yet may have a later time, or the first one.
   */
  lead({ hasTime, logTimeMs }: Pick<StateMachine, "hasTime" | "logTimeMs">): void {
    this.continueFrom(hasTime ? logTimeMs : undefined);
  }

  /**
   * This server leads in `term`, and has applied more.
   * @returns true when time has begun by that: all that there was before is applied, and none of it had a
   *   time
   */
  follow(machine: Pick<StateMachine, "hasTime" | "logTimeMs" | "appliedTerm">, term: Term): boolean {
    const isBeginning = !machine.hasTime && machine.appliedTerm === term && this.baseMs === undefined;
    if (isBeginning) this.continueFrom(BEGINNING_MS);
    else if (machine.hasTime && machine.logTimeMs > (this.nowMs() ?? -1))
      this.continueFrom(machine.logTimeMs);
    return isBeginning;
  }

  private continueFrom(logTimeMs: number | undefined): void {
    this.baseMs = logTimeMs;
    this.since = this.clock.nowMs();
  }

  /** undefined: as long as it is not known whether time has begun. */
  nowMs(): number | undefined {
    return this.baseMs === undefined
      ? undefined
      : this.baseMs + Math.floor(this.passedMs(this.clock.nowMs()));
  }

  /** To be called many times a second: for longer than `pauseMs` time does not go on without it. */
  beat(): void {
    if (this.baseMs === undefined) return;
    const nowMs = this.clock.nowMs();
    const passedMs = this.passedMs(nowMs);
    this.baseMs += Math.floor(passedMs);
    // The part of a millisecond counts with the next beat.
    this.since = nowMs - (passedMs % 1);
  }

  private passedMs(nowMs: number): number {
    return Math.min(nowMs - this.since, this.pauseMs);
  }
}
