import type { CallContext } from "../../../oncrpc/procedure.ts";
import type { Clock } from "../../platform/ports.ts";
import { touchedBy } from "../../protocol/call-text.ts";
import type { Touched } from "../../protocol/procedure-row.ts";
import { type KvName, PROCEDURES } from "../../protocol/procedures.ts";
import { WAIT_CAUSES, type WaitCause } from "../../protocol/write-waits.ts";
import type { Outcome } from "./call-counter.ts";
import type { AnyReason, Reason, TimeSpent } from "./time-spent.ts";

/** A call that took long, and what it waited for. */
export interface SlowCall {
  readonly name: KvName;
  readonly touched: Touched;
  readonly peer: string;
  readonly outcome: Outcome;
  readonly ms: number;
  /** Milliseconds of waiting, by cause. The rest was spent on other servers, the network or other processes. */
  readonly spent: Readonly<Record<Reason, number>>;
  /** For a write, the milliseconds for which writes were held back meanwhile, by cause. */
  readonly held: readonly (readonly [cause: WaitCause, ms: number])[];
  /** How many other calls were slow since the last report. */
  readonly others: number;
}

/** The minimum time between reports. Under overload all calls are slow, and reporting each would slow them further. */
const REPORT_PAUSE_MIN_MS = 1_000;
const REPORT_PAUSE_MAX_MS = 300_000;

/** Reports slow calls: one a second at first, then less and less often while the slowness lasts. */
export class SlowCalls {
  private readonly clock: Clock;
  private readonly timeSpent: TimeSpent;
  private readonly report: (call: SlowCall) => void;
  private reportedMs = Number.NEGATIVE_INFINITY;
  private seenMs = Number.NEGATIVE_INFINITY;
  private pauseMs = REPORT_PAUSE_MIN_MS;
  private others = 0;

  constructor(clock: Clock, timeSpent: TimeSpent, report: (call: SlowCall) => void) {
    this.clock = clock;
    this.timeSpent = timeSpent;
    this.report = report;
  }

  readonly noted = (name: KvName, ms: number, outcome: Outcome, context: CallContext): void => {
    const nowMs = this.clock.nowMs();
    if (nowMs - this.seenMs > REPORT_PAUSE_MAX_MS) this.pauseMs = REPORT_PAUSE_MIN_MS;
    this.seenMs = nowMs;
    if (nowMs - this.reportedMs < this.pauseMs) {
      this.others += 1;
      return;
    }
    if (nowMs - this.reportedMs < REPORT_PAUSE_MAX_MS)
      this.pauseMs = Math.min(REPORT_PAUSE_MAX_MS, 2 * this.pauseMs);
    const { others, timeSpent } = this;
    this.reportedMs = nowMs;
    this.others = 0;
    const of = (reason: AnyReason): number => timeSpent.between(reason, nowMs - ms, nowMs);
    const isWrite = PROCEDURES[name].route === "log";
    // A write does not wait for the reads of other calls.
    const disk = isWrite ? of("disk") : Math.max(of("disk"), of("diskReads"));
    const spent = { disk, busy: of("busy"), leaderless: of("leaderless") };
    const held = isWrite ? WAIT_CAUSES.map((cause) => [cause, of(cause)] as const) : [];
    this.report({
      name,
      touched: touchedBy(name, context),
      peer: context.peer,
      outcome,
      ms,
      spent,
      held,
      others,
    });
  };
}
