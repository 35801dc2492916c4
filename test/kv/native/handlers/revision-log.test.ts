/** What a call of KV_LOG costs, and how it ends if it cannot finish. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_LOG_COMPLETE, KV_MAY_READ, type KvLogArgs, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { Access } from "../../../../src/kv/protocol/model/access.ts";
import { LEAP_MIN } from "../../../../src/kv/record-format/leap.ts";
import { CallRefusal } from "../../../../src/oncrpc/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { LogBench, span, type Write } from "../support/log-bench.ts";

const CFG = [span("cfg/", "cfg0")];
const WIDE = [span("wide/", "wide0")];

function puts(prefix: string, count: number): Write[] {
  return Array.from({ length: count }, (_, at) => [`${prefix}${at}`, "v"]);
}

/** Returns the revisions of one page, and the number of records that the call has read. */
async function measure(bench: LogBench, args: Partial<KvLogArgs>) {
  const { changes } = bench.machine.store;
  const { at } = changes;
  let reads = 0;
  changes.at = (revision) => {
    reads += 1;
    return at.call(changes, revision);
  };
  const { entries, next } = await bench.page(args);
  changes.at = at;
  return { revisions: entries.map(({ revision }) => revision), next, reads };
}

/** Returns a store with 10,000 keys under `wide/`, and the revisions of the last changes there, newest first. */
function wideStore(): { bench: LogBench; revisions: number[] } {
  const bench = new LogBench();
  for (let part = 0; part < 10; part++) bench.write(puts(`wide/${part}/`, 1_000));
  const revisions = puts("wide/3/", 11).map((write) => bench.write([write]));
  return { bench, revisions: revisions.reverse() };
}

function writeHeartbeats(bench: LogBench): void {
  for (let round = 0; round < 5; round++) bench.write(puts("heartbeats/", 1_000), "bob");
}

test("the changes of other keys add hardly any reads to the log of a prefix, which includes deleted keys", async () => {
  const bench = new LogBench();
  const revisions = [bench.write(puts("cfg/", 100)), bench.write([["cfg/7", null]])].reverse();
  const before = await measure(bench, { spans: CFG });
  writeHeartbeats(bench);
  const after = await measure(bench, { spans: CFG });
  assert.equal([after.revisions, after.next], [revisions, 0]);
  assert.ok(after.reads <= before.reads + 2, `${after.reads} reads instead of ${before.reads}`);
});

test("a short log of many keys reads few records, and a lookup of these keys takes several turns", async () => {
  const { bench, revisions } = wideStore();
  const expected = [revisions.slice(0, 10), revisions[10]];
  bench.keysPerTurn = 200;
  for (const spans of [WIDE, [span("", "")]]) {
    const page = await measure(bench, { spans, limit: 10 });
    assert.equal([page.revisions, page.next, bench.turns], [...expected, 0]);
    assert.ok(page.reads < 30, `${page.reads} reads`);
  }
  writeHeartbeats(bench);
  const page = await measure(bench, { spans: WIDE, limit: 10 });
  assert.equal([page.revisions, page.next], expected);
  assert.ok(page.reads < 150, `${page.reads} reads`);
  assert.ok(bench.turns >= 3, `${bench.turns} turns`);
});

test("a lookup visits only the blocks of keys with the newest changes, also after a restart", async () => {
  const { bench } = wideStore();
  const revisions = ["wide/0/5", "wide/4/500"].map((key) => bench.write([[key, "new"]]));
  writeHeartbeats(bench);
  bench.keysPerTurn = 200;
  for (let life = 0; life < 2; life++) {
    const page = await measure(bench, { spans: WIDE, limit: 1 });
    assert.equal([page.revisions, page.next], [[revisions[1]], revisions[0]]);
    // A visit of all keys would take more than 12 turns.
    assert.ok(bench.turns <= 4, `${bench.turns} turns`);
    await bench.restart();
  }
});

test("a search that times out returns its whole revisions, or KV_BUSY if it has passed none", async () => {
  const { bench, revisions } = wideStore();
  bench.keysPerTurn = 200;
  bench.turnsMax = 1;
  const page = await measure(bench, { spans: WIDE });
  assert.equal([page.revisions, page.next], [revisions, 10_000]);
  assert.is((await bench.call({ spans: WIDE, revision: page.next })).result.status, KvStatus.KV_BUSY);
});

test("other users' changes do not end a search, unless its page is full or a third of its time is over", async () => {
  const bench = new LogBench();
  const revisions: number[] = [];
  for (let round = 0; round < 2; round++) {
    revisions.unshift(bench.write([["cfg/port", "v"]]));
    for (let at = 0; at < 2_500; at++) bench.write([["cfg/beat", "v"]], "bob");
  }
  for (const spans of [CFG, [span("", "")]]) {
    const page = await measure(bench, { spans, user: "ann" });
    assert.equal([page.revisions, page.next], [revisions, 0]);
  }
  const full = await measure(bench, { user: "ann", limit: 1 });
  assert.ok(full.next > revisions[1]! && full.next < revisions[0]!, `next is ${full.next}`);
  bench.keysPerTurn = 200;
  bench.turnsMax = 9;
  const partial = await measure(bench, { user: "ann" });
  assert.equal([partial.revisions, bench.turns], [[], 3]);
  assert.ok(partial.next > revisions[0]! && partial.next < bench.machine.revision);
});

test("a compaction during a search cuts the log off, and fails a complete log", async () => {
  const bench = new LogBench();
  bench.keysPerTurn = 200;
  const revisions = [1, 2, 3].map(() => bench.write(puts("cfg/", 100)));
  const compactAt = (revision: number) => async () => {
    bench.machine.store.compact(revision);
    await bench.reclaim();
  };
  bench.betweenTurns = compactAt(revisions[0]!);
  const { entries, next, cutOff } = await bench.page({ spans: CFG });
  assert.equal([entries.map(({ revision }) => revision), next, cutOff], [[300, 200], 0, true]);
  bench.betweenTurns = compactAt(revisions[1]!);
  const { result } = await bench.call({ spans: CFG, flags: KV_LOG_COMPLETE, after: revisions[0]! });
  assert.is(result.status, KvStatus.KV_COMPACTED);
});

test("a complete log fails instead of leaving out forbidden keys, or changes that a restore has lost", async () => {
  const bench = new LogBench();
  const revision = bench.write(puts("cfg/", 2));
  await bench.restart();
  bench.machine.store.leap(LEAP_MIN);
  await bench.restart();
  const flags = KV_LOG_COMPLETE;
  assert.is((await bench.call({ flags, after: revision })).result.status, KvStatus.KV_OK);
  assert.is((await bench.call({ flags, after: revision + 1 })).result.status, KvStatus.KV_COMPACTED);
  bench.access = new Access([{ who: "user:ann", denied: false, may: KV_MAY_READ, ...span("cfg/1", "") }]);
  assert.is((await bench.page({ spans: CFG })).entries[0]!.events.length, 1);
  await failureOfClass(CallRefusal, bench.call({ spans: CFG, flags }));
});

test.run();
