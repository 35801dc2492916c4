/** Several changes of one revision, as clients of one server see them: all or none, whatever they ask for. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_EVENTS_MAX,
  KV_QUOTA_BYTES,
  KV_WATCH_PREVIOUS,
  KvConsistency,
  type KvEvent,
  type KvPair,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import { decideTransaction } from "../../../../src/kv/native/state/transactions.ts";
import { ChangeSearch } from "../../../../src/kv/native/store/change-search.ts";
import { carryOut } from "../../../../src/kv/protocol/model/decision.ts";
import { type BranchText, okOf, txnArgs } from "../../../support/transactions.ts";
import { KvServiceBench } from "../support/kv-service-bench.ts";

const EMPTY = Buffer.alloc(0);
const ALL = { start: EMPTY, end: EMPTY };

class Bench extends KvServiceBench {
  /** Puts keys at once. Returns the revision that it makes. */
  together(keys: readonly string[], value: string): number {
    const ops = keys.map((key) => ({ kind: "KV_OP_PUT", key, value }) as const);
    const { revision } = okOf(carryOut(decideTransaction(this.machine, txnArgs([{ ops }]))));
    this.waiters.applied();
    return revision;
  }
}

function textOf({ key, value, modRevision }: KvPair): string {
  return `${Buffer.from(key)}=${Buffer.from(value)} ${modRevision}`;
}

test("as of any number there was all of a transaction or nothing, and the answer says as of when", async () => {
  const bench = new Bench();
  assert.is(bench.together(["a", "b", "c"], "1"), 3);
  assert.is(bench.together(["a", "b", "c"], "2"), 6);
  const first = ["a=1 3", "b=1 3", "c=1 3"];
  const second = ["a=2 6", "b=2 6", "c=2 6"];
  const expected = [[], [], first, first, first, second];
  for (const [at, pairs] of expected.entries()) {
    const revision = at + 1;
    const read = { revision, consistency: KvConsistency.KV_SERIALIZABLE };
    const range = await bench.call("range", { ...ALL, limit: 0, ...read });
    assert.equal(range.result.ok.pairs.map(textOf), pairs, `${revision}`);
    assert.is(range.result.ok.revision, [0, 0, 3, 3, 3, 6][at]);
  }
});

test("a watcher gets all changes of a transaction in one answer, wherever it begins to ask", async () => {
  const bench = new Bench();
  bench.fill("x");
  const revision = bench.together(["a", "b", "c"], "a value that is longer than an answer has room for");
  bench.fill("y");
  for (const from of [2, 3, revision]) {
    const { result } = await bench.watch({ from });
    const events = result.ok.events.map(
      ({ pair }: KvEvent) => `${Buffer.from(pair.key)} ${pair.modRevision}`,
    );
    assert.equal(events, [`a ${revision}`, `b ${revision}`, `c ${revision}`]);
    assert.is(result.ok.next, revision + 1);
  }
  const { result } = await bench.watch({ from: 1, flags: KV_WATCH_PREVIOUS });
  assert.equal(
    [result.ok.events.length, result.ok.next],
    [1, 2],
    "what does not fit comes whole, with the next answer",
  );
});

test("who waits for changes gets those of a transaction together, too, however many were gathered before", async () => {
  const bench = new Bench();
  let answer:
    | { readonly result: { readonly ok: { readonly events: KvEvent[]; readonly next: number } } }
    | undefined;
  void bench.watch({ from: 1, gatherMs: 100, waitMs: 1000 }).then((settled) => {
    answer = settled as never;
  });
  await bench.clock.advance(0);
  bench.fill("x");
  const revision = bench.together(["a", "b", "c", "d", "e"], "0123456789");
  await bench.clock.advance(100);
  const { events, next } = answer!.result.ok;
  assert.equal([events.length, next], [1, 2]);
  const rest = (await bench.watch({ from: next })).result.ok;
  assert.equal([rest.events.length, rest.next], [5, revision + 1]);
});

test("an answer has at most KV_EVENTS_MAX changes, and a transaction may have as many", async () => {
  const bench = new Bench();
  bench.fill("x");
  const keys = Array.from({ length: KV_EVENTS_MAX }, (_, at) => `${at}`);
  const revision = bench.together(keys, "");
  const watching = bench.watch({ from: 2 });
  await bench.clock.advance(1);
  const { result } = await watching;
  assert.equal([result.ok.events.length, result.ok.next], [KV_EVENTS_MAX, revision + 1]);
  assert.is(result.status, KvStatus.KV_OK);
});

test("when the quota is used up, a transaction that only deletes goes on; one that may add does not", async () => {
  const bench = new Bench();
  bench.fill("a");
  bench.machine.settings.change([{ name: KV_QUOTA_BYTES, limit: 1 }]);
  const put = { ops: [{ kind: "KV_OP_PUT", key: "b", value: "" }] } as const;
  const remove = {
    ops: [
      { kind: "KV_OP_DELETE", key: "a" },
      { kind: "KV_OP_DELETE_SPAN", end: "b" },
    ],
  } as const;
  const statusOf = async (...branches: readonly BranchText[]): Promise<KvStatus> =>
    (await bench.call("txn", txnArgs(branches))).result.status;
  assert.is(await statusOf(put), KvStatus.KV_NO_SPACE);
  assert.is(await statusOf({ ...remove, checks: [{ key: "a" }] }, put), KvStatus.KV_NO_SPACE);
  assert.is(bench.submitted.length, 0);
  await statusOf(remove);
  assert.is(bench.submitted.length, 1);
});

test("a search can pause inside a transaction, and reports its changes only when it has all of them", () => {
  const bench = new Bench();
  bench.together(["a", "b", "c"], "1");
  bench.fill("d");
  const search = new ChangeSearch(bench.machine.store, { from: 1, isSought: () => true, limitBytes: 1 });
  for (let step = 0; step < 2; step++) {
    search.advance(1);
    assert.equal([search.revisions, search.next, search.isDone], [[], 1, false]);
  }
  search.advance(1);
  assert.equal([search.revisions, search.next, search.isDone], [[1, 2, 3], 4, true]);
});

test.run();
