/** The files of discarded segments become new segments, without being filled with zeros. */
import { setImmediate } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LogDamagedError } from "../../../../src/kv/native/log/errors.ts";
import { FRAME_HEADER_BYTES, HEADER_BYTES, segmentName } from "../../../../src/kv/native/log/format.ts";
import { SPARE_NAME } from "../../../../src/kv/native/log/spare-segment.ts";
import { KEPT_SEGMENT_POLLS, KEPT_SEGMENTS_MAX } from "../../../../src/kv/native/policy.ts";
import { failureOfClass } from "../../../support/failure.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk.ts";
import {
  contentOf,
  type Driver,
  describe,
  entry,
  openDriver,
  openLog,
  SEGMENT_BYTES,
  simulatedDisk,
} from "./log-harness.ts";

const TEXT = "x".repeat(700);
/** All frames have this size, so each new frame ends exactly where an old one begins. */
const FRAME_BYTES = 756;

async function append(driver: Driver, text: string = TEXT): Promise<void> {
  await driver.append([entry(driver.log.lastIndex + 1, 1, text)]);
  // The simulated disk needs only microtasks to prepare the next segment.
  await setImmediate();
}

async function beginSegments(driver: Driver, count: number): Promise<void> {
  const wanted = driver.log.segmentCount + count;
  while (driver.log.segmentCount < wanted) await append(driver);
}

function discard({ log }: Driver): Promise<void> {
  return log.discardThrough(log.lastIndex, true);
}

function logFiles(disk: SimulatedDisk): string[] {
  return disk.names.filter((name) => name !== SPARE_NAME);
}

/** Returns a log whose last segment is the reused file of its first, with one new frame. */
async function reusedLog(seed: number = 1): Promise<{ disk: SimulatedDisk; driver: Driver; last: string }> {
  const disk = simulatedDisk(seed);
  const first = await openDriver(disk);
  const file = disk.entries.get(segmentName(1));
  await beginSegments(first, 1);
  await discard(first);
  await beginSegments(first, 2);
  const last = segmentName(4);
  assert.is(disk.entries.get(last), file);
  return { disk, driver: first, last };
}

test("a log that is trimmed as it grows creates no more files", async () => {
  const { disk, driver } = await reusedLog();
  const operations: string[] = [];
  disk.onOperation = (operation) => operations.push(operation);
  for (let round = 0; round < 10; round++) {
    await discard(driver);
    await beginSegments(driver, 1);
  }
  assert.equal(
    operations.filter((operation) => operation === "create" || operation === "remove"),
    [],
  );
});

test("a reused segment ends with its last new frame, after each restart, and is not reported as torn", async () => {
  const { disk, driver: first } = await reusedLog();
  let driver = first;
  for (let life = 0; life < 3; life++) {
    const content = await contentOf(driver.log);
    disk.losePower();
    driver = await openDriver(disk);
    assert.equal(await contentOf(driver.log), content);
    assert.is(driver.log.recovered.tornBytes, 0);
    await append(driver);
  }
});

test("a frame may leave too little room for the end mark", async () => {
  for (let leftBytes = 0; leftBytes <= FRAME_HEADER_BYTES + 8; leftBytes += 4) {
    const { disk, driver, last } = await reusedLog();
    const frameBytes = SEGMENT_BYTES - HEADER_BYTES - FRAME_BYTES - leftBytes;
    await append(driver, "y".repeat(frameBytes - (FRAME_BYTES - TEXT.length)));
    assert.is(logFiles(disk).at(-1), last);
    assert.is(disk.contentOf(last).length, SEGMENT_BYTES);
    disk.losePower();
    const log = await openLog(disk);
    assert.equal([log.lastIndex, log.recovered.tornBytes], [driver.log.lastIndex, 0]);
  }
});

test("an intact old frame in the place of a lost end mark is not taken for a new one", async () => {
  const { disk, driver, last } = await reusedLog();
  const before = disk.contentOf(last);
  await append(driver);
  const content = disk.contentOf(last);
  const end = HEADER_BYTES + 2 * FRAME_BYTES;
  before.copy(content, end, end);
  assert.is(content.readUInt32BE(end + 8 + 4), 3, "the third frame of the file's first use");
  disk.overwrite(last, content);
  const log = await openLog(disk);
  assert.equal(await contentOf(log), await contentOf(driver.log));
  assert.ok(log.recovered.tornBytes > 0);
  assert.not.ok(disk.contentOf(last).subarray(end).some(Boolean));
});

test("the size of a torn frame does not include the old bytes, but they are erased with it", async () => {
  const { disk, driver, last } = await reusedLog();
  await append(driver);
  const content = disk.contentOf(last);
  const start = HEADER_BYTES + FRAME_BYTES;
  content[start + 100]! ^= 1;
  disk.overwrite(last, content);
  assert.is((await openLog(disk)).recovered.tornBytes, FRAME_BYTES);
  assert.not.ok(disk.contentOf(last).subarray(start).some(Boolean));
});

