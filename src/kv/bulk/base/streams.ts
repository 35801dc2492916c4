import { setImmediate } from "node:timers/promises";

/** Requests the next page while the caller processes the current one. */
export async function* readAhead<Page>(pages: AsyncIterator<Page>): AsyncGenerator<Page, void> {
  for (let page = await pages.next(); page.done !== true;) {
    const next = pages.next();
    next.catch(() => {});
    // Yield to the event loop, so that the request for the next page is sent before the caller starts on this one.
    await setImmediate();
    yield page.value;
    page = await next;
  }
}

/** Maps up to `concurrency` items at a time, and yields the results in order. */
export async function* mapAhead<Item, Result>(
  items: AsyncIterable<Item> | Iterable<Item>,
  concurrency: number,
  map: (item: Item) => Promise<Result>,
): AsyncGenerator<Result, void> {
  const running: Promise<Result>[] = [];
  for await (const item of items) {
    const result = map(item);
    result.catch(() => {});
    running.push(result);
    if (running.length >= concurrency) yield await running.shift()!;
  }
  for (const result of running) yield await result;
}
