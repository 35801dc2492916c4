import { constants } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ReclaimSchedule } from "../../../../../src/kv/native/node/background/reclaim-schedule.ts";
import { openStateMachine } from "../../../../../src/kv/native/state/open-state-machine.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../../support/simulated/clock.ts";

for (const name of ["ENOSPC", "EDQUOT", "EMFILE", "ENFILE", "EIO"] as const) {
  const isFatal = name === "EIO";
  test(`${name} from LMDB while shrinking ${isFatal ? "stops" : "does not stop"} the server`, async () => {
    const error = Object.assign(new Error(name), { code: constants.errno[name] });
    const records = new MemoryRecordStore();
    Object.defineProperty(records, "isLoose", { value: true });
    records.beginCopy = () => Promise.reject(error);
    const failures: unknown[] = [];
    const never = (): boolean => false;
    const parts = {
      machine: openStateMachine(records),
      clock: new ProcessClock(new SimulatedClock(), 0),
      isBeingRead: never,
      onFailure: (failure: unknown) => failures.push(failure),
    };
    const schedule = new ReclaimSchedule(parts, never, never);
    schedule.poll();
    await schedule.ended();
    assert.equal(failures, isFatal ? [error] : []);
  });
}

test.run();
