/** Those who watch leave most of a server's time to others. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { WatchPace } from "../../../../src/kv/native/handlers/watch-pace.ts";
import type { Clock } from "../../../../src/kv/platform/ports.ts";
import { THIS_SERVER } from "../../../../src/kv/protocol/handlers.ts";
import { turns } from "../../../support/until.ts";

/** A clock that the test moves, with at most one timer. */
class ManualClock implements Clock {
  ms = 0;
  endTurn = (): void => {};
  timer: { readonly delayMs: number; readonly callback: () => void } | undefined;
  readonly nowMs = (): number => this.ms;
  readonly timeOfDayMs = this.nowMs;

  after(delayMs: number, callback: () => void): () => void {
    this.timer = { delayMs, callback };
    return () => {};
  }

  endOfTurn(callback: () => void): void {
    this.endTurn = callback;
  }

  async spendTurn(durationMs: number): Promise<void> {
    this.ms += durationMs;
    this.endTurn();
    await turns();
  }
}

test("a burst of responses needs no pause, but a steady load gets a tenth of the time", async () => {
  const clock = new ManualClock();
  const pace = new WatchPace(clock);
  let sent = 0;
  // Idle time adds nothing to the largest burst.
  clock.ms = 60_000;
  for (let i = 0; i < 1_000; i++) void pace.turn("client").then(() => sent++);
  await turns();
  const perTurn = sent;
  await clock.spendTurn(100);
  assert.equal([sent, clock.timer], [2 * perTurn, undefined]);
  await clock.spendTurn(20);
  assert.equal([sent, clock.timer?.delayMs], [2 * perTurn, 80]);
  clock.ms += 80;
  clock.timer!.callback();
  await clock.spendTurn(4);
  assert.equal([sent, clock.timer?.delayMs], [3 * perTurn, 36]);
  void pace.turn(THIS_SERVER).then(() => sent++);
  await turns();
  assert.is(sent, 3 * perTurn + 1, "lookups for the audit log must not wait");
});

test("a pause of the process during a turn does not silence the watchers afterwards", async () => {
  const clock = new ManualClock();
  const pace = new WatchPace(clock);
  let sent = 0;
  for (let i = 0; i < 20; i++) void pace.turn("client").then(() => sent++);
  await clock.spendTurn(2_000);
  assert.equal([sent, clock.timer], [20, undefined]);
});

test("a turn has room for a hundred small responses, or for ten large responses", async () => {
  for (const [bytes, expected] of [
    [100, 100],
    [100_000, 10],
    [undefined, 10],
  ]) {
    const pace = new WatchPace(new ManualClock());
    let sent = 0;
    for (let i = 0; i < 200; i++) void pace.turn("client", bytes).then(() => sent++);
    await turns();
    assert.is(sent, expected);
  }
});

test.run();
