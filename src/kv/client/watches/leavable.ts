import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { signalOf } from "../arguments/read-arguments.ts";
import { KvCancelledError } from "../errors.ts";

/**
 * Like `leavable`, for a generator of pages. It yields the items of each page, and reads the next page after the last.
 *
 * A page can have a thousand items, and resuming an asynchronous generator costs more than building an item. `next`
 * therefore takes an item directly from the current page if it can.
 */
export function leavablePages<Page, Item>(
  options: KvCallOptions,
  makePages: (signal: AbortSignal) => AsyncIterable<Page>,
  itemsOf: (page: Page) => Generator<Item, void>,
): AsyncGenerator<Item, void> {
  const signal = signalOf(options);
  /** The rest of the page in which the generator is suspended. */
  let current: Generator<Item, void> | undefined;
  /** The calls that the generator has not answered. A later call must not overtake them. */
  let pendingCalls = 0;
  async function* flatten(pages: AsyncIterable<Page>): AsyncGenerator<Item, void> {
    for await (const page of pages) {
      current = itemsOf(page);
      for (const item of current) yield item;
    }
  }
  const items = leavable(options, (stop) => flatten(makePages(stop)));
  const onAnswer = (step: IteratorResult<Item, void>): IteratorResult<Item, void> => {
    pendingCalls -= 1;
    return step;
  };
  const onError = (error: unknown): never => {
    pendingCalls -= 1;
    throw error;
  };
  const counted = (answer: Promise<IteratorResult<Item, void>>): Promise<IteratorResult<Item, void>> => {
    pendingCalls += 1;
    return answer.then(onAnswer, onError);
  };
  const { next, return: end, throw: fail } = items;
  items.return = (value) => counted(end(value));
  items.throw = (error) => counted(fail(error));
  items.next = () => {
    const step = pendingCalls === 0 && signal?.aborted !== true ? current?.next() : undefined;
    return step?.done === false ? Promise.resolve(step) : counted(next());
  };
  return items;
}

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
    // Forward the abort with a listener, because AbortSignal.any does not follow a signal from a polyfill or from jsdom.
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
