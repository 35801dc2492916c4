import type { KvCallOptions } from "./call-options.ts";

/**
 * A generator whose `return()` cancels the call that it waits for. Otherwise leaving a loop would wait for the next item.
 * @param make  gets the caller's signal, which is also aborted then
 */
export function leavable<Item>(
  { signal }: KvCallOptions,
  make: (signal: AbortSignal) => AsyncGenerator<Item, void>,
): AsyncGenerator<Item, void> {
  const left = new AbortController();
  const items = make(signal === undefined ? left.signal : AbortSignal.any([signal, left.signal]));
  const next = items.next.bind(items);
  const end = items.return.bind(items);
  const unlessLeft = (error: unknown): IteratorReturnResult<void> => {
    if (!left.signal.aborted) throw error;
    return { done: true, value: undefined };
  };
  items.next = () => next().catch(unlessLeft);
  items.return = (value) => {
    left.abort();
    return end(value).catch(unlessLeft);
  };
  return items;
}
