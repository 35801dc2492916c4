import { constants } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ReclaimSchedule } from "../../../../../src/kv/native/node/background/reclaim-schedule.ts";
import { openStateMachine } from "../../../../../src/kv/native/state/open-state-machine.ts";
import { sleep } from "../../../../../src/kv/platform/sleep.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../../support/simulated/clock.ts";
import { CHECKPOINTER_DEFAULTS } from "../../support/defaults.ts";

const GIB = 2 ** 30;
const never = (): boolean => false;

for (const name of ["ENOSPC", "EDQUOT", "EMFILE", "ENFILE", "EIO"] as const) {
  const isFatal = name === "EIO";
  test(`${name} from LMDB while shrinking ${isFatal ? "stops" : "does not stop"} the server`, async () => {
    const error = Object.assign(new Error(name), { code: constants.errno[name] });
    const records = new MemoryRecordStore();
    Object.defineProperty(records, "isLoose", { value: true });
    records.beginCopy = () => Promise.reject(error);
    const failures: unknown[] = [];
    const parts = {
      ...CHECKPOINTER_DEFAULTS,
      machine: openStateMachine(records),
      clock: new ProcessClock(new SimulatedClock(), 0),
      onFailure: (failure: unknown) => failures.push(failure),
    };
    const schedule = new ReclaimSchedule(parts, never, never);
    schedule.updateDebt();
    schedule.poll();
    await schedule.ended();
    assert.equal(failures, isFatal ? [error] : []);
  });
}

/** A schedule for a loose file, whose copy never ends. The test sets the store's sizes and its compacted history. */
function withEndlessCopy() {
  const time = new SimulatedClock();
  const machine = openStateMachine(new MemoryRecordStore());
  const { store } = machine;
  const state = { historyBytes: 0, isToBeCleaned: false, isCopying: false };
  Object.defineProperties(store, {
    liveBytes: { value: GIB },
    historyBytes: { get: () => state.historyBytes },
    historyBytesEver: { get: () => state.historyBytes },
  });
  Object.defineProperties(store.reclaimer, {
    isLoose: { value: true },
    isToBeCleaned: { get: () => state.isToBeCleaned },
  });
  store.reclaimer.clean = async () => {
    state.isToBeCleaned = false;
    return { removedBytes: 0, listedBytes: 0 };
  };
  store.reclaimer.shrink = async (pause) => {
    state.isCopying = true;
    try {
      for (;;) await pause();
    } finally {
      state.isCopying = false;
    }
  };
  const onFailure = (error: unknown) => assert.unreachable(String(error));
  const parts = { ...CHECKPOINTER_DEFAULTS, machine, clock: new ProcessClock(time, 0), onFailure };
  const schedule = new ReclaimSchedule(parts, never, never);
  const pollAndWait = (waitMs: number) => {
    schedule.updateDebt();
    schedule.poll();
    return time.advance(waitMs);
  };
  return { schedule, state, pollAndWait };
}

test("shrinking gives way to the removal when writers have added more than the data and the history's limit", async () => {
  const { state, pollAndWait } = withEndlessCopy();
  await pollAndWait(100);
  Object.assign(state, { historyBytes: 2 * GIB, isToBeCleaned: true });
  await pollAndWait(100);
  assert.equal([state.isCopying, state.isToBeCleaned], [true, true]);
  state.historyBytes += 1;
  await pollAndWait(100);
  await pollAndWait(100);
  assert.equal([state.isCopying, state.isToBeCleaned], [false, false]);
});

test("shrinking does not start in the gap between two compactions whose removal is overdue", async () => {
  const { schedule, state, pollAndWait } = withEndlessCopy();
  schedule.updateDebt();
  Object.assign(state, { historyBytes: 2 * GIB, isToBeCleaned: true });
  await pollAndWait(1_000);
  await pollAndWait(60_000);
  assert.equal([state.isCopying, state.isToBeCleaned], [false, false]);
  await pollAndWait(100);
  assert.ok(state.isCopying);
});

let reads = 0;
const USED = { readCount: () => ++reads };
for (const [name, parts, step, expectedShare, expectedScale] of [
  ["beside readers", USED, {}, 1 / 6, 1],
  ["while it plans", USED, { removedBytes: 0 }, 1 / 2, 1],
  ["after most of the history was compacted", USED, { compactedBytes: 60 }, 1 / 2, 1],
  ["on an unused server", {}, {}, 1, 5],
  ["while room is lacking", { ...USED, lacksRoom: () => true }, {}, 1, 5],
] as const)
  test(`${name}, a removal without debt takes ${expectedShare} of the time, in steps of ${expectedScale}`, async () => {
    const time = new SimulatedClock();
    const clock = new ProcessClock(time, 0);
    const machine = openStateMachine(new MemoryRecordStore());
    let busyMs = 0;
    Object.defineProperty(machine.store.reclaimer, "isToBeCleaned", { value: true });
    const { removedBytes, compactedBytes } = { removedBytes: 1, compactedBytes: 40, ...step };
    Object.defineProperties(machine.store, {
      historyBytes: { value: 100 },
      compactedBytes: { value: compactedBytes },
    });
    machine.store.reclaimer.clean = async (terms) => {
      assert.is(terms!.scale, expectedScale);
      await sleep(clock, 20);
      busyMs += 20;
      return { removedBytes, listedBytes: 0 };
    };
    const onFailure = (error: unknown) => assert.unreachable(String(error));
    const schedule = new ReclaimSchedule(
      { ...CHECKPOINTER_DEFAULTS, ...parts, machine, clock, onFailure },
      never,
      never,
    );
    for (let ms = 0; ms < 3_600; ms += 10) {
      schedule.updateDebt();
      if (!schedule.isCleaning) schedule.poll();
      await time.advance(10);
    }
    assert.is(busyMs / 3_600, expectedShare);
  });

test.run();
