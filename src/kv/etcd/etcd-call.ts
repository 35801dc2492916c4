import type { Clock } from "../platform/ports.ts";

/** One call of a client, over all the requests to etcd that it takes. */
export class EtcdCall {
  /** Of the store, in etcd's last answer; 0: there was none. */
  revision = 0;
  /** A write was sent, and what became of it is not known. */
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

  /** Waits for something at the caller's wish. That time does not count. */
  async aside<T>(wait: () => Promise<T>): Promise<T> {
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

/** Stops waiting after `timeoutMs`, and then resolves with undefined. The work itself continues. */
export function orTimeout<T>(clock: Clock, timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(timeoutMs, () => resolve(undefined));
    void work.then(resolve, reject).then(cancel);
  });
}

/** Runs `work` with a signal that is aborted after `timeoutMs`, or when `outer` is. */
export async function within<T>(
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
