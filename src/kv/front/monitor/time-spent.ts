import type { WaitCause } from "../../protocol/write-waits.ts";
import { NOTED_WAIT_MS } from "../policy.ts";

/** What can keep a call waiting at the server that was called. */
export type Reason = "disk" | "busy" | "leaderless";
/** The same, and what can keep only reads or only writes waiting. */
export type AnyReason = Reason | "diskReads" | WaitCause;

interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Enough for the reports of a minute in which writes wait. */
const KEPT = 1_024;

/**
 * Records when and why the server recently waited. A slow call is explained by looking up its time span here,
 * so nothing needs to be recorded for each call, nearly all of which are fast.
 */
export class TimeSpent {
  private readonly intervals: { [Key in AnyReason]?: Interval[] } = {};
  /** The start time of each wait in progress. */
  private readonly since: { [Key in AnyReason]?: number | undefined } = {};

  /** Starts a wait that lasts until `ends`. It also counts for calls that time out before then. */
  begins(reason: AnyReason, nowMs: number): void {
    this.since[reason] ??= nowMs;
  }

  ends(reason: AnyReason, nowMs: number): void {
    const fromMs = this.since[reason];
    this.since[reason] = undefined;
    if (fromMs !== undefined) this.note(reason, fromMs, nowMs);
  }

  note(reason: AnyReason, fromMs: number, toMs: number): void {
    if (toMs - fromMs < NOTED_WAIT_MS) return;
    this.intervals[reason] ??= [];
    const intervals = this.intervals[reason];
    const continued = intervals.at(-1)?.toMs === fromMs ? intervals.pop() : undefined;
    intervals.push({ fromMs: continued?.fromMs ?? fromMs, toMs });
    if (intervals.length > 2 * KEPT) intervals.splice(0, KEPT);
  }

  /** How long the server waited for `reason` between two moments. */
  between(reason: AnyReason, fromMs: number, toMs: number): number {
    let sum = Math.max(0, toMs - Math.max(fromMs, this.since[reason] ?? toMs));
    for (const interval of this.intervals[reason] ?? [])
      sum += Math.max(0, Math.min(toMs, interval.toMs) - Math.max(fromMs, interval.fromMs));
    return sum;
  }
}
