import type { CallContext } from "../../../oncrpc/procedure.ts";
import { decodeXdr } from "../../../xdr/index.ts";
import type { Clock } from "../../platform/ports.ts";
import { type KvName, PROCEDURES, type Touched } from "../../protocol/procedures.ts";
import type { Outcome } from "./call-counter.ts";
import type { Reason, TimeSpent } from "./time-spent.ts";

/** A call that took long, and what it waited for. */
export interface SlowCall {
  readonly name: KvName;
  readonly touched: Touched;
  readonly peer: string;
  readonly outcome: Outcome;
  readonly ms: number;
  /** The rest of the time was spent on other servers, in the network, or on the machine's other work. */
  readonly spent: Readonly<Record<Reason, number>>;
  /** How many other calls were slow since the last report. */
  readonly others: number;
}

/** On an overloaded machine all calls are slow, and reporting each would slow them further. */
const PAUSE_MIN_MS = 1_000;
const PAUSE_MAX_MS = 300_000;

/** Reports slow calls: one a second at first, then less and less often while the slowness lasts. */
export class SlowCalls {
  private readonly clock: Clock;
  private readonly timeSpent: TimeSpent;
  private readonly tell: (call: SlowCall) => void;
  private toldMs = Number.NEGATIVE_INFINITY;
  private seenMs = Number.NEGATIVE_INFINITY;
  private pauseMs = PAUSE_MIN_MS;
  private others = 0;

  constructor(clock: Clock, timeSpent: TimeSpent, tell: (call: SlowCall) => void) {
    this.clock = clock;
    this.timeSpent = timeSpent;
    this.tell = tell;
  }

  readonly noted = (name: KvName, ms: number, outcome: Outcome, context: CallContext): void => {
    const nowMs = this.clock.nowMs();
    if (nowMs - this.seenMs > PAUSE_MAX_MS) this.pauseMs = PAUSE_MIN_MS;
    this.seenMs = nowMs;
    if (nowMs - this.toldMs < this.pauseMs) {
      this.others += 1;
      return;
    }
    if (nowMs - this.toldMs < PAUSE_MAX_MS) this.pauseMs = Math.min(PAUSE_MAX_MS, 2 * this.pauseMs);
    const { others, timeSpent } = this;
    this.toldMs = nowMs;
    this.others = 0;
    const of = (reason: Reason): number => timeSpent.between(reason, nowMs - ms, nowMs);
    const spent = { disk: of("disk"), busy: of("busy"), leaderless: of("leaderless") };
    this.tell({ name, touched: touchedBy(name, context), peer: context.peer, outcome, ms, spent, others });
  };
}

function touchedBy(name: KvName, { argBytes }: CallContext): Touched {
  const { call, touches } = PROCEDURES[name];
  return (touches as (args: unknown) => Touched)(decodeXdr<unknown>(call.args, argBytes));
}
