import { test } from "uvu";
import * as assert from "uvu/assert";
import { leavablePages } from "../../../../src/kv/client/watches/leavable.ts";
import { KvCancelledError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";

const DONE = { done: true, value: undefined };

/** Counts from 0, in pages of three numbers with an empty page after each. */
function counter(signal?: AbortSignal) {
  const source = { pages: 0, isClosed: false };
  async function* pages() {
    try {
      for (;;) {
        const first = 3 * source.pages++;
        yield [first, first + 1, first + 2];
        yield [];
      }
    } finally {
      source.isClosed = true;
    }
  }
  const items = leavablePages({ signal }, pages, function* (page) {
    yield* page;
  });
  return { source, items };
}

test("a page is read only when the previous page is used up", async () => {
  const { source, items } = counter();
  for (let number = 0; number < 7; number++) {
    assert.is((await items.next()).value, number);
    assert.is(source.pages, Math.floor(number / 3) + 1);
  }
});

test("overlapping calls get the items in the order of the calls", async () => {
  for (let ticks = 0; ticks < 12; ticks++) {
    const { items } = counter();
    const steps: Promise<IteratorResult<number, void>>[] = [];
    for (let call = 0; call < 20; call++) {
      steps.push(items.next(), items.next());
      for (let tick = 0; tick < ticks; tick++) await undefined;
    }
    const values = (await Promise.all(steps)).map(({ value }) => value);
    assert.equal(values, [...values.keys()]);
  }
});

test("the rest of a page is not yielded after return, throw or an abort, and the source is closed", async () => {
  for (const way of ["return", "throw", "abort"]) {
    const stop = new AbortController();
    const { source, items } = counter(stop.signal);
    await items.next();
    if (way === "abort") stop.abort();
    const ending =
      way === "return"
        ? items.return()
        : way === "throw"
          ? failureOfClass(RangeError, items.throw(new RangeError("left")))
          : failureOfClass(KvCancelledError, items.next());
    assert.equal(await items.next(), DONE, way);
    await ending;
    assert.equal(await items.next(), DONE, way);
    assert.ok(source.isClosed, way);
  }
});

test.run();
