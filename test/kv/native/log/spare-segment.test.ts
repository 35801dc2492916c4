import { test } from "uvu";
import * as assert from "uvu/assert";
import { type FreeBytes, SpareSegment } from "../../../../src/kv/native/log/spare-segment.ts";
import { simulatedDisk } from "./log-harness.ts";

const MIB = 1 << 20;

/** A spare segment on a disk that has room for half of it. */
class Bench {
  readonly disk = simulatedDisk();
  readonly spare: SpareSegment;
  attempts = 0;

  constructor(freeBytes: FreeBytes) {
    this.disk.capacityBytes = MIB;
    const mounted = this.disk.mount();
    const create = mounted.create.bind(mounted);
    mounted.create = (name) => {
      this.attempts += 1;
      return create(name);
    };
    this.spare = new SpareSegment(mounted, 2 * MIB, freeBytes, { changed() {}, failed() {} });
  }

  async retry(times: number): Promise<void> {
    for (let count = 0; count < times; count++) {
      this.spare.retry();
      await this.spare.preparation;
    }
  }
}

test("a nearly full disk is not written to again until the segment fits", async () => {
  const bench: Bench = new Bench(async () => bench.disk.capacityBytes);
  await bench.retry(100);
  assert.equal([bench.attempts, bench.spare.shortage], [1, "space"]);
  bench.disk.capacityBytes = 2 * MIB;
  await bench.retry(1);
  assert.is(bench.spare.shortage, null);
});

test("attempts back off if a quota hides the lack of space", async () => {
  const bench = new Bench(async () => Number.POSITIVE_INFINITY);
  await bench.retry(100);
  assert.is(bench.attempts, 7);
  bench.disk.capacityBytes = 2 * MIB;
  await bench.retry(100);
  assert.is(bench.spare.shortage, null);
});

test.run();
