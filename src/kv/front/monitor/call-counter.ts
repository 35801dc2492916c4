import { type CallContext, type CallObserver, Unanswered } from "../../../oncrpc/procedure.ts";
import { KvStatus } from "../../gen/kv.ts";
import { type KvName, PROCEDURES } from "../../protocol/procedures.ts";
import { statusOfAnswer } from "../../protocol/refusal.ts";
import { SLOW_CALL_MS } from "../policy.ts";
import { countRefusal, countServed } from "./client-activity.ts";
import { MONITORING_PROCEDURES } from "./figures.ts";
import { Histogram } from "./histogram.ts";
import type { TurnClock, TurnEnder } from "./turn-clock.ts";

export type Outcome = KvStatus | Unanswered;

/** The outcomes of calls, with their display names. */
const OUTCOMES: readonly (readonly [Outcome, string])[] = [
  ...Object.entries(KvStatus).map(([name, status]) => [status, name.replace("KV_", "")] as const),
  [Unanswered.REFUSED, "REFUSED"],
  [Unanswered.FAILED, "FAILED"],
  // KV_GONE has the name GONE.
  [Unanswered.GONE, "ABANDONED"],
];
/** The indexes in `counts` of outcomes that have no status. */
const PLACES: Readonly<Record<Unanswered, number>> = { refused: 61, failed: 62, gone: 63 };

/** The outcomes of calls that the server has not served. */
const REFUSALS: ReadonlySet<Outcome> = new Set([
  KvStatus.KV_BUSY,
  KvStatus.KV_NO_SPACE,
  KvStatus.KV_UNAVAILABLE,
  KvStatus.KV_UNCERTAIN,
  Unanswered.REFUSED,
  Unanswered.FAILED,
]);

/** Called for each slow call, except for procedures that are meant to wait. */
export type SlowListener = (name: KvName, ms: number, outcome: Outcome, context: CallContext) => void;

/** Counts and times the calls of one procedure. Long polls and monitoring calls are not timed. */
export class CallCounter implements CallObserver, TurnEnder {
  readonly name: KvName;
  readonly times: Histogram = new Histogram();
  private readonly counts = new Float64Array(64);
  private readonly turns: TurnClock;
  private readonly onSlow: SlowListener;
  private readonly isTimed: boolean;
  /**
   * The start time and number of the calls that ended in this event loop turn. Calls that start together are timed as a
   * group.
   */
  private beganMs = 0;
  private ending = 0;
  private earlier: { readonly beganMs: number; readonly count: number }[] = [];

  constructor(name: KvName, turns: TurnClock, onSlow: SlowListener) {
    this.name = name;
    this.turns = turns;
    this.onSlow = onSlow;
    this.isTimed = PROCEDURES[name].waitMs === undefined && !MONITORING_PROCEDURES.has(name);
  }

  began(): number {
    return this.isTimed ? this.turns.nowMs : 0;
  }

  ended(beganMs: number, result: unknown, context: CallContext): void {
    const outcome = typeof result === "string" ? (result as Unanswered) : statusOfAnswer(result);
    this.counts[placeOf(outcome)]! += 1;
    if (outcome !== KvStatus.KV_OK && REFUSALS.has(outcome)) countRefusal(context);
    else if (outcome !== Unanswered.GONE) countServed(context);
    if (!this.isTimed) return;
    const ms = this.turns.endingMs - beganMs;
    if (ms > SLOW_CALL_MS) this.onSlow(this.name, ms, outcome, context);
    if (this.ending === 0) this.turns.atEnd(this);
    else if (beganMs !== this.beganMs) {
      this.earlier.push({ beganMs: this.beganMs, count: this.ending });
      this.ending = 0;
    }
    this.beganMs = beganMs;
    this.ending += 1;
  }

  endTurn(nowMs: number): void {
    for (const { beganMs, count } of this.earlier) this.times.observe(nowMs - beganMs, count);
    if (this.earlier.length > 0) this.earlier = [];
    this.times.observe(nowMs - this.beganMs, this.ending);
    this.ending = 0;
  }

  /** The number of calls for each outcome. */
  *byOutcome(): Generator<readonly [outcome: Outcome, text: string, count: number]> {
    for (const [outcome, text] of OUTCOMES) {
      const count = this.counts[placeOf(outcome)]!;
      // Report FAILED even at 0, because Prometheus sees no increase in a series that begins at 1.
      if (count > 0 || text === "FAILED") yield [outcome, text, count];
    }
  }
}

function placeOf(outcome: Outcome): number {
  return typeof outcome === "number" ? outcome : PLACES[outcome];
}
