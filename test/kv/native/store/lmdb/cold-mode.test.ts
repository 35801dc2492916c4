import { test } from "uvu";
import * as assert from "uvu/assert";
import { COLD_CACHED_READS } from "../../../../../src/kv/native/policy.ts";
import { ColdMode } from "../../../../../src/kv/native/store/lmdb/cold-mode.ts";

function modeOfFakeProcess() {
  const usage = { majorPageFault: 7, fsRead: 100 };
  const timers: (() => void)[] = [];
  const mode = new ColdMode({
    usage: () => ({ ...usage }),
    nowMs: () => 0,
    after: (_, callback) => {
      timers.push(callback);
      return () => timers.pop();
    },
  });
  return { usage, mode, readFor: (ms: number) => mode.noteRead(-ms), passPeriod: () => timers.shift()!() };
}

test("only a slow read together with a major page fault makes the store cold", () => {
  const { usage, mode, readFor } = modeOfFakeProcess();
  readFor(10);
  usage.majorPageFault += 1;
  readFor(0.001);
  assert.is(mode.isOn, false);
  readFor(10);
  assert.is(mode.isOn, true);
});

test("the store stays cold while the process reads from a disk, and earlier faults do not count again", () => {
  const { usage, mode, readFor, passPeriod } = modeOfFakeProcess();
  usage.majorPageFault += 1;
  readFor(10);
  usage.fsRead += 8;
  passPeriod();
  assert.is(mode.isOn, true);
  passPeriod();
  readFor(10);
  assert.is(mode.isOn, false);
});

test("the store is warm again after many loads in a row from the page cache", () => {
  const { usage, mode, readFor } = modeOfFakeProcess();
  const loadMany = () => Array.from({ length: COLD_CACHED_READS }, () => mode.noteLoad());
  usage.majorPageFault += 1;
  readFor(10);
  usage.fsRead += 8;
  loadMany();
  assert.is(mode.isOn, true);
  loadMany();
  assert.is(mode.isOn, false);
});

test.run();
