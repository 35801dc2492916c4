/** History is compacted by itself, as far as the settings of the cluster say and no further. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_CHANGE_SETTINGS,
  KV_COMPACT,
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
} from "../../../../../src/kv/gen/kv.ts";
import { keepsAllUnasked } from "../../../../../src/kv/native/state/limits.ts";
import { countChangesAfter } from "../../../../../src/kv/native/store/change-counts.ts";
import { LeaderBench } from "../../support/leader-bench.ts";

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;

test("a budget of bytes is kept by steps, each when what was compacted before is off the disk", async () => {
  const bench = new LeaderBench();
  const { store } = bench.machine;
  bench.set({ name: KV_HISTORY_BYTES, limit: 100_000 });
  for (let round = 0; round < 50; round++) {
    for (let change = 0; change < 20; change++) bench.put("key", 1_000);
    const before = store.oldestRevision;
    await bench.pass(SECOND_MS);
    const compacted = store.oldestRevision;
    await bench.pass(3 * SECOND_MS, SECOND_MS);
    if (compacted > before) assert.is(store.oldestRevision, compacted, "the disk is not clean yet");
    await bench.tidyUp();
    assert.ok(store.historyBytes <= 100_000 + 21_000, String(store.historyBytes));
    if (round > 6)
      assert.ok(store.historyBytes >= 70_000, `history that has room stays: ${store.historyBytes}`);
  }
  assert.ok(bench.written.every((proc) => proc === KV_COMPACT.proc));
});

test("for deleted keys, whose records compaction leaves, history is not given up", async () => {
  const bench = new LeaderBench();
  const { store } = bench.machine;
  bench.set({ name: KV_HISTORY_BYTES, limit: 20_000 });
  const kept: number[] = [];
  for (let round = 0; round < 150; round++) {
    for (let key = 0; key < 10; key++) {
      bench.put(`${round}/${key}`);
      bench.delete(`${round}/${key}`);
    }
    await bench.pass(SECOND_MS);
    await bench.tidyUp();
    kept.push(store.revision - store.oldestRevision);
  }
  assert.ok(store.historyBytes > 40_000, `they exceed the budget: ${store.historyBytes}`);
  assert.ok(Math.min(...kept.slice(-30)) >= 20, kept.join());
  assert.ok(store.revision - store.oldestRevision < 400, kept.join());

  // Every member knows of the deletions, so their records go. History has the budget for itself again, and no more.
  while (store.reclaimer.isToBePurged(store.revision)) await store.reclaimer.purge(store.revision);
  assert.ok(store.historyBytes < 20_000, String(store.historyBytes));
  for (let round = 0; round < 100; round++) {
    for (let change = 0; change < 10; change++) bench.put("key", 100);
    await bench.pass(SECOND_MS);
    await bench.tidyUp();
    assert.ok(store.historyBytes < 22_000, `${store.historyBytes} in round ${round}`);
  }
});

test("24 hours are 24 to 25.5, whatever the pace of writes, and though leaders change", async () => {
  const bench = new LeaderBench();
  const { machine } = bench;
  bench.set({ name: KV_HISTORY_BYTES, limit: 0 }, { name: KV_HISTORY_MS, limit: 24 * HOUR_MS });
  /** When each revision was replaced by the next one. */
  const replacedMs: number[] = [];
  let lost = 1;
  const stepMs = 5 * MINUTE_MS;
  for (let step = 0; step < (80 * HOUR_MS) / stepMs; step++) {
    // Some hours with many writes, some with one, and from the 50th on none.
    const hour = Math.floor((step * stepMs) / HOUR_MS);
    const writes = hour >= 50 ? 0 : hour % 7 < 3 ? 5 : Number(step % 12 === 0 && hour % 7 < 6);
    for (let write = 0; write < writes; write++) {
      replacedMs[machine.revision] = bench.clock.nowMs;
      bench.put("key");
    }
    if (step % 40 === 39) bench.elect();
    await bench.pass(stepMs, MINUTE_MS);
    for (; lost < machine.store.oldestRevision; lost++) {
      const ageMs = bench.clock.nowMs - replacedMs[lost]!;
      assert.ok(ageMs >= 24 * HOUR_MS, `revision ${lost} is gone after ${ageMs / HOUR_MS} hours`);
      assert.ok(ageMs <= 25.5 * HOUR_MS, `revision ${lost} is gone after ${ageMs / HOUR_MS} hours`);
    }
  }
  assert.is(machine.store.oldestRevision, machine.revision, "what nobody replaces stays for ever");
  bench.written.length = 0;
  await bench.pass(HOUR_MS, MINUTE_MS);
  assert.equal(bench.written, [], "an idle cluster whose history is gone writes nothing");
});

test("while nobody writes, and history has to grow old, an entry a minute takes time along", async () => {
  const bench = new LeaderBench();
  bench.set({ name: KV_HISTORY_MS, limit: HOUR_MS });
  bench.put("key");
  bench.put("key");
  // A new leader starts with shorter steps.
  await bench.pass(2 * MINUTE_MS, SECOND_MS);
  bench.written.length = 0;
  await bench.pass(10 * MINUTE_MS, SECOND_MS);
  assert.equal(bench.written, Array(10).fill(KV_CHANGE_SETTINGS.proc));
});

