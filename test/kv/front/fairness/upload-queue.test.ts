import { test } from "uvu";
import * as assert from "uvu/assert";
import { UploadQueue } from "../../../../src/kv/front/fairness/upload-queue.ts";
import { UPLOAD_STALLED_CHECKS } from "../../../../src/kv/front/policy.ts";
import type { Upload } from "../../../../src/oncrpc/connection-budget.ts";

const MIB = 1 << 20;

class Bench {
  /** The uploads that were told to continue, by their numbers. */
  readonly woken: number[] = [];
  readonly uploads: Upload[] = [];
  readonly timers: (() => void)[] = [];
  readonly waits: [cause: string, ms: number][] = [];
  readonly queue: UploadQueue;

  /** Creates a queue with room to receive, and to work on, so many uploads of 1 MiB. */
  constructor(receiving: number, working: number) {
    const after = (_: number, callback: () => void) => {
      this.timers.push(callback);
      return () => {};
    };
    this.queue = new UploadQueue(
      { after, endOfTurn: queueMicrotask },
      { receivingBytes: () => receiving * MIB, workingBytes: () => working * 2 * MIB },
      (cause, ms) => this.waits.push([cause, ms]),
    );
  }

  /** Begins uploads, and returns which of them may continue. */
  begin(count: number, bytes = MIB): boolean[] {
    return Array.from({ length: count }, () => {
      const number = this.uploads.length;
      const upload = this.queue.begin(bytes, () => this.woken.push(number));
      this.uploads.push(upload);
      return upload.mayContinue(100);
    });
  }

  check(count = 1): void {
    for (let done = 0; done < count; done++) for (const timer of this.timers.splice(0)) timer();
  }
}

test("uploads wait while the engine has enough large requests, and start in order", () => {
  const bench = new Bench(100, 2);
  assert.equal(bench.begin(5), [true, true, false, false, false]);
  const answered = bench.uploads.slice(0, 2).map((upload) => {
    const end = bench.queue.work(2 * MIB);
    upload.end();
    return end;
  });
  assert.equal(bench.woken, []);
  // The client of the next upload has gone.
  bench.uploads[2]!.end();
  for (const end of answered) end();
  assert.equal(bench.woken, [3, 4]);
});

test("the wait of the oldest upload is reported with its cause", () => {
  const bench = new Bench(1, 100);
  bench.begin(1);
  bench.check();
  assert.equal(bench.waits, []);
  bench.begin(1);
  bench.check(2);
  assert.equal(bench.waits, [
    ["uploads", 25],
    ["uploads", 50],
  ]);
});

test("slow uploads run side by side, as far as the memory allows, and keep their room", () => {
  const bench = new Bench(5, 2);
  bench.begin(8);
  for (let check = 1; check <= 3 * UPLOAD_STALLED_CHECKS; check++) {
    for (const upload of bench.uploads) if (upload.reservedBytes > 0) upload.mayContinue(check * 10_000);
    bench.check();
  }
  assert.equal(bench.woken, [2, 3, 4]);
});

for (const [kind, bytesPerCheck] of [
  ["stalled", 0],
  ["trickling", 10],
] as const)
  test(`a ${kind} upload loses its room, and queues again when more data arrives`, () => {
    const bench = new Bench(1, 100);
    assert.equal(bench.begin(2), [true, false]);
    const slow = bench.uploads[0]!;
    for (let check = 1; check <= UPLOAD_STALLED_CHECKS; check++) {
      assert.ok(slow.mayContinue(100 + check * bytesPerCheck));
      bench.check();
    }
    assert.equal(bench.woken, [1]);
    assert.is(slow.reservedBytes, 0);
    assert.not.ok(slow.mayContinue(1_000));
    bench.uploads[1]!.end();
    assert.equal(bench.woken, [1, 0]);
  });

test("a newcomer waits for one stalled upload, not for all that came before it", () => {
  const bench = new Bench(1, 100);
  bench.begin(60);
  bench.check(UPLOAD_STALLED_CHECKS);
  assert.equal(bench.woken, [59]);
});

test("a modest upload passes slow large ones that have taken all room", () => {
  const bench = new Bench(3, 100);
  bench.begin(16);
  assert.equal(bench.begin(3, 200_000), [true, true, false]);
});

test("requests that are never answered delay other uploads, but do not stop them", () => {
  const bench = new Bench(100, 1);
  bench.queue.work(10 * MIB);
  assert.equal(bench.begin(2), [false, false]);
  bench.check(UPLOAD_STALLED_CHECKS);
  assert.equal(bench.woken, [0]);
  bench.check(UPLOAD_STALLED_CHECKS);
  assert.equal(bench.woken, [0, 1]);
});

test("a request that is larger than the room runs alone, and an empty queue keeps no timer", () => {
  const bench = new Bench(1, 1);
  assert.equal(bench.begin(2, 4 * MIB), [true, false]);
  for (const upload of bench.uploads) upload.end();
  bench.check();
  assert.equal([bench.woken, bench.timers], [[1], []]);
});

test.run();
