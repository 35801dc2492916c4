import { test } from "uvu";
import * as assert from "uvu/assert";
import { mapAhead, readAhead } from "../../../src/kv/bulk/base/streams.ts";
import { turns } from "../../support/until.ts";

/** Consumes items slowly, so that work ahead fails before it is awaited. Returns the items, followed by the error. */
async function consumeSlowly(items: AsyncIterable<number>): Promise<unknown[]> {
  const seen: unknown[] = [];
  try {
    for await (const item of items) {
      await turns();
      seen.push(item);
    }
  } catch (error) {
    seen.push((error as Error).message);
  }
  return seen;
}

test("readAhead reports a failed page after the pages before it, without an unhandled rejection", async () => {
  async function* pages() {
    yield 1;
    throw new Error("failed");
  }
  assert.equal(await consumeSlowly(readAhead(pages())), [1, "failed"]);
});

test("mapAhead reports a failed item after the items before it, without an unhandled rejection", async () => {
  const tenfold = async (item: number) => (item === 2 ? Promise.reject(new Error("failed")) : item * 10);
  assert.equal(await consumeSlowly(mapAhead([1, 2, 3], 3, tenfold)), [10, "failed"]);
});

test.run();