test("of changes as many stay as are wanted, and all of the last 5 minutes", async () => {
  const bench = new LeaderBench();
  const { store } = bench.machine;
  bench.set({ name: KV_HISTORY_CHANGES, limit: 100 });
  for (let change = 0; change < 1_000; change++) bench.put("key");
  await bench.pass(4 * MINUTE_MS, MINUTE_MS);
  bench.put("key");
  assert.is(store.oldestRevision, 0);
  await bench.pass(2 * MINUTE_MS, MINUTE_MS);
  assert.is(store.oldestRevision, 901);
  for (let change = 0; change < 6; change++) bench.put("key");
  await bench.pass(6 * MINUTE_MS, MINUTE_MS);
  assert.is(store.oldestRevision, 901, "some more come together");
});

test("the limit on changes also applies when no write follows a burst", async () => {
  const bench = new LeaderBench();
  bench.set({ name: KV_HISTORY_CHANGES, limit: 100 });
  for (let change = 0; change < 1_000; change++) bench.put("key");
  await bench.pass(7 * MINUTE_MS, MINUTE_MS);
  assert.is(bench.machine.store.oldestRevision, 900);
  bench.written.length = 0;
  await bench.pass(HOUR_MS, MINUTE_MS);
  assert.equal(bench.written, []);
});

test("a new cluster has a budget of 1 GiB; data that release 0.1.0 began are kept until somebody sets one", async () => {
  const bench = new LeaderBench();
  const { store } = bench.machine;
  Object.defineProperty(store, "historyBytes", { value: 2 ** 30 + 1, writable: true });
  for (let change = 0; change < 10; change++) bench.put("key");
  await bench.pass(SECOND_MS);
  assert.is(store.oldestRevision, 4);
  assert.is(keepsAllUnasked(bench.machine), false);

  const old = new LeaderBench();
  const { machine } = old;
  machine.restore({ appliedIndex: 5, appliedTerm: 1, logTimeMs: 77_000 }, machine.sections);
  old.elect();
  Object.defineProperty(machine.store, "historyBytes", { value: 2 ** 40 });
  for (let change = 0; change < 10; change++) old.put("key");
  await old.pass(HOUR_MS, MINUTE_MS);
  assert.equal([machine.store.oldestRevision, keepsAllUnasked(machine)], [0, true]);
  old.set({ name: KV_HISTORY_BYTES, limit: 2 ** 30 });
  await old.pass(SECOND_MS);
  assert.ok(machine.store.oldestRevision > 0);
  assert.is(keepsAllUnasked(machine), false);
});

test("history gives way while memory is full, unless its size has no limit", async () => {
  const bench = new LeaderBench();
  const step = async () => {
    await bench.pass(SECOND_MS);
    await bench.tidyUp();
    return bench.machine.store.oldestRevision;
  };
  for (let change = 0; change < 4_000; change++) bench.put("key");
  bench.set({ name: KV_HISTORY_BYTES, limit: 0 });
  bench.memory.isFull = true;
  assert.is(await step(), 0);
  bench.set({ name: KV_HISTORY_BYTES, limit: 2 ** 30 });
  assert.is(await step(), 3_000);
  bench.memory.isFull = false;
  assert.is(await step(), 3_000);
  bench.memory.isFull = true;
  assert.is(await step(), 4_000);
});

for (const termMs of [200, 600, 900, 30_000]) {
  test(`leaders that each last ${termMs} ms record at least half of their time`, async () => {
    const bench = new LeaderBench();
    bench.set({ name: KV_HISTORY_MS, limit: HOUR_MS });
    bench.put("key");
    bench.put("key");
    const startMs = bench.machine.logTimeMs;
    for (let leaders = 0; leaders < 10; leaders++) {
      bench.elect();
      await bench.pass(termMs, 100);
    }
    const share = (bench.machine.logTimeMs - startMs) / (10 * termMs);
    assert.ok(share >= 0.5 && share <= 1, String(share));
  });
}

/** Creates a history of `changes` puts before each of two restores, and 10 puts after the second. */
async function restoredTwice(changes: number): Promise<LeaderBench> {
  const bench = new LeaderBench();
  for (const leap of [2 ** 41, 2 ** 42]) {
    for (let change = 0; change < changes; change++) bench.put("key", 100);
    await bench.tidyUp();
    bench.machine.store.leap(leap);
    await bench.tidyUp();
  }
  for (let change = 0; change < 10; change++) bench.put("key", 100);
  return bench;
}

test("after a restore, an exceeded size limit discards only the oldest part of the backup's history", async () => {
  const bench = await restoredTwice(100);
  const { store } = bench.machine;
  bench.set({ name: KV_HISTORY_BYTES, limit: store.historyBytes - 1 });
  await bench.pass(SECOND_MS);
  assert.ok(store.oldestRevision > 40 && store.oldestRevision < 70, String(store.oldestRevision));
});

test("after a restore, full memory discards three quarters of the changes", async () => {
  const bench = await restoredTwice(994);
  bench.memory.isFull = true;
  await bench.pass(SECOND_MS);
  const { store } = bench.machine;
  assert.is(countChangesAfter(store, store.oldestRevision), 500);
  assert.is(store.oldestRevision, 2 ** 41 + 505);
});

test("after a restore, a limit on changes does not count the skipped revisions", async () => {
  const bench = await restoredTwice(100);
  bench.set({ name: KV_HISTORY_CHANGES, limit: 162 });
  for (let minute = 0; minute < 10; minute++) {
    await bench.pass(MINUTE_MS);
    bench.set();
  }
  assert.is(bench.machine.store.oldestRevision, 50);
});

test.run();
