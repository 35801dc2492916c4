import { onAbort } from "../../oncrpc/client/abort-watch.ts";
import type { Clock } from "./ports.ts";

/** Settles like `work`, or resolves to undefined if the timeout or the signal comes first. The work itself continues. */
export function orTimeout<Result>(
  clock: Pick<Clock, "after">,
  timeoutMs: number,
  work: Promise<Result>,
  signal?: AbortSignal,
): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const stopWaiting = (): void => {
      cancelTimer();
      stopListening?.();
      resolve(undefined);
    };
    const cancelTimer = clock.after(Math.max(timeoutMs, 0), stopWaiting);
    const stopListening = signal && onAbort(signal, stopWaiting);
    void work.then(resolve, reject).then(stopWaiting);
    if (signal?.aborted) stopWaiting();
  });
}
