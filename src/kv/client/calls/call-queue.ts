import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { isLongPoll, renewsLease } from "../../protocol/procedures.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvUnavailableError, type ServerFailure } from "../errors.ts";
import { BYTES_IN_FLIGHT_MAX, CALLS_IN_FLIGHT_MAX, LATE_SHARE } from "../policy.ts";
import { Tasks } from "./tasks.ts";
import { WaitingList } from "./waiting-list.ts";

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

interface QueuedCall {
  readonly bytes: number;
  readonly timeoutMs: number;
  readonly queuedMs: number;
  readonly lastProgressMs: (() => number) | undefined;
  readonly finish: (isAdmitted: boolean) => void;
}

/**
 * Limits a client's calls in flight. Further calls wait here, and are admitted in order.
 *
 * Under overload, the oldest call is always about to time out, so that order would let no call finish. From a timeout
 * until the queue is empty, late calls therefore yield to calls that still have enough time.
 */
export class CallQueue {
  /** The calls in flight. While calls are queued, there is at least one. */
  readonly admitted: Tasks = new Tasks();
  private readonly clock: Pick<ClientWorld, "nowMs" | "after">;
  private readonly queued = new WaitingList<QueuedCall>();
  /** The calls that have yielded. They are admitted when no other call waits. */
  private readonly late = new WaitingList<QueuedCall>();
  private readonly callsLimit: number;
  private bytes = 0;
  /** The number of calls in both lists. */
  private waiters = 0;
  private isOverloaded = false;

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
    if (this.waiters === 0) this.isOverloaded = false;
    this.waiters += 1;
    return new Promise((resolve) => {
      const finish = (isAdmitted: boolean): void => {
        if (!this.queued.delete(call)) this.late.delete(call);
        this.waiters -= 1;
        cancelTimer();
        stopListening?.();
        resolve(isAdmitted);
      };
      const checkTime = (): void => {
        const leftMs = lastProgressMs === undefined ? 0 : timeoutMs - this.waitedMs(call);
        if (leftMs >= 1) cancelTimer = this.clock.after(leftMs, checkTime);
        else this.timeOut(call);
      };
      const call = { bytes, timeoutMs, queuedMs: this.clock.nowMs(), lastProgressMs, finish };
      let cancelTimer = this.clock.after(timeoutMs, checkTime);
      const stopListening = signal && onAbort(signal, () => finish(false));
      this.queued.add(call);
    });
  }

  release(bytes: number): void {
    this.admitted.end();
    this.bytes -= bytes;
    while (this.waiters > 0 && !this.isFull) {
      const mayYield = this.isOverloaded && this.queued.size > 0;
      const call = this.queued.takeOldest() ?? this.late.takeOldest()!;
      const waitedMs = this.waitedMs(call);
      // Check the deadline before admitting the call, because in a busy process its timeout timer can fire late.
      if (waitedMs >= call.timeoutMs) this.timeOut(call);
      else if (mayYield && waitedMs > call.timeoutMs * LATE_SHARE) this.late.add(call);
      else call.finish(this.tryAdmit(call.bytes));
    }
  }

  /** Records that a call has run out of time, in the queue or after its admission. */
  noteTimeout(): void {
    this.isOverloaded = true;
  }

  rejectAll(): void {
    for (const call of [...this.late.takeAll(), ...this.queued.takeAll()]) call.finish(false);
  }

  get bytesInFlight(): number {
    return this.bytes;
  }

  get isFull(): boolean {
    return this.admitted.count >= this.callsLimit || this.bytes >= BYTES_IN_FLIGHT_MAX;
  }

  /** Returns how much of its timeout a call has used. */
  private waitedMs({ queuedMs, lastProgressMs }: QueuedCall): number {
    return this.clock.nowMs() - Math.max(queuedMs, lastProgressMs?.() ?? queuedMs);
  }

  private timeOut(call: QueuedCall): void {
    this.noteTimeout();
    call.finish(false);
  }
}
