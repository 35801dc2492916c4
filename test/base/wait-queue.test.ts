import { test } from "uvu";
import * as assert from "uvu/assert";
import { WaitQueue } from "../../src/base/wait-queue.ts";

/** A queue of sizes, whose owners are letters. */
function newQueue(keepsOrder = false) {
  const state = { room: 0, started: [] as number[], checks: 0 };
  const timers: (() => void)[] = [];
  const turns: (() => void)[] = [];
  const queue: WaitQueue<string, number> = new WaitQueue(
    { after: (_delayMs, callback) => timers.push(callback), endOfTurn: (callback) => turns.push(callback) },
    {
      hasRoom: (size) => size <= state.room,
      start(size) {
        state.room -= size;
        state.started.push(size);
        queue.startWaiting();
      },
      keepsOrder: () => keepsOrder,
      checkMs: 100,
      check: () => void state.checks++,
    },
  );
  return { queue, state, timers, turns };
}

test("owners take turns, and each owner's waiters keep their order", () => {
  const { queue, state } = newQueue();
  for (const size of [1, 2, 3]) queue.add("a", size);
  for (const size of [4, 5]) queue.add("b", size);
  state.room = 100;
  queue.startWaiting();
  assert.equal(state.started, [1, 4, 2, 5, 3]);
});

test("a small waiter passes a large one, unless the queue keeps its order or the newest is favoured", () => {
  const startedIn = (keepsOrder: boolean, favoursNewest: boolean) => {
    const { queue, state } = newQueue(keepsOrder);
    queue.add("a", 9);
    queue.add("b", 1);
    if (favoursNewest) queue.favourNewest();
    state.room = 5;
    queue.startWaiting();
    return state.started;
  };
  assert.equal([startedIn(false, false), startedIn(true, false), startedIn(true, true)], [[1], [], [1]]);
});

test("room that becomes free several times in a turn is given out once, at its end", () => {
  const { queue, state, turns } = newQueue();
  queue.add("a", 1);
  state.room = 1;
  queue.scheduleStart();
  queue.scheduleStart();
  assert.equal([queue.isStartScheduled, turns.length, state.started], [true, 1, []]);
  turns[0]!();
  assert.equal([queue.isStartScheduled, state.started], [false, [1]]);
});

test("one timer runs while anything waits", () => {
  const { queue, state, timers } = newQueue();
  queue.add("a", 1);
  queue.add("b", 1);
  timers.pop()!();
  assert.equal([state.checks, timers.length], [1, 1]);
  assert.equal([queue.delete("a"), queue.takeOwnersWhere(() => true)], [[1], [1]]);
  timers.pop()!();
  assert.is(timers.length, 0);
});

test.run();
