/** KV_LIST, as a client gets it (idl/kv.x). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvConsistency, type KvListArgs, KvListWhat, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { latin1 } from "../../../support/list-model.ts";
import { turns } from "../../../support/until.ts";
import {
  KvServiceBench as Bench,
  EMPTY,
  failure,
  HEADER,
  type Settled,
} from "../support/kv-service-bench.ts";

const ALL: KvListArgs = {
  ...{ span: { start: EMPTY, end: EMPTY }, what: KvListWhat.KV_LIST_KEYS, backwards: false, separator: 0x2f },
  ...{ limit: 0, revision: 0, consistency: KvConsistency.KV_LINEARIZABLE, from: EMPTY },
};

function list(bench: Bench, changes: Partial<KvListArgs> = {}): Promise<Settled> {
  return bench.call("list", { ...ALL, ...changes });
}

const namesOf = ({ result }: Settled): string[] => result.ok.keys.map(latin1);

function filled(): Bench {
  const bench = new Bench();
  bench.fill("a", "dir/b", "dir/c", "dir/sub/d", "z");
  return bench;
}

test("keys, levels, pairs and a count, each with nothing else", async () => {
  const bench = filled();
  const keys = await list(bench);
  assert.equal(keys.header, { ...HEADER, revision: 5 });
  assert.equal(namesOf(keys), ["a", "dir/b", "dir/c", "dir/sub/d", "z"]);
  assert.equal([keys.result.ok.pairs, keys.result.ok.count, keys.result.ok.revision], [[], 5, 5]);
  assert.is(keys.result.ok.next.length, 0);
  assert.equal(namesOf(await list(bench, { what: KvListWhat.KV_LIST_LEVELS })), ["a", "dir/", "z"]);
  const { result: counted } = await list(bench, { what: KvListWhat.KV_LIST_COUNT });
  assert.equal([counted.ok.count, counted.ok.keys, counted.ok.pairs], [5, [], []]);
  const { result: pairs } = await list(bench, { what: KvListWhat.KV_LIST_PAIRS, backwards: true, limit: 1 });
  assert.equal([latin1(pairs.ok.pairs[0].value), pairs.ok.pairs[0].modRevision], ["z!", 5]);
  assert.is(latin1(pairs.ok.next), "dir/sub/d");
});

test("an answer that would grow too large says where it goes on", async () => {
  const bench = new Bench();
  const long = ["1", "2", "3"].map((digit) => digit.repeat(19));
  bench.fill(...long);
  const first = await list(bench);
  assert.equal([namesOf(first), latin1(first.result.ok.next)], [long.slice(0, 2), long[2]]);
  const { revision, next } = first.result.ok;
  bench.fill("4");
  const second = await list(bench, { revision, from: next });
  assert.equal([namesOf(second), second.result.ok.next.length], [long.slice(2), 0]);
  const pairs = await list(bench, { what: KvListWhat.KV_LIST_PAIRS });
  assert.equal([pairs.result.ok.pairs.length, latin1(pairs.result.ok.next)], [1, long[1]]);
});

test("a count of the past, and one that goes no further than its limit", async () => {
  const bench = filled();
  const count = async (changes: Partial<KvListArgs>): Promise<[number, string]> => {
    const { ok } = (await list(bench, { what: KvListWhat.KV_LIST_COUNT, ...changes })).result;
    return [ok.count, latin1(ok.next)];
  };
  assert.equal(await count({ revision: 3 }), [3, ""]);
  assert.equal(await count({ limit: 2 }), [2, "dir/c"]);
  assert.equal(await count({ from: Buffer.from("dir/c") }), [3, ""]);
  assert.equal(await count({ from: Buffer.from("dir/c"), backwards: true }), [3, ""]);
  assert.equal(await count({ span: { start: Buffer.from("z"), end: Buffer.from("a") } }), [0, ""]);
});

test("history that was compacted has a status of its own; KV_RANGE keeps the one that released clients know", async () => {
  const bench = filled();
  bench.machine.store.compact(4);
  const message = "history was compacted: the oldest revision that can be read is 4";
  assert.equal((await list(bench, { revision: 3 })).result, failure(KvStatus.KV_COMPACTED, message));
  assert.equal((await bench.range({ revision: 3 })).result, failure(KvStatus.KV_INVALID, message));
  assert.is((await list(bench, { revision: 4 })).result.ok.count, 4);
  assert.equal((await list(bench, { revision: 6 })).result, failure(KvStatus.KV_FUTURE_REVISION));
});

test("a separator of more than a byte is invalid", async () => {
  const refused = failure(KvStatus.KV_INVALID, "the separator must be one byte (0 to 255)");
  assert.equal((await list(new Bench(), { separator: 256 })).result, refused);
});

test("a store without any key has an empty list", async () => {
  for (const what of Object.values(KvListWhat)) {
    const { ok } = (await list(new Bench(), { what })).result;
    assert.equal([ok.pairs, ok.keys, ok.count, ok.next.length, ok.revision], [[], [], 0, 0, 0]);
  }
});

test("at the time limit, a search returns what it has found, and one that has not begun is refused", async () => {
  const bench = new Bench();
  const keys = Array.from({ length: 10_000 }, (_, at) => String(at).padStart(4, "0"));
  bench.fill(...keys, "later");
  const past = { what: KvListWhat.KV_LIST_COUNT, revision: keys.length };
  const answers = Promise.all([list(bench, past), list(bench, past)]);
  // The first search uses up this turn of the event loop, and the next turn comes too late.
  await turns(1);
  bench.clock.standStill(1_000);
  const [begun, waiting] = await bench.clock.complete(answers, 1_000, "both calls are answered");
  const { count, next } = begun.result.ok;
  assert.ok(count > 0 && count < keys.length, `${count} keys`);
  assert.is(latin1(next), keys[count]);
  assert.is(waiting.result.status, KvStatus.KV_BUSY);
});

test.run();
