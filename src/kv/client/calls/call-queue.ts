import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { isLongPoll, renewsLease } from "../../protocol/procedures.ts";
import type { ClientWorld } from "../client-world.ts";
import { BYTES_IN_FLIGHT_MAX, CALLS_IN_FLIGHT_MAX } from "../policy.ts";
import { Tasks } from "./tasks.ts";

/**
 * Whether a procedure's calls skip the client's call queue. Renewals must not be late, and long polls would occupy
 * their slots for too long.
 */
export function bypassesQueue(proc: number): boolean {
  return renewsLease(proc) || isLongPoll(proc);
}

interface QueuedCall {
  readonly bytes: number;
  readonly deadlineMs: number;
  readonly finish: (isAdmitted: boolean) => void;
}

/** Limits a client's calls in flight. Further calls wait here, and are admitted in order. */
export class CallQueue {
  /** The calls in flight. While calls are queued, there is at least one. */
  readonly admitted: Tasks = new Tasks();
  private readonly clock: Pick<ClientWorld, "nowMs" | "after">;
  private readonly queued = new Set<QueuedCall>();
  /**
   * An iterator that yields the oldest queued call. It is reused, because each new iterator would have to skip all
   * deleted entries, which takes quadratic time.
   */
  private readonly oldest = this.queued.values();
  private readonly callsLimit: number;
  private bytes = 0;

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

  /** Queues a call that `tryAdmit` rejected. Resolves to false after a timeout, an abort or `rejectAll`. */
  wait(bytes: number, timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    if (signal?.aborted) return Promise.resolve(false);
    return new Promise((resolve) => {
      const finish = (isAdmitted: boolean): void => {
        this.queued.delete(call);
        cancelTimer();
        stopListening?.();
        resolve(isAdmitted);
      };
      const call = { bytes, deadlineMs: this.clock.nowMs() + timeoutMs, finish };
      const cancelTimer = this.clock.after(timeoutMs, () => finish(false));
      const stopListening = signal && onAbort(signal, () => finish(false));
      this.queued.add(call);
    });
  }

  release(bytes: number): void {
    this.admitted.end();
    this.bytes -= bytes;
    while (this.queued.size > 0 && !this.isFull) {
      const call = this.oldest.next().value!;
      // Check the deadline before admitting the call, because in a busy process its timeout timer can fire late.
      call.finish(this.clock.nowMs() < call.deadlineMs && this.tryAdmit(call.bytes));
    }
  }

  rejectAll(): void {
    for (const call of this.queued) call.finish(false);
  }

  get bytesInFlight(): number {
    return this.bytes;
  }

  get isFull(): boolean {
    return this.admitted.count >= this.callsLimit || this.bytes >= BYTES_IN_FLIGHT_MAX;
  }
}
