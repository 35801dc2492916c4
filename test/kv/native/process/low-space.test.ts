import { test } from "uvu";
import * as assert from "uvu/assert";
import { watchForLowSpace } from "../../../../src/kv/native/process/low-space.ts";
import { turns } from "../../../support/until.ts";

const MIB = 2 ** 20;

test("space is low below a tenth of the disk, within 48 MiB and 1 GiB, but never above a quarter", async () => {
  for (const [totalMib, lowMib] of [
    [32, 8],
    [100, 25],
    [200, 48],
    [5_000, 500],
    [1_000_000, 1_024],
  ] as const) {
    const space = { totalBytes: totalMib * MIB, freeBytes: 0 };
    let nowMs = 0;
    const isLow = watchForLowSpace(async () => space, { nowMs: () => nowMs });
    for (const freeMib of [lowMib - 1, lowMib + 1]) {
      space.freeBytes = freeMib * MIB;
      nowMs += 10_000;
      isLow();
      await turns();
      assert.is(isLow(), freeMib < lowMib);
    }
  }
});

test("a hung disk is asked only once", () => {
  let calls = 0;
  const space = (): Promise<undefined> => {
    calls += 1;
    return new Promise(() => {});
  };
  const isLow = watchForLowSpace(space, { nowMs: () => calls * 10_000 });
  assert.equal([isLow(), isLow(), calls], [false, false, 1]);
});

test.run();
