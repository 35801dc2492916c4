/** A log that begins anew behind a snapshot (§7 of the Raft paper; checklist 9). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EntriesGoneError } from "../../../../src/kv/native/log/errors.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { until } from "../../../support/until.ts";
import {
  contentOf,
  type Driver,
  describe,
  entries,
  entry,
  hardState,
  openDriver,
  openLog,
  simulatedDisk,
} from "./log-harness.ts";

const AT = (index: number, term: number) => ({ index, term });
const LONG = "x".repeat(700);

/** Appends entries of 700 bytes of term 1, up to `lastIndex`, one a frame: some ten in a segment. */
async function fill(driver: Driver, lastIndex: number): Promise<void> {
  while (driver.log.lastIndex < lastIndex)
    await driver.append([entry(driver.log.lastIndex + 1, 1, LONG)], hardState(1, 1));
}

function logFiles(disk: SimulatedDisk): string[] {
  return disk.names.filter((name) => name.endsWith(".log"));
}

async function requireLog(
  disk: SimulatedDisk,
  prev: { index: number; term: number },
  expected: Entry[],
): Promise<void> {
  const log = await openLog(disk);
  assert.equal([log.firstIndex - 1, log.termAt(log.firstIndex - 1)], [prev.index, prev.term]);
  assert.equal(await contentOf(log), expected.map(describe));
  await log.close();
}

for (const [what, index] of [
  ["behind its end", 40],
  ["in its middle", 12],
  ["at its end", 25],
] as const) {
  test(`a log that begins anew ${what} holds what comes then, and nothing else, also after a restart`, async () => {
    const disk = simulatedDisk();
    const driver = await openDriver(disk, { tailLimitBytes: 0 });
    await fill(driver, 25);
    await driver.append([], hardState(3, 0, index), AT(index, 2));
    const { log } = driver;
    assert.equal([log.firstIndex, log.lastIndex, log.durableIndex], [index + 1, index, index]);
    const next = entries(index + 1, index + 3, 3);
    await driver.append(next);
    assert.equal(await contentOf(log), next.map(describe));
    assert.throws(() => log.entriesFrom(index, index, 1), RangeError);
    await log.close();
    assert.is(logFiles(disk).length, 1, "what is void is gone");
    await requireLog(disk, AT(index, 2), next);
  });
}

test("entries come with the same batch, and the hard state of before is not lost with the old segments", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  await fill(driver, 3);
  await driver.append([], hardState(4, 2));
  await driver.append(entries(8, 9, 4), null, AT(7, 3));
  await driver.log.close();
  const log = await openLog(disk);
  assert.equal([log.firstIndex, log.lastIndex], [8, 9]);
  assert.equal(log.recovered.hardState, hardState(4, 2));
});

test("a batch that does not join the place where the log is to begin changes nothing", async () => {
  const driver = await openDriver(simulatedDisk());
  await fill(driver, 5);
  for (const bad of [entries(7, 8, 3), entries(9, 9, 3), entries(8, 8, 1)])
    assert.throws(() => driver.append(bad, hardState(3), AT(7, 2)), RangeError);
  assert.equal([driver.log.firstIndex, driver.log.lastIndex], [1, 5]);
});

test("nothing of the new log counts as durable before it is, also when writes from before end (checklist 1)", async () => {
  const pending: (() => void)[] = [];
  const disk = new SimulatedDisk({ random: seededRandom(1), later: (callback) => pending.push(callback) });
  const step = async (): Promise<void> => {
    pending.shift()?.();
    for (let i = 0; i < 10; i++) await null;
  };
  const opening = openDriver(disk);
  let driver: Driver | undefined;
  void opening.then((opened) => {
    driver = opened;
  });
  while (driver === undefined || !disk.names.includes("next.tmp")) await step();
  const { log } = driver;
  const before = driver.append(entries(1, 5, 1), hardState(1, 1));
  await step();
  const anew = driver.append(entries(4, 6, 2), hardState(2, 1), AT(3, 2));
  let isOver = false;
  void before.then(() => {
    assert.ok(log.durableIndex < 3, "of the new log nothing is there yet");
  });
  void anew.then(() => {
    isOver = true;
  });
  while (!isOver) {
    assert.ok(log.durableIndex < 3);
    await step();
  }
  assert.is(log.durableIndex, 6);
  let content: string[] | undefined;
  void contentOf(log).then((read) => {
    content = read;
  });
  while (content === undefined) await step();
  assert.equal(content, entries(4, 6, 2).map(describe));
});

test("two new beginnings, one after the other: the last one counts", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  await fill(driver, 5);
  const first = driver.append(entries(11, 12, 2), hardState(2), AT(10, 2));
  const second = driver.append(entries(21, 22, 3), hardState(3), AT(20, 3));
  await Promise.all([first, second]);
  assert.equal(await contentOf(driver.log), entries(21, 22, 3).map(describe));
  await driver.log.close();
  await requireLog(disk, AT(20, 3), entries(21, 22, 3));
});

