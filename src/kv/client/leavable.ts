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
  const items = untilLeft(
    make(signal === undefined ? left.signal : AbortSignal.any([signal, left.signal])),
    left.signal,
  );
  const end = items.return.bind(items);
  items.return = (value) => {
    left.abort();
    return end(value);
  };
  return items;
}

async function* untilLeft<Item>(
  items: AsyncGenerator<Item, void>,
  left: AbortSignal,
): AsyncGenerator<Item, void> {
  try {
    yield* items;
  } catch (error) {
    if (!left.aborted) throw error;
  }
}
