import type { Term } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import { LEADER_PAUSE_MS } from "../policy.ts";
import { BEGINNING_MS } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";

/**
 * Tracks log time: the number of milliseconds for which the cluster has had a leader. A leader continues from the last
 * time in its log, by its own monotonic clock; no wall clock is used. Between two leaders it stands still, so sessions
 * and leases can only live longer by a change of leader, never shorter.
 */
export class LogTime {
  private readonly clock: Clock;
  private readonly pauseMs: number;
  private baseMs: number | undefined;
  private since = 0;

  /** @param pauseMs  the most that log time advances between two calls of `poll` */
  constructor(clock: Clock, pauseMs: number = LEADER_PAUSE_MS) {
    this.clock = clock;
    this.pauseMs = pauseMs;
  }

  /**
   * Resumes log time from the applied state when this server becomes leader. Entries that are not applied yet may carry
   * a later time, which `follow` picks up.
   */
  lead({ hasTime, logTimeMs }: Pick<StateMachine, "hasTime" | "logTimeMs">): void {
    this.continueFrom(hasTime ? logTimeMs : undefined);
  }

  /**
   * Moves the leader's log time forward to that of the applied entries. Call after applying entries in `term`.
   * @returns true if this call started log time, because all earlier entries are applied and none had a timestamp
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

  /** Returns the current log time, or undefined until this leader knows whether the log already has timestamps. */
  nowMs(): number | undefined {
    return this.baseMs === undefined
      ? undefined
      : this.baseMs + Math.floor(this.passedMs(this.clock.nowMs()));
  }

  /** Keeps log time running. Call many times a second, because the time stops `pauseMs` after the last call. */
  poll(): void {
    if (this.baseMs === undefined) return;
    const nowMs = this.clock.nowMs();
    const passedMs = this.passedMs(nowMs);
    this.baseMs += Math.floor(passedMs);
    // Carry the fraction of a millisecond over to the next call.
    this.since = nowMs - (passedMs % 1);
  }

  private passedMs(nowMs: number): number {
    return Math.min(nowMs - this.since, this.pauseMs);
  }
}
