import type { Clock } from "../platform/ports.ts";

/** The deadline and state of one client call, shared by all the etcd requests that it needs. */
export class EtcdCall {
  /** The store's revision in etcd's latest response to this call, or 0 before the first response. */
  revision = 0;
  /** True if a write was sent and may have taken effect. */
  mayBeApplied = false;
  private readonly clock: Clock;
  private deadlineMs: number;

  constructor(clock: Clock, timeoutMs: number) {
    this.clock = clock;
    this.deadlineMs = clock.nowMs() + timeoutMs;
  }

  get leftMs(): number {
    return Math.max(0, this.deadlineMs - this.clock.nowMs());
  }

  /** Runs a wait that the client has requested, and extends the deadline by its duration. */
  async pauseDeadline<T>(wait: () => Promise<T>): Promise<T> {
    const { leftMs } = this;
    try {
      return await wait();
    } finally {
      this.deadlineMs = this.clock.nowMs() + leftMs;
    }
  }
}

export function sleep(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}

/** Runs `work` with a signal that is aborted after `timeoutMs`, or when `outer` is. */
export async function withTimeoutSignal<T>(
  clock: Clock,
  timeoutMs: number,
  work: (signal: AbortSignal) => Promise<T>,
  outer?: AbortSignal,
): Promise<T> {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const cancel = clock.after(timeoutMs, abort);
  if (outer?.aborted === true) abort();
  outer?.addEventListener("abort", abort);
  try {
    return await work(controller.signal);
  } finally {
    cancel();
    outer?.removeEventListener("abort", abort);
  }
}
