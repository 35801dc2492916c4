import { timerDelay } from "../../../base/timer-delay.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import type { KvPutOk } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { KvCancelledError, type KvError, KvUncertainError } from "../errors.ts";
import { QUEUE_SHARE } from "../policy.ts";
import { queueTimeoutError } from "./call-queue.ts";
import { areCallsObserved, CallReport, WAIT } from "./call-report.ts";

/** Sends a put or a delete. `limits` replace the caller's timeout and signal. */
export type KeyWrite<Result> = (limits: KvCallOptions) => Promise<Result>;

/** A way to send unconditional puts together. */
export interface SeriesKind {
  /** It is equal for the puts that can share a series, because they give the key the same expiry. */
  readonly expiry: string;
  /** Returns the result of the first put. */
  send(key: Uint8Array, values: readonly Uint8Array[], limits: KvCallOptions): Promise<KvPutOk>;
}

export interface Request {
  readonly send: KeyWrite<unknown>;
  /** It is empty for a delete. */
  readonly value: Uint8Array;
  /** It is undefined if the write must be sent alone. */
  readonly series: SeriesKind | undefined;
  readonly timeoutMs: number;
  /** Whether the caller has passed the timeout. The default timeout starts again whenever an earlier write succeeds. */
  readonly hasOwnTimeout: boolean;
  readonly signal: AbortSignal | undefined;
}

/** What a waiting write needs from the queue of its key. */
interface Queue {
  /** When a write of the key last got its result. */
  readonly progressMs: number;
  remove(write: WaitingWrite): void;
}

/** A put or delete that had to wait for its key. It ends by itself at its deadline, or when its signal is aborted. */
export class WaitingWrite {
  readonly request: Request;
  readonly outcome: PromiseWithResolvers<unknown> = Promise.withResolvers();
  /** Runs a function in the caller's asynchronous context, so that the call hook sees that context. */
  readonly asCaller: <Result>(work: () => Result) => Result;
  hasGivenUp = false;
  private readonly clock: Clock;
  private readonly queue: Queue;
  private readonly calledMs: number;
  private report: CallReport | undefined;
  /** It is set while a series with this write is in flight. */
  private onLeaveSeries: (() => void) | undefined;
  private cancelTimer: (() => void) | undefined;
  private readonly stopListening: (() => void) | undefined;

  constructor(clock: Clock, queue: Queue, request: Request) {
    const { signal, timeoutMs } = request;
    this.clock = clock;
    this.queue = queue;
    this.request = request;
    this.calledMs = clock.nowMs();
    this.report = areCallsObserved() ? new CallReport(clock, WAIT, false) : undefined;
    this.asCaller =
      this.report === undefined ? run : process.getBuiltinModule("node:async_hooks").AsyncResource.bind(run);
    this.stopListening =
      signal &&
      onAbort(signal, () =>
        this.giveUp(new KvCancelledError("ABORTED", this.onLeaveSeries !== undefined, signal.reason)),
      );
    this.checkAfter(timeoutMs * QUEUE_SHARE);
  }

  leftMs(nowMs: number): number {
    const { timeoutMs, hasOwnTimeout } = this.request;
    const startMs = hasOwnTimeout ? this.calledMs : Math.max(this.calledMs, this.queue.progressMs);
    return timeoutMs - (nowMs - startMs);
  }

  /** How much longer the write may wait. A write that was sent any later would probably end as uncertain. */
  waitLeftMs(nowMs: number): number {
    return this.leftMs(nowMs) - this.request.timeoutMs * (1 - QUEUE_SHARE);
  }

  failAsLate(): void {
    const reason = "the write was not sent, because it waited too long behind earlier writes of its key";
    this.giveUp(queueTimeoutError(reason, []));
  }

  /** Leaves the deadline and the signal to the write's own call, or to nobody if it has ended. */
  stopWatching(): void {
    this.endWait();
    this.stopListening?.();
  }

  /**
   * @param limitMs  when the write ends as uncertain, if that is before the timeout of the series
   * @param onLeave  called if the write ends before the series does
   */
  enterSeries(limitMs: number | undefined, onLeave: () => void): void {
    this.endWait();
    this.onLeaveSeries = onLeave;
    if (limitMs === undefined) return;
    this.cancelTimer = this.clock.after(timerDelay(limitMs), () =>
      this.giveUp(
        new KvUncertainError("the write may or may not have been applied: no response in time", []),
      ),
    );
  }

  /** Goes back to waiting, after the series was refused. */
  resumeWait(): void {
    this.onLeaveSeries = undefined;
    this.cancelTimer?.();
    this.checkAfter(this.waitLeftMs(this.clock.nowMs()));
  }

  private checkAfter(delayMs: number): void {
    this.cancelTimer = this.clock.after(timerDelay(Math.max(delayMs, 0)), () => {
      const leftMs = this.waitLeftMs(this.clock.nowMs());
      if (leftMs < 1) this.failAsLate();
      else this.checkAfter(leftMs);
    });
  }

  private endWait(error?: KvError): void {
    const { report } = this;
    this.cancelTimer?.();
    this.report = undefined;
    if (report !== undefined) this.asCaller(() => report.end(error?.code ?? "OK"));
  }

  private giveUp(error: KvError): void {
    this.hasGivenUp = true;
    this.endWait(error);
    this.stopListening?.();
    this.outcome.reject(error);
    if (this.onLeaveSeries === undefined) this.queue.remove(this);
    else this.onLeaveSeries();
  }
}

function run<Result>(work: () => Result): Result {
  return work();
}
