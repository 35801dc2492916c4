/** Those who watch leave most of a server's time to others. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { WatchPace } from "../../../../src/kv/native/handlers/watch-pace.ts";
import type { Clock } from "../../../../src/kv/platform/ports.ts";
import { THIS_SERVER } from "../../../../src/kv/protocol/handlers.ts";
import { turns } from "../../../support/until.ts";

test("some answers leave at once; the others when nine times as long has passed as those took", async () => {
  let nowMs = 0;
  let endTurn = (): void => {};
  let timer = { delayMs: -1, callback: (): void => {} };
  const clock: Clock = {
    nowMs: () => nowMs,
    timeOfDayMs: () => nowMs,
    after(delayMs, callback) {
      timer = { delayMs, callback };
      return () => {};
    },
    endOfTurn(callback) {
      endTurn = callback;
    },
  };
  const pace = new WatchPace(clock);
  let left = 0;
  for (let i = 0; i < 25; i++) void pace.turn("client").then(() => left++);
  await turns();
  assert.is(left, 10);
  nowMs = 4;
  endTurn();
  await turns();
  assert.equal([left, timer.delayMs], [10, 36]);
  timer.callback();
  await turns();
  assert.is(left, 20);
  void pace.turn(THIS_SERVER).then(() => left++);
  await turns();
  assert.is(left, 21, "lookups for the audit log must not wait");
});

test.run();
