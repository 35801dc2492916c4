import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { signalOf } from "../arguments/read-arguments.ts";
import { KvCancelledError } from "../errors.ts";

/**
 * Wraps an endless generator so that `return()` and `throw()` cancel the call that it waits for. Otherwise, leaving a
 * loop or destroying a stream would wait for the next item.
 * After the caller's signal is aborted, items that were already received are not yielded.
 *
 * @param make  receives a signal that is aborted in all these cases
 */
export function leavable<Item>(
  options: KvCallOptions,
  make: (signal: AbortSignal) => AsyncGenerator<Item, void>,
): AsyncGenerator<Item, void> {
  const signal = signalOf(options);
  const stop = new AbortController();
  const items = make(stop.signal);
  const next = items.next.bind(items);
  const end = items.return.bind(items);
  const fail = items.throw.bind(items);
  let hasEnded = false;
  let stopListening: (() => void) | undefined;
  const onError = (error: unknown): IteratorReturnResult<void> => {
    if (hasEnded) return { done: true, value: undefined };
    hasEnded = true;
    stopListening?.();
    throw error;
  };
  items.next = () => {
    if (signal?.aborted) return fail(new KvCancelledError("ABORTED", false, signal.reason)).catch(onError);
    // Forward the abort with a listener. With AbortSignal.any, Node.js 20 could garbage-collect a signal from
    // AbortSignal.timeout before it fires.
    if (signal !== undefined && !hasEnded) stopListening ??= onAbort(signal, () => stop.abort(signal.reason));
    return next().catch(onError);
  };
  const leave = (): void => {
    hasEnded = true;
    stopListening?.();
    stop.abort();
  };
  items.return = (value) => {
    leave();
    return end(value).catch(onError);
  };
  items.throw = (error) => {
    leave();
    return fail(error);
  };
  return items;
}
