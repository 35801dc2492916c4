/** The searches of an undo by time, against the real handler of KV_LOG. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Exclusions } from "../../../../src/kv/bulk/reading/exclusions.ts";
import { findRevision } from "../../../../src/kv/client/keys/revision-search.ts";
import { newestEntries, oldestEntries } from "../../../../src/kv/client/keys/selected-log.ts";
import type { KvLogArgs } from "../../../../src/kv/gen/kv.ts";
import { LogBench, span } from "../../native/support/log-bench.ts";

const APP = { spans: [span("app/", "app0")] };

/** Returns a client that counts its calls, and the revisions that they return. */
function readerOf(bench: LogBench) {
  const cost = { calls: 0, entries: 0 };
  const carryOut = async (_: unknown, args: KvLogArgs) => {
    const response = await bench.call(args);
    cost.calls += 1;
    if ("ok" in response.result) cost.entries += response.result.ok.entries.length;
    return response;
  };
  return { kv: { delivery: () => ({ carryOut }), revisionAt: async () => 1 } as never, cost };
}

function excluding(pattern: string) {
  const exclusions = new Exclusions([pattern]);
  return { ...APP, excludedAround: (key: Buffer) => exclusions.rangeAround(key) };
}

const revisionsOf = (entries: readonly { revision: number }[]) => entries.map(({ revision }) => revision);

test("the candidates after a quiet gap are found without reading the burst that follows it", async () => {
  const bench = new LogBench();
  const before = bench.write([["app/port", "1"]]);
  const startMs = bench.clockMs + 1;
  bench.clockMs += 3_600_000;
  const burst = Array.from({ length: 2_000 }, (_, at) => bench.write([[`app/${at % 10}`, "v"]]));
  const { kv, cost } = readerOf(bench);
  const found = await findRevision(kv, APP, { startMs, endMs: startMs + 999, form: "dated" });
  assert.ok(found.mismatch === "NOT_FOUND");
  assert.equal(revisionsOf(found.candidates), [burst[1], burst[0], before]);
  assert.ok(cost.calls < 20 && cost.entries < 60, JSON.stringify(cost));
});

test("the oldest revisions are found from every start, also among transactions and other keys", async () => {
  const bench = new LogBench();
  const written = Array.from({ length: 12 }, (_, at) => {
    if (at % 3 === 0) bench.write([["other", "v"]]);
    const revision = bench.write(Array.from({ length: 1 + (at % 4) }, (_, key) => [`app/${key}`, "v"]));
    return { revision, since: bench.clockMs };
  });
  const { kv } = readerOf(bench);
  for (const [at, { since }] of written.entries())
    for (const count of [1, 2]) {
      const expected = revisionsOf(written.slice(at, at + count)).reverse();
      assert.equal(revisionsOf(await oldestEntries(kv, APP, { since }, count)), expected);
    }
});

test("busy excluded levels and keys are cut out of the search, even if that takes more spans than a call has", async () => {
  const cases = [
    { pattern: "instances/", keyOf: (at: number) => `app/instances/${at}`, entriesMax: 20 },
    { pattern: "beat", keyOf: () => "app/beat", entriesMax: 20 },
    { pattern: "instances/", keyOf: (at: number) => `app/${at % 70}/instances/${at}`, entriesMax: 1_000 },
  ];
  for (const { pattern, keyOf, entriesMax } of cases) {
    const bench = new LogBench();
    const older = bench.write([["app/beat2", "v"]]);
    const newer = bench.write(["app/0/port", keyOf(0), "app/z"].map((key) => [key, "v"]));
    for (let at = 0; at < 2_000; at++) bench.write([[keyOf(at), "v"]]);
    const { kv, cost } = readerOf(bench);
    const { entries } = await newestEntries(kv, excluding(pattern), {}, 11);
    assert.equal(revisionsOf(entries), [newer, older]);
    assert.equal(
      entries[0]!.changes.map(({ key }) => String(key)),
      ["app/0/port", "app/z"],
    );
    assert.ok(cost.entries < entriesMax, `${pattern}: ${cost.entries} entries`);
  }
});

test.run();
