/** Transactions as programs write them (src/kv/client/keys/transaction.ts). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KvConditionsError,
  KvLimitError,
  KvRefusedError,
  KvUncertainError,
} from "../../../../src/kv/client/errors.ts";
import { KvClient } from "../../../../src/kv/client/kv-client.ts";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { FakeCluster } from "../../../support/fake-kv-server.ts";

async function withClient(body: (kv: KvClient, cluster: FakeCluster) => Promise<void>): Promise<void> {
  const cluster = new FakeCluster();
  const { addresses: servers, transport } = cluster;
  const kv = new KvClient({ servers, transport, timeoutMs: 20_000, tryTimeoutMs: 10_000 });
  try {
    await body(kv, cluster);
  } finally {
    kv.close();
  }
}

test("a transaction is built by chaining, and its results are typed by operation", () =>
  withClient(async (kv) => {
    const sell = (name: string) =>
      kv.txn().if("seat").isMissing().put("seat", name).add("sold").else().get("seat").commit();
    const first = await sell("Ann");
    assert.ok(first.branch === 0);
    const sold: number = first.results[0];
    assert.is(sold, 1);
    const second = await sell("Bob");
    assert.ok(second.branch === 1);
    assert.is(second.results[0]?.value.toString(), "Ann");
    assert.is(second.results[0]?.modRevision, first.revision);
  }));

test("each method gives what it says", () =>
  withClient(async (kv) => {
    await kv.txn().put("a/1", "1").put("a/2", "2").put("b", "3").commit();
    const { results } = await kv
      .txn()
      .delete("b")
      .delete("none")
      .range({ prefix: "a/", limit: 1 })
      .deleteRange({ prefix: "a/" })
      .add("n", -4)
      .get("a/1")
      .deleteRange({ start: "\0" })
      .commit();
    const [wasThere, wasNone, { pairs, more }, gone, sum, pair, all] = results;
    assert.equal([wasThere, wasNone, gone, sum, pair, all], [true, false, 2, -4, undefined, 1]);
    assert.equal([pairs[0]!.key.toString(), pairs.length, more], ["a/1", 1, true]);
    assert.is(await kv.count(), 0);
  }));

test("conditions on keys and ranges", () =>
  withClient(async (kv) => {
    await kv.put("n", "10");
    const { revision } = await kv.put("text", "b");
    const holds = async (condition: { commit(): Promise<unknown> }): Promise<boolean> => {
      const failed = await condition.commit().then(
        () => undefined,
        (error: unknown) => error,
      );
      if (failed !== undefined) assert.instance(failed, KvConditionsError);
      return failed === undefined;
    };
    const t = () => kv.txn();
    assert.ok(await holds(t().if("n").isAtLeast(10).and("n").isAtMost(10).and("none").isAtMost(0)));
    assert.not(await holds(t().if("n").isAtLeast(11)));
    assert.ok(await holds(t().if("text").is("b").and("text").isNot("a").and("none").isNot("")));
    assert.ok(await holds(t().if("text").hasRevision(revision).and("text").exists().and("none").isMissing()));
    assert.not(
      await holds(
        t()
          .if("text")
          .hasRevision(revision - 1),
      ),
    );
    assert.ok(await holds(t().if({ prefix: "x" }).isEmpty().and({}).hasAtLeast(2).and({}).hasAtMost(2)));
    assert.ok(await holds(t().if({}).isUnchangedSince(revision)));
    await kv.delete("n");
    assert.not(await holds(t().if({ prefix: "n" }).isUnchangedSince(revision)));
  }));

test("a key is put with a number, or has no such lease", () =>
  withClient(async (kv) => {
    const { results, revision } = await kv.txn().putNumbered("jobs/", "wash").commit();
    const [key] = results;
    assert.is(key.toString(), `jobs/${revision.toString(16).padStart(16, "0")}`);
    assert.is((await kv.get(key))?.value.toString(), "wash");
    const asked = await kv.txn().if(key).hasLease("00000000000000ff").else().commit();
    assert.is(asked.branch, 1);
  }));

test("a transaction can be put together in a loop", () =>
  withClient(async (kv) => {
    const txn = kv.txn();
    for (const key of ["a", "b", "c"]) txn.if(key).isMissing();
    for (const key of ["a", "b", "c"]) txn.put(key, "1");
    const { revision } = await txn.commit();
    assert.equal(
      (await kv.range()).pairs.map(({ modRevision }) => modRevision),
      [revision, revision, revision],
    );
  }));

test("where no branch's conditions hold, the error says which failed first; nothing was changed", () =>
  withClient(async (kv) => {
    const txn = kv
      .txn()
      .if("a")
      .isMissing()
      .and("a")
      .exists()
      .put("a", "")
      .else()
      .if("a")
      .exists()
      .put("a", "");
    const error = await failureOfClass(KvConditionsError, txn.commit());
    assert.equal([error.code, ...error.failed], ["CONFLICT", 1, 0]);
    assert.is(await kv.get("a"), undefined);
  }));

test("conditions behind what they are for, and an else that nothing leads to, are mistakes", () =>
  withClient(async (kv) => {
    assert.throws(() => kv.txn().put("a", "").if("b"), RangeError);
    assert.throws(() => kv.txn().put("a", "").else(), RangeError);
    assert.throws(() => kv.txn().add("a", 0.5), RangeError);
    const half = kv.txn();
    half.if("a");
    for (const next of [() => half.put("b", ""), () => half.if("b"), () => half.else()])
      assert.throws(next, /complete the condition/);
    await failureOfClass(RangeError, half.commit());
    assert.is(await kv.count(), 0);
  }));

test("more than a transaction can have is an error before anything is sent", () =>
  withClient(async (kv, cluster) => {
    const operations = kv.txn();
    for (let at = 0; at < 1001; at++) operations.put(`${at}`, "");
    const error = await failureOfClass(KvLimitError, operations.commit());
    assert.is(
      error.message,
      "the transaction has 1001 operations, but the limit is 1000; split it into several transactions",
    );
    const conditions = kv.txn();
    for (let at = 0; at < 1001; at++) conditions.if(`${at}`).exists();
    await failureOfClass(KvLimitError, conditions.commit());
    const large = "x".repeat(1 << 20);
    const values = kv.txn();
    for (const key of ["1", "2", "3", "4", "5"]) values.put(key, large);
    assert.match(
      (await failureOfClass(KvLimitError, values.commit())).message,
      /^the transaction has 5242885 bytes/,
    );
    assert.equal(cluster.servers[0]!.calls, []);
  }));

test("what is sent again since an answer was lost is added once (etcd#14890)", () =>
  withClient(async (kv, cluster) => {
    assert.is(await kv.add("n", 5), 5);
    cluster.servers[0]!.faults.push({ kind: "hang-up", isApplied: true });
    assert.is(await kv.add("n", 5), 10);
    assert.is((await kv.get("n"))?.value.toString(), "10");
  }));

test("a value that is no number is refused for what it is, though an earlier answer was lost", () =>
  withClient(async (kv, cluster) => {
    await kv.put("t", "text");
    cluster.servers[0]!.faults.push({ kind: "hang-up", isApplied: true });
    const error = await failureOfClass(KvRefusedError, kv.add("t"));
    assert.is(error.status, KvStatus.KV_INVALID);
    assert.match(error.message, /"t" is not a whole number/);
  }));

test("any number of keys is deleted, a thousand at a time", () =>
  withClient(async (kv, cluster) => {
    for (let at = 0; at < 2; at++) {
      const txn = kv.txn();
      for (let key = 0; key < 1000; key++) txn.put(`a/${at}/${key}`, "");
      await txn.commit();
    }
    await kv.put("a/2", "");
    await kv.put("b", "");
    cluster.servers[0]!.calls.length = 0;
    assert.is(await kv.deleteRange({ prefix: "a/" }), 2001);
    assert.is(cluster.servers[0]!.calls.length, 3);
    assert.is(await kv.deleteRange({ start: "\0" }), 1);
    assert.is(await kv.count(), 0);
  }));

test("a variable that is not set, or empty, does not empty the store", () =>
  withClient(async (kv) => {
    await kv.put("a", "");
    const nobody: { readonly prefix?: string } = {};
    for (const range of [nobody, { prefix: "" }, { start: "", end: "" }]) {
      assert.throws(() => kv.txn().deleteRange(range), RangeError);
      await failureOfClass(RangeError, kv.deleteRange(range));
    }
    assert.is(await kv.count(), 1);
  }));

test("results that nobody knows any more are an uncertain answer, and say what is certain", () =>
  withClient(async (kv, cluster) => {
    const server = cluster.servers[0]!;
    const { txn } = server;
    server.txn = async (args) => {
      const { header, result } = await txn(args);
      return { header, result: "ok" in result ? { ...result, ok: { ...result.ok, results: [] } } : result };
    };
    assert.is((await kv.txn().put("a", "").put("b", "").commit()).revision, 2, "a put has none");
    const error = await failureOfClass(KvUncertainError, kv.add("n"));
    assert.match(error.message, /applied at revision 3\b/);
  }));

test.run();