test("entries that were being read when the log began anew are gone, not those of others", async () => {
  const driver = await openDriver(simulatedDisk(), { tailLimitBytes: 0 });
  await fill(driver, 8);
  const read = driver.log.entriesFrom(4, 6, 10_000);
  void driver.append([], hardState(2), AT(20, 2));
  assert.match(
    (await failureOfClass(EntriesGoneError, Promise.resolve(read))).message,
    /entries 4 to 6 were replaced/,
  );
});

test("entries that were being read when the log was cut off before them are gone", async () => {
  const driver = await openDriver(simulatedDisk(), { tailLimitBytes: 0 });
  await fill(driver, 8);
  const read = driver.log.entriesFrom(6, 8, 10_000);
  void driver.append([entry(4, 2)], hardState(2));
  assert.instance(await failureOfClass(EntriesGoneError, Promise.resolve(read)), EntriesGoneError);
});

test("the power failing at any operation leaves the old log or the new one, and term and vote", async () => {
  let [olds, news] = [0, 0];
  for (let at = 1; ; at++) {
    const disk = simulatedDisk(at);
    const driver = await openDriver(disk);
    await fill(driver, 25);
    await driver.append([], hardState(2, 3));
    await until(() => disk.names.includes("next.tmp"), "the next segment is being prepared");
    let wasLost = false;
    disk.onPowerLost = () => {
      wasLost = true;
    };
    disk.losePowerAt = disk.operations + at;
    void driver.append(entries(31, 32, 2), null, AT(30, 2));
    const isDone = (): boolean => driver.log.durableIndex === 32 && logFiles(disk).length === 1;
    await until(() => wasLost || isDone(), "the old segments are gone");
    disk.losePowerAt = Number.POSITIVE_INFINITY;
    disk.endProcess();
    const log = await openLog(disk);
    assert.equal(log.recovered.hardState, hardState(2, 3));
    if (log.lastIndex === 25) {
      olds += 1;
      assert.equal(await contentOf(log), entries(log.firstIndex, 25, 1, LONG).map(describe));
      assert.is(log.firstIndex, 1, "nothing of it is removed before the new one is there");
    } else {
      news += 1;
      assert.equal([log.firstIndex, log.termAt(30)], [31, 2]);
      assert.equal(await contentOf(log), entries(31, 32, 2).map(describe));
      assert.is(logFiles(disk).length, 1, "what was left of the old one is removed at the start");
    }
    if (!wasLost) break;
  }
  assert.ok(olds >= 2 && news > 2, `${olds} times the old one, ${news} times the new one`);
});

test("a full disk: the new log is not durable before there is room for it", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  await fill(driver, 5);
  await until(() => disk.names.includes("next.tmp"), "the next segment is ready");
  await driver.append([], hardState(2), AT(10, 2));
  await until(() => logFiles(disk).length === 1, "the old segment is gone");
  disk.capacityBytes = disk.usedBytes;
  await until(
    () => driver.log.full || disk.names.includes("next.tmp"),
    "the next one is ready, or cannot be",
  );
  disk.capacityBytes = 0;
  await driver.append([], hardState(3), AT(20, 3));
  await until(() => driver.log.full, "there is no room for another one");
  const third = driver.append([], hardState(4), AT(30, 4));
  assert.is(driver.log.durableIndex, 29);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  driver.log.retry();
  await third;
  assert.is(driver.log.durableIndex, 30);
});

test("opened beside a store that has come further, or elsewhere, the log begins anew where that is", async () => {
  for (const [index, term] of [
    [40, 1],
    [12, 2],
  ] as const) {
    const disk = simulatedDisk();
    const driver = await openDriver(disk);
    await fill(driver, 25);
    await driver.log.close();
    const log = await openLog(disk, { reach: { index, term, inTerm: 5 } });
    assert.equal([log.firstIndex, log.lastIndex, log.termAt(index)], [index + 1, index, term]);
    assert.equal(log.recovered.hardState, hardState(5, 0), "no vote of an earlier term is one in this");
    await log.close();
    await requireLog(disk, AT(index, term), []);
  }
});

test("opened beside a store that ends at an entry of the log, it stays as it is, vote included", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  await fill(driver, 25);
  await driver.log.close();
  const log = await openLog(disk, { reach: { index: 12, term: 1, inTerm: 5 } });
  assert.equal([log.firstIndex, log.lastIndex], [1, 25]);
  assert.equal(log.recovered.hardState, hardState(1, 1));
});

test("frames are numbered through all beginnings, so that a log can be told from an older copy of itself", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  assert.is(driver.log.durableSequence, 0);
  await fill(driver, 3);
  assert.is(driver.log.durableSequence, 3);
  const anew = driver.append([], hardState(2), AT(10, 2));
  assert.is(driver.log.durableSequence, 3);
  assert.is(driver.log.isTermDurable, false);
  await anew;
  assert.is(driver.log.durableSequence, 4);
  assert.is(driver.log.isTermDurable, true);
  await driver.log.close();
  assert.is((await openLog(disk)).durableSequence, 4);
});

test.run();