test("a reused segment that was closed reopens whole, and stays as it is if it is only read", async () => {
  const { disk, last } = await reusedLog();
  disk.endProcess();
  const found = disk.contentOf(last);
  await (await openLog(disk)).close();
  assert.ok(disk.contentOf(last).equals(found));
  const driver = await openDriver(disk);
  await append(driver);
  await driver.log.close();
  disk.losePower();
  const reopened = await openLog(disk);
  assert.equal([reopened.lastIndex, reopened.recovered.tornBytes], [driver.log.lastIndex, 0]);
});

test("a lost write in a reused segment is damage, although it brings an end mark back", async () => {
  const { disk, driver, last } = await reusedLog();
  const before = disk.contentOf(last);
  for (let count = 0; count < 3; count++) await append(driver);
  const content = disk.contentOf(last);
  before.copy(content, 512, 512, 1024);
  disk.overwrite(last, content);
  const error = await failureOfClass(LogDamagedError, openLog(disk));
  assert.match(error.message, "an intact later record follows");
});

test("old values that hold later frames of a copy of the log are not taken for damage", async () => {
  const copyDisk = simulatedDisk();
  const copy = await openDriver(copyDisk);
  for (let count = 0; count < 80; count++) await append(copy, "");
  const data = copyDisk.contentOf(segmentName(1)).subarray(0, SEGMENT_BYTES / 2);

  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  const file = disk.entries.get(segmentName(1));
  await driver.append([{ ...entry(1), data }]);
  await beginSegments(driver, 1);
  await discard(driver);
  await beginSegments(driver, 2);
  assert.is(disk.entries.get(segmentName(4)), file);
  disk.losePower();

  const log = await openLog(disk);
  assert.equal([log.lastIndex, log.recovered.tornBytes], [driver.log.lastIndex, 0]);
});

test("the power may fail at any operation while files are reused", async () => {
  for (let at = 1; at < 70; at++) {
    const { disk, driver } = await reusedLog(at);
    let acknowledged = driver.log.lastIndex;
    const write = async (): Promise<void> => {
      for (;;) {
        await discard(driver);
        await driver.append([entry(acknowledged + 1, 1, TEXT)]);
        acknowledged += 1;
      }
    };
    disk.losePowerAt = disk.operations + at;
    await new Promise<void>((resolve, reject) => {
      disk.onPowerLost = resolve;
      write().catch(reject);
    });
    const log = await openLog(disk);
    assert.ok(log.lastIndex === acknowledged || log.lastIndex === acknowledged + 1);
    const content = await contentOf(log);
    assert.equal(
      content,
      content.map((_, place) => describe(entry(log.firstIndex + place, 1, TEXT))),
    );
  }
});

test("only a few files are kept, and only while they are being reused", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  const poll = async (count: number): Promise<void> => {
    for (let polls = 0; polls < count; polls++) driver.log.retry();
    await setImmediate();
  };
  await beginSegments(driver, KEPT_SEGMENTS_MAX + 3);
  await discard(driver);
  assert.is(logFiles(disk).length, KEPT_SEGMENTS_MAX + 1);
  await poll(KEPT_SEGMENT_POLLS - 1);
  await beginSegments(driver, 1);
  await poll(KEPT_SEGMENT_POLLS - 1);
  assert.is(logFiles(disk).length, KEPT_SEGMENTS_MAX + 1);
  await poll(1);
  assert.is(logFiles(disk).length, driver.log.segmentCount);
});

test("kept files are deleted when space is short, and when the log is closed", async () => {
  for (const end of [({ log }: Driver) => log.discardThrough(0), ({ log }: Driver) => log.close()]) {
    const disk = simulatedDisk();
    const driver = await openDriver(disk);
    await beginSegments(driver, 3);
    await discard(driver);
    assert.is(logFiles(disk).length, 4);
    await end(driver);
    assert.equal(logFiles(disk), [segmentName(4)]);
  }
});

test("a file of another size is deleted instead of reused", async () => {
  const disk = simulatedDisk();
  const driver = await openDriver(disk, { firstSegmentBytes: SEGMENT_BYTES / 2 });
  await beginSegments(driver, 2);
  const second = disk.entries.get(segmentName(2));
  await discard(driver);
  await beginSegments(driver, 1);
  assert.equal(logFiles(disk), [segmentName(3), segmentName(4)]);
  assert.is(disk.entries.get(SPARE_NAME), second);
});

test("a log on a full disk continues in the files that it has", async () => {
  const { disk, driver } = await reusedLog();
  disk.capacityBytes = disk.usedBytes;
  for (let round = 0; round < 5; round++) {
    await discard(driver);
    await beginSegments(driver, 1);
    assert.is(driver.log.shortage, null);
  }
});

test("a lack of space or descriptors delays the reuse, but a failed sync is final", async () => {
  for (const [code, operation] of [
    ["EMFILE", "open"],
    ["ENOSPC", "rename"],
    ["ENOSPC", "syncDirectory"],
  ] as const) {
    const { disk, driver } = await reusedLog();
    await discard(driver);
    disk.onOperation = (begun) => {
      if (begun !== "open") return;
      disk.onOperation = () => {};
      disk.failNext(code, operation);
    };
    await beginSegments(driver, 1);
    assert.is(driver.failure !== undefined, operation === "syncDirectory");
    if (driver.failure !== undefined) continue;
    assert.ok(driver.log.full);
    driver.log.retry();
    await beginSegments(driver, 1);
    assert.not.ok(driver.log.full);
  }
});

test.run();
