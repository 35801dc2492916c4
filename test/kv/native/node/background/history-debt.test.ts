import { test } from "uvu";
import * as assert from "uvu/assert";
import { HistoryDebt } from "../../../../../src/kv/native/node/background/history-debt.ts";

const MIB = 2 ** 20;

function debtAt(historyMib: number, limitMib = 1024) {
  const store = { historyBytes: historyMib * MIB, historyBytesEver: historyMib * MIB };
  const debt = new HistoryDebt({ store, historyLimitBytes: () => limitMib * MIB });
  debt.update(true);
  const write = (mib: number) => {
    store.historyBytes += mib * MIB;
    store.historyBytesEver += mib * MIB;
    debt.update(true);
  };
  /** Returns the room that writers have afterwards. */
  const remove = (mib: number, listedMib = 0) => {
    store.historyBytes -= mib * MIB;
    debt.noteStep({ removedBytes: mib * MIB, listedBytes: listedMib * MIB });
    return debt.roomBytes / MIB;
  };
  return { debt, write, remove };
}

test("the removal speeds up with its debt, and reaches full speed before a writer waits", () => {
  const { debt, write, remove } = debtAt(1024);
  const shares = [0, 32, 32, 32].map((mib) => {
    write(mib);
    assert.is(remove(0), Number.POSITIVE_INFINITY);
    return debt.timeShare;
  });
  assert.equal(shares, [1 / 6, 7 / 12, 1, 1]);
});

test("growth counts as debt below the limit and without a limit, but only while there is history to remove", () => {
  for (const limitMib of [1024, Number.POSITIVE_INFINITY]) {
    const { debt, write } = debtAt(100, limitMib);
    write(70);
    assert.equal([debt.bytes, debt.limitBytes, debt.needsFullSpeed], [70 * MIB, 256 * MIB, true]);
    debt.update(false);
    assert.is(debt.bytes, 0);
  }
});

test("writers that outrun the disk slow down gradually to its rate, within a quarter above the limit", () => {
  const { debt, write, remove } = debtAt(1024);
  let rate = 5;
  for (let step = 0; step < 300; step++) {
    write(rate);
    assert.ok(debt.bytes < 256 * MIB);
    const next = Math.min(5, remove(1));
    assert.ok(next > 0.9 * rate && next >= 1, `${next} after ${rate}`);
    rate = next;
  }
  assert.ok(rate < 1.01);
});

test("far above the limit, writers still get half of what is removed, and a little for a step that only plans", () => {
  const { write, remove } = debtAt(4096);
  assert.equal([remove(0), remove(2)], [16, 16], "moderate writers do not wait at all");
  write(16);
  assert.equal([remove(2), remove(0)], [1, 1 + 4 / 1024]);
});

test("at the limit, a scan earns writers a quarter of what it lists", () => {
  const { write, remove } = debtAt(1024 + 256);
  assert.is(remove(0, 1), 1 / 4);
  write(1 / 4);
  assert.is(remove(0, 2), 1 / 2);
});

test("a write beyond the room is paid for by the next steps, but by at most eight", () => {
  for (const [mib, expectedSteps] of [
    [3, 3],
    [500, 8],
  ] as const) {
    const { write, remove } = debtAt(4096);
    write(remove(2) + mib);
    let steps = 0;
    while (remove(2) <= 0) steps += 1;
    assert.is(steps, expectedSteps);
  }
});

test("an excess over the limit is still a debt between two passes", () => {
  const { debt } = debtAt(1100);
  debt.update(false);
  assert.is(debt.bytes, 76 * MIB);
});

test.run();
