// test-computes
/** An interrupted write of the last frame never counts as damage. A flipped bit does, where the sectors show it. */
import { setImmediate } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { FRAME_HEADER_BYTES, segmentName } from "../../../../src/kv/native/log/format.ts";
import type { RecoveredLog } from "../../../../src/kv/native/log/log-options.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { drawn, firstSeed } from "../../../support/seeds.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { SECTOR_BYTES } from "../../../support/simulated/file.ts";
import { type Driver, entry, openDriver, openLog, simulatedDisk } from "./log-harness.ts";

const SEEDS = drawn(60);
const FIRST_SEED = firstSeed(SEEDS);
/** With the longest value, a frame touches five sectors, which have 32 subsets. */
const VALUE_BYTES_MAX = 3 * SECTOR_BYTES;
/** The bytes of a frame that are not its one entry's value. */
const OVERHEAD_BYTES = 56;

/** The write of a log's last frame, which lies from `start` to `end` in the file `name`. */
interface LastWrite {
  readonly disk: SimulatedDisk;
  readonly name: string;
  readonly before: Buffer;
  readonly after: Buffer;
  readonly start: number;
  readonly end: number;
}

async function append(driver: Driver, value: string): Promise<void> {
  await driver.append([entry(driver.log.lastIndex + 1, 1, value)]);
  // The simulated disk needs only microtasks to prepare the next segment.
  await setImmediate();
}

/**
 * Writes a log whose last segment is a new file or a reused one.
 * @param values  those of the last two frames
 */
async function lastWrite(
  isReused: boolean,
  oldValue: () => string,
  values: readonly [string, string],
): Promise<LastWrite> {
  const disk = simulatedDisk();
  const driver = await openDriver(disk);
  const { log } = driver;
  const firstFile = disk.entries.get(segmentName(1));
  const segment = () => log["segments"].current;
  if (isReused) {
    while (segment().number < 2) await append(driver, oldValue());
    await log.discardThrough(log.lastIndex, true);
    while (segment().number < 4) await append(driver, oldValue());
  }
  await append(driver, values[0]);
  const { name, usedBytes: start } = segment();
  assert.is(disk.entries.get(name), firstFile);
  const before = disk.contentOf(name);
  await append(driver, values[1]);
  const write = { disk, name, before, after: disk.contentOf(name), start, end: segment().usedBytes };
  await log.close();
  return write;
}

async function recover({ disk, name }: LastWrite, content: Buffer): Promise<RecoveredLog> {
  disk.overwrite(name, content);
  const log = await openLog(disk);
  await log.close();
  return log.recovered;
}

/** Returns values of any length that consist of text, of zeros, or of long runs of both. */
function valuesOf(random: () => number): () => string {
  const run = (): string =>
    (random() < 0.3 ? "\0" : "x").repeat(Math.floor(random() * random() * SECTOR_BYTES));
  return () =>
    Array.from({ length: 1 + Math.floor(random() * 4) }, run)
      .join("")
      .slice(0, VALUE_BYTES_MAX);
}

for (const isReused of [false, true]) {
  const file = isReused ? "a reused file" : "a new file";

  test(`in ${file}, no subset of the last write's sectors is taken for damage`, async () => {
    let tornWrites = 0;
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      const value = valuesOf(seededRandom(seed));
      const write = await lastWrite(isReused, value, [value(), value()]);
      const firstSector = Math.floor(write.start / SECTOR_BYTES);
      const sectors = Math.ceil((write.end + FRAME_HEADER_BYTES) / SECTOR_BYTES) - firstSector;
      for (let subset = 0; subset < 2 ** sectors; subset++) {
        const content = Buffer.from(write.before);
        for (let at = 0; at < sectors; at++) {
          const from = (firstSector + at) * SECTOR_BYTES;
          if (subset & (1 << at)) write.after.copy(content, from, from, from + SECTOR_BYTES);
        }
        const { hasLostEnd, tornBytes } = await recover(write, content);
        assert.not.ok(hasLostEnd, `seed ${seed}, sectors ${subset.toString(2)}`);
        if (tornBytes > 0) tornWrites += 1;
      }
    }
    assert.ok(tornWrites > SEEDS / 2);
  });

  test(`in ${file}, that holds wherever a sector ends in the frame's header or at its end`, async () => {
    const oldValue = (): string => "x".repeat(700);
    const { start } = await lastWrite(isReused, oldValue, ["", ""]);
    for (let inFirstSector = 4; inFirstSector <= 2 * FRAME_HEADER_BYTES; inFirstSector += 4)
      for (const beyondSecond of [-FRAME_HEADER_BYTES, -4, 0, 4]) {
        const padding = "x".repeat(2 * SECTOR_BYTES - inFirstSector - (start % SECTOR_BYTES));
        const value = "y".repeat(inFirstSector + SECTOR_BYTES + beyondSecond - OVERHEAD_BYTES);
        const write = await lastWrite(isReused, oldValue, [padding, value]);
        const boundary = write.start + inFirstSector;
        assert.equal([boundary % SECTOR_BYTES, write.end], [0, boundary + SECTOR_BYTES + beyondSecond]);
        for (const lost of [boundary - SECTOR_BYTES, boundary, boundary + SECTOR_BYTES]) {
          const content = Buffer.from(write.after);
          write.before.copy(content, lost, lost, lost + SECTOR_BYTES);
          assert.not.ok(
            (await recover(write, content)).hasLostEnd,
            `${inFirstSector} ${beyondSecond} ${lost}`,
          );
        }
      }
  });

  // Old bytes cannot be told from new ones, so in a reused file only the header and the end mark prove a write.
  for (const valueBytes of isReused ? [10, 400] : [10, 400, VALUE_BYTES_MAX])
    test(`in ${file}, a flipped bit in a last frame with ${valueBytes} bytes is a lost end`, async () => {
      const write = await lastWrite(isReused, () => "x".repeat(700), ["first", "y".repeat(valueBytes)]);
      const random = seededRandom(FIRST_SEED);
      for (let at = write.start; at < write.end; at += at < write.start + 100 ? 1 : 7) {
        const isInHeader = at < write.start + FRAME_HEADER_BYTES;
        for (const bit of isInHeader ? [0, 1, 2, 3, 4, 5, 6, 7] : [Math.floor(random() * 8)]) {
          const content = Buffer.from(write.after);
          content[at]! ^= 1 << bit;
          assert.ok((await recover(write, content)).hasLostEnd, `byte ${at - write.start}, bit ${bit}`);
        }
      }
      assert.not.ok((await recover(write, write.after)).hasLostEnd);
    });
}

test.run();
