import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import type { ClientWorld } from "../client-world.ts";

/** Counts work in progress, so that a shutdown can wait for it. */
export class Tasks {
  private running = 0;
  private readonly waiters: (() => void)[] = [];

  get count(): number {
    return this.running;
  }

  get isIdle(): boolean {
    return this.running === 0;
  }

  begin(): void {
    this.running += 1;
  }

  readonly end = (): void => {
    this.running -= 1;
    if (this.isIdle) while (this.waiters.length > 0) this.waiters.pop()!();
  };

  /** Counts `task` until it settles, and returns its outcome. */
  track<Result>(task: Promise<Result>): Promise<Result> {
    this.begin();
    return task.finally(this.end);
  }

  /** Resolves when no task is running. */
  async idle(): Promise<void> {
    while (!this.isIdle) await new Promise<void>((resolve) => this.waiters.push(resolve));
  }
}

/**
 * Waits for a task that the caller must not cancel, for example because other callers share it.
 * @returns true if the task succeeded or failed, and false if the timeout or the signal came first
 */
export function settlesInTime(
  clock: Pick<ClientWorld, "after">,
  task: Promise<unknown>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve) => {
    const finish = (isSettled: boolean): void => {
      cancelTimer();
      stopListening?.();
      resolve(isSettled);
    };
    const cancelTimer = clock.after(timeoutMs, () => finish(false));
    const stopListening = signal && onAbort(signal, () => finish(false));
    const onSettled = (): void => finish(true);
    task.then(onSettled, onSettled);
    if (signal?.aborted) finish(false);
  });
}
