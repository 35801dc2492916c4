import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { isLongPoll, renewsLease } from "../../protocol/procedures.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvUnavailableError, type ServerFailure } from "../errors.ts";
import { BYTES_IN_FLIGHT_MAX, CALLS_IN_FLIGHT_MAX, OVERTAKING_FACTOR, QUEUE_SHARE } from "../policy.ts";
import { DeadlineTree } from "./deadline-tree.ts";
import { Tasks } from "./tasks.ts";

/**
 * Whether a procedure's calls skip the client's call queue. Renewals must not be late, and long polls would occupy
 * their slots for too long.
 */
export function bypassesQueue(proc: number): boolean {
  return renewsLease(proc) || isLongPoll(proc);
}

/**
 * Returns the error of a call that has timed out in a queue. It has no stack trace, because capturing one costs more than
 * a successful call, and an overloaded client would spend its time on that.
 */
export function queueTimeoutError(reason: string, failures: readonly ServerFailure[]): KvUnavailableError {
  const message = `${reason}; make fewer calls at a time, or allow a longer timeout`;
  const { stackTraceLimit } = Error;
  // An assignment would throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", 0);
  const error = new KvUnavailableError(message, failures);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  return error;
}

/** The timer visits all queued calls, so it rests for a millisecond for each this many of them. */
const CALLS_PER_TIMER_MS = 2_000;

interface QueuedCall {
  readonly bytes: number;
  readonly timeoutMs: number;
  readonly queuedMs: number;
  readonly lastProgressMs: (() => number) | undefined;
  /** Ends the wait. It is undefined once the call has left the queue. */
  resolve: ((isAdmitted: boolean) => void) | undefined;
  stopListening: (() => void) | undefined;
}

/**
 * Limits a client's calls in flight. Further calls wait here, and are admitted in order.
 *
 * Under overload, the oldest call is always about to time out, so that order would let no call finish. A call therefore
 * yields a slot if it has less time left than the slot's previous call took. It keeps its position for the next slot.
 */
export class CallQueue {
  /** The calls in flight. While calls are queued, there is at least one. */
  readonly admitted: Tasks = new Tasks();
  private readonly clock: Pick<ClientWorld, "nowMs" | "after">;
  private readonly callsLimit: number;
  /** The queued calls in order of arrival, between calls that have left. All share one timer, to keep a backlog cheap. */
  private calls: QueuedCall[] = [];
  /** The deadlines of `calls`. After a call has left, its deadline stays until a search finds it. */
  private deadlines = new DeadlineTree([]);
  /** The calls before this index have left. */
  private oldest = 0;
  private waiters = 0;
  private bytes = 0;
  private timer: { readonly dueMs: number; readonly cancel: () => void } | undefined;

  constructor(clock: Pick<ClientWorld, "nowMs" | "after">, callsLimit: number = CALLS_IN_FLIGHT_MAX) {
    this.callsLimit = callsLimit;
    this.clock = clock;
  }

  /** Admits a call if it need not wait. Each admitted call must be released. */
  tryAdmit(bytes: number): boolean {
    if (this.isFull) return false;
    this.admitted.begin();
    this.bytes += bytes;
    return true;
  }

  /**
   * Queues a call that `tryAdmit` rejected. Resolves to false after a timeout, an abort or `rejectAll`.
   * @param lastProgressMs  if given, the timeout starts again at each time that it returns
   */
  wait(
    bytes: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    lastProgressMs?: () => number,
  ): Promise<boolean> {
    if (signal?.aborted) return Promise.resolve(false);
    if (this.calls.length > 2 * this.waiters || this.calls.length === this.deadlines.capacity) this.compact();
    this.waiters += 1;
    const queuedMs = this.clock.nowMs();
    this.checkWithin(timeoutMs, queuedMs);
    return new Promise((resolve) => {
      const call: QueuedCall = {
        bytes,
        timeoutMs,
        queuedMs,
        lastProgressMs,
        resolve,
        stopListening: undefined,
      };
      call.stopListening = signal && onAbort(signal, () => this.finish(call, false));
      this.deadlines.set(this.calls.length, latestDeadlineMs(call));
      this.calls.push(call);
    });
  }

