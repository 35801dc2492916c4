import { onAbort } from "../../oncrpc/client/abort-watch.ts";
import type { Clock } from "./ports.ts";

/**
 * Resolves after `delayMs` on `clock`, or as soon as `signal` is aborted. It never rejects.
 * @param wakers  while the sleep lasts, this set contains a function that ends it
 */
export function sleep(
  clock: Pick<Clock, "after">,
  delayMs: number,
  signal?: AbortSignal,
  wakers?: Set<() => void>,
): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const wake = (): void => {
      cancelTimer();
      wakers?.delete(wake);
      stopListening?.();
      resolve();
    };
    const cancelTimer = clock.after(delayMs, wake);
    wakers?.add(wake);
    const stopListening = signal && onAbort(signal, wake);
  });
}

/** Resolves when the event loop has handled the input that is pending. */
export function endOfTurn(clock: Pick<Clock, "endOfTurn">): Promise<void> {
  return new Promise((resolve) => clock.endOfTurn(resolve));
}
