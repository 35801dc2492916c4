/** What a server's metrics may wait for. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { recent } from "../../../src/kv/server/data-holdings.ts";

test("a recent value is returned while the next is measured; an old one is not", async () => {
  let nowMs = 0;
  const pending: ((value: number) => void)[] = [];
  const read = recent(() => new Promise<number>((resolve) => pending.push(resolve)), { nowMs: () => nowMs });
  const first = read();
  pending.shift()!(1);
  assert.is(await first, 1);
  nowMs = 5_000;
  assert.is(await Promise.race([read(), new Promise(setImmediate)]), 1);
  nowMs = 60_000;
  const late = read();
  pending.pop()!(2);
  assert.is(await late, 2);
});

test.run();