  /**
   * @param admittedMs  when the released call got its slot. Without it, no call yields. With it, each queued call
   *   must wait for `QUEUE_SHARE` of its whole time.
   */
  release(bytes: number, admittedMs?: number): void {
    this.admitted.end();
    this.bytes -= bytes;
    while (this.waiters > 0 && !this.isFull) {
      const nowMs = this.clock.nowMs();
      const call = admittedMs === undefined ? this.first() : this.next(nowMs - admittedMs, nowMs);
      // Check the deadline before admitting the call, because in a busy process the timer can fire late.
      if (waitedMs(call, nowMs) >= call.timeoutMs) this.finish(call, false);
      else this.finish(call, this.tryAdmit(call.bytes));
    }
  }

  rejectAll(): void {
    for (const call of this.calls) this.finish(call, false);
  }

  get bytesInFlight(): number {
    return this.bytes;
  }

  get isFull(): boolean {
    return this.admitted.count >= this.callsLimit || this.bytes >= BYTES_IN_FLIGHT_MAX;
  }

  private first(): QueuedCall {
    while (!isWaiting(this.calls[this.oldest]!)) this.oldest += 1;
    return this.calls[this.oldest]!;
  }

  /** Returns the oldest call, unless it has less than `neededMs` left and a younger call has ample time. */
  private next(neededMs: number, nowMs: number): QueuedCall {
    const first = this.first();
    if (timeLeftMs(first, nowMs) >= neededMs) return first;
    for (;;) {
      const position = this.deadlines.firstFrom(nowMs + neededMs * OVERTAKING_FACTOR);
      if (position === undefined) return first;
      const call = this.calls[position]!;
      if (isWaiting(call)) return call;
      this.deadlines.clear(position);
    }
  }

  /** Makes the timer fire after `delayMs` or sooner. */
  private checkWithin(delayMs: number, nowMs: number): void {
    const dueMs = nowMs + delayMs;
    if (this.timer !== undefined && this.timer.dueMs <= dueMs) return;
    this.timer?.cancel();
    this.timer = { dueMs, cancel: this.clock.after(delayMs, () => this.timeOutOverdue()) };
  }

  private timeOutOverdue(): void {
    const nowMs = this.clock.nowMs();
    let shortestMs = Number.POSITIVE_INFINITY;
    this.timer = undefined;
    for (const call of this.calls) {
      if (!isWaiting(call)) continue;
      const leftMs = call.timeoutMs - waitedMs(call, nowMs);
      if (leftMs < 1) this.finish(call, false);
      else shortestMs = Math.min(shortestMs, leftMs);
    }
    if (this.waiters > 0) this.checkWithin(Math.max(shortestMs, this.waiters / CALLS_PER_TIMER_MS), nowMs);
  }

  private finish(call: QueuedCall, isAdmitted: boolean): void {
    if (call.resolve === undefined) return;
    call.resolve(isAdmitted);
    call.resolve = undefined;
    call.stopListening?.();
    this.waiters -= 1;
    if (this.waiters > 0) return;
    this.timer?.cancel();
    this.timer = undefined;
    this.compact();
  }

  private compact(): void {
    this.calls = this.calls.filter(isWaiting);
    this.deadlines = new DeadlineTree(this.calls.map(latestDeadlineMs));
    this.oldest = 0;
  }
}

function isWaiting({ resolve }: QueuedCall): boolean {
  return resolve !== undefined;
}

/** Returns how much of its timeout a call has used. */
function waitedMs({ queuedMs, lastProgressMs }: QueuedCall, nowMs: number): number {
  return nowMs - Math.max(queuedMs, lastProgressMs?.() ?? queuedMs);
}

/** Progress can postpone a deadline without limit. */
function latestDeadlineMs({ queuedMs, timeoutMs, lastProgressMs }: QueuedCall): number {
  return lastProgressMs === undefined ? queuedMs + timeoutMs / QUEUE_SHARE : Number.POSITIVE_INFINITY;
}

/** Returns the time until a call's deadline, which is later than the end of its wait. */
function timeLeftMs(call: QueuedCall, nowMs: number): number {
  return call.timeoutMs / QUEUE_SHARE - waitedMs(call, nowMs);
}
