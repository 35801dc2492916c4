/** The times and authors that the state machine records. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvWhen } from "../../../../src/kv/gen/kv.ts";
import { STORE_STAMP_GROUPS_MAX } from "../../../../src/kv/gen/store.ts";
import { UNKNOWN_AUTHOR } from "../../../../src/kv/native/state/stamps/stamp-page.ts";
import { LogOfWrites } from "../../../support/log-of-writes.ts";
import { seededRandom } from "../../../support/seeded-random.ts";

const START_MS = Date.UTC(2026, 11, 28);
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const YEAR_MS = 365 * DAY_MS;

class Bench extends LogOfWrites {
  override clockMs = START_MS;

  /** Lets time pass for both the log and the wall clock. */
  pass(ms: number): void {
    this.nowMs += ms;
    this.clockMs += ms;
  }

  put(key: string = "k", user: string = "ann"): number {
    const args = { session: new Uint8Array(8), sequence: 0, condition: { when: KvWhen.KV_ALWAYS } };
    this.apply("put", { ...args, key: Buffer.from(key), value: Buffer.from("v") }, user);
    return this.machine.revision;
  }

  /** The times of all revisions, relative to `START_MS`. */
  get times(): number[] {
    const { revision, stamps } = this.machine;
    return Array.from({ length: revision }, (_, at) => stamps.groupOf(at + 1)!.timeMs - START_MS);
  }

  revisionAt(timeMs: number): number | undefined {
    return this.machine.stamps.revisionAt(START_MS + timeMs, this.machine.revision);
  }

  /** Restarts from a checkpoint, and returns the bytes that the stamps take in it, with their ids. */
  async storedBytes(): Promise<number> {
    await this.restart();
    const items = [...this.records.stateItems()].filter(([id]) => id.startsWith("stamp"));
    return items.reduce((sum, [id, item]) => sum + id.length + item.length, 0);
  }
}

test("a time finds the last change up to and including its millisecond", () => {
  const bench = new Bench();
  for (const pauseMs of [0, 10, 0, 10]) {
    bench.pass(pauseMs);
    bench.put();
  }
  assert.equal(bench.times, [0, 10, 10, 20]);
  assert.equal(
    [-1, 0, 9, 10, 19, 20, 21].map((timeMs) => bench.revisionAt(timeMs)),
    [undefined, 1, 1, 3, 3, 4, 4],
  );
});

test("changes from before the first stamp have none, and their last revision is current from then on", () => {
  const bench = new Bench();
  const put = { session: new Uint8Array(8), sequence: 0, condition: { when: KvWhen.KV_ALWAYS } };
  bench.apply("put", { ...put, key: Buffer.from("old"), value: Buffer.from("v") });
  assert.is(bench.machine.stamps.hash, 0, "servers of earlier releases compute the same hash");
  assert.not.ok(bench.machine.sections.takeChanges().some(({ id }) => Buffer.from(id).includes("stamp")));
  bench.apply("changeSettings", { ...put, changes: [] }, "");
  bench.pass(10);
  bench.put("new", "");
  assert.is(bench.machine.stamps.groupOf(1), undefined);
  assert.is(bench.machine.stamps.groupOf(2)!.author, UNKNOWN_AUTHOR);
  assert.equal(
    [-1, 0, 9, 10].map((timeMs) => bench.revisionAt(timeMs)),
    [undefined, 1, 1, 2],
  );
});

test("time stands still while a clock that has stepped back catches up, also across a restart", async () => {
  const bench = new Bench();
  bench.put();
  bench.pass(10);
  bench.put();
  await bench.restart();
  bench.clockMs -= YEAR_MS;
  bench.put();
  bench.clockMs += YEAR_MS + 5;
  bench.put();
  assert.equal(bench.times, [0, 10, 10, 15]);
});

test("a clock that was a year ahead for a minute spoils no time once it is back", async () => {
  const bench = new Bench();
  bench.put();
  bench.clockMs += YEAR_MS;
  bench.put();
  bench.pass(MINUTE_MS);
  bench.put();
  await bench.restart();
  bench.clockMs -= YEAR_MS;
  bench.put();
  bench.pass(10);
  bench.put();
  await bench.restart();
  assert.equal(bench.times, [0, MINUTE_MS, MINUTE_MS, MINUTE_MS, MINUTE_MS + 10]);
  assert.equal([bench.revisionAt(MINUTE_MS - 1), bench.revisionAt(MINUTE_MS)], [1, 4]);
});

test("the times after a long outage stay when a clock falls behind that outage, or steps back a day later", () => {
  const bench = new Bench();
  bench.put();
  bench.clockMs += 7 * DAY_MS;
  bench.put();
  bench.clockMs -= YEAR_MS;
  bench.put();
  bench.clockMs += YEAR_MS;
  bench.pass(2 * DAY_MS);
  bench.put();
  bench.clockMs -= 5 * DAY_MS;
  bench.put();
  assert.equal(
    bench.times.map((timeMs) => timeMs / DAY_MS),
    [0, 7, 7, 9, 9],
  );
});

test("after an outage of any length, a clock that steps back by up to a day changes no time", () => {
  for (const outageMs of [DAY_MS / 3, 7 * DAY_MS])
    for (const stepMs of [DAY_MS / 12, DAY_MS]) {
      const bench = new Bench();
      bench.put();
      bench.clockMs += outageMs;
      bench.put();
      bench.clockMs -= stepMs;
      bench.put();
      assert.equal(bench.times, [0, outageMs, outageMs]);
    }
});

test("nightly outages do not add up to a jump that a wrong clock could take back", () => {
  const bench = new Bench();
  for (let night = 0; night < 7; night++) {
    bench.put();
    bench.pass(DAY_MS / 2);
    bench.clockMs += DAY_MS / 2;
  }
  bench.clockMs -= 4 * DAY_MS;
  bench.put();
  assert.equal(
    bench.times.map((timeMs) => timeMs / DAY_MS),
    [0, 1, 2, 3, 4, 5, 6, 6],
  );
});

test("under any clock, times never decrease and every time finds its revision", async () => {
  const random = seededRandom(44);
  const bench = new Bench();
  for (let count = 1; count <= 3 * STORE_STAMP_GROUPS_MAX; count++) {
    bench.pass(Math.floor(random() ** 8 * DAY_MS));
    if (random() < 0.05) bench.clockMs += Math.floor((random() - 0.5) * 20 * DAY_MS);
    bench.put("k", `user ${count % 3}`);
    if (count % 700 === 0) await bench.restart();
  }
  const { times } = bench;
  assert.equal(
    times,
    times.toSorted((a, b) => a - b),
  );
  for (const timeMs of times) assert.is(bench.revisionAt(timeMs), times.lastIndexOf(timeMs) + 1);
});

test("the state hash differs if a time or an author differs, and is the same after a restart", async () => {
  const hashesAfter = async (pauseMs: number, user: string, restarts: boolean): Promise<string> => {
    const bench = new Bench();
    bench.clockMs += pauseMs;
    bench.put("a", user);
    if (restarts) await bench.restart();
    bench.clockMs = START_MS + 100;
    bench.put("b");
    return String(bench.machine.states.at(bench.machine.appliedIndex));
  };
  const usual = await hashesAfter(0, "ann", false);
  assert.is(await hashesAfter(0, "ann", true), usual);
  assert.is.not(await hashesAfter(1, "ann", false), usual);
  assert.is.not(await hashesAfter(0, "bob", false), usual);
});

test("a change takes fewer than 16 bytes, even alone in its hour and with a hundred users in turn", async () => {
  const bench = new Bench();
  const count = 3 * STORE_STAMP_GROUPS_MAX;
  for (let at = 0; at < count; at++) {
    bench.pass(60 * MINUTE_MS);
    bench.put("k", `person-${at % 100}@example.com`);
  }
  assert.ok((await bench.storedBytes()) / count < 16);
});

test("pages stay within the size of an item if every change has another user with the longest name", async () => {
  const bench = new Bench();
  const nameOf = (at: number): string => `${at}`.padEnd(4, " ") + "\u00e9".repeat(126);
  for (let at = 1; at <= 600; at++) bench.put("k", nameOf(at));
  await bench.restart();
  for (let at = 1; at <= 600; at++) assert.is(bench.machine.stamps.groupOf(at)!.author, nameOf(at));
});

test("after a compaction, the stamps of removed records go away, and current keys keep theirs", async () => {
  const bench = new Bench();
  const kept = new Map<number, number>();
  for (let at = 0; at < 8 * STORE_STAMP_GROUPS_MAX; at++) {
    bench.pass(1_000);
    const isKept = at % 300 === 7;
    const revision = bench.put(isKept ? `kept ${at}` : "hot", `user ${at % 7}`);
    if (isKept) kept.set(revision, at);
  }
  const oldest = bench.machine.revision - 10;
  bench.apply("compact", { revision: oldest }, "");
  const bytesBefore = await bench.storedBytes();
  const { store, stamps } = bench.machine;
  const { hash } = stamps;
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  for (let step = 0; step < 10; step++) stamps.prune(store);
  assert.ok((await bench.storedBytes()) < bytesBefore / 5);
  assert.is(bench.machine.stamps.hash, hash);
  for (const [revision, at] of kept) {
    const { timeMs, author } = bench.machine.stamps.groupOf(revision)!;
    assert.equal([timeMs, author], [START_MS + 1_000 * (at + 1), `user ${at % 7}`]);
  }
  assert.is(bench.revisionAt(1_000 * oldest), oldest);
  for (const revision of [oldest - 1, 5_000, 8, 1]) assert.ok(bench.revisionAt(1_000 * revision)! < oldest);
});

test.run();
