// test-budget-s: 20
// test-limit-ms: 300000
/** The log of revisions, and the times of changes, as programs see them on both engines. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { json, type KvClient, type KvLogOptions, KvRefusedError } from "../../../src/kv/index.ts";
import { failureOfClass } from "../../support/failure.ts";
import { entriesOf, pagesOf } from "../../support/revision-log.ts";
import { onBothEngines } from "./site.ts";

/** Returns one line for each revision, such as `put a=2 (was 1), delete b`. */
async function linesOf(kv: KvClient, options: KvLogOptions): Promise<string[]> {
  return (await entriesOf(kv.log(options))).map(({ changes }) =>
    changes
      .map(({ kind, key, value, previous }) => {
        const was = previous === undefined ? "" : ` (was ${previous.value})`;
        return `${kind} ${key}${value.length > 0 ? `=${value}` : ""}${was}`;
      })
      .join(", "),
  );
}

onBothEngines({
  async "a log lists the revisions of a range, newest first, and keeps a transaction together"(site) {
    const kv = site.client();
    const first = await kv.put("log/a", "1");
    await kv.put("other", "x");
    const second = await kv.txn().put("log/a", "2").put("log/b", "3").put("more", "y").commit();
    await kv.delete("log/b");
    assert.equal(await linesOf(kv, { prefix: "log/" }), [
      "delete log/b",
      "put log/a, put log/b",
      "put log/a",
    ]);
    assert.equal(await linesOf(kv, { prefix: "log/", values: true }), [
      "delete log/b (was 3)",
      "put log/a=2 (was 1), put log/b=3",
      "put log/a=1",
    ]);
    const ofKey = await entriesOf(kv.log({ key: "log/a" }));
    assert.equal(
      ofKey.map(({ revision }) => revision),
      [second.revision, first.revision],
    );
    const one = { revision: second.revision, after: second.revision - 1 };
    assert.equal(await linesOf(kv, one), ["put log/a, put log/b, put more"]);
    assert.equal(await linesOf(kv, { start: "log/a", end: "log/a" }), []);
    const future = kv.log({ revision: second.revision + 1_000 }).next();
    assert.is((await failureOfClass(KvRefusedError, future)).code, "FUTURE_REVISION");
  },

  async "a log continues where a page has ended, and large values make pages short"(site) {
    const kv = site.client();
    const revisions: number[] = [];
    for (let at = 0; at < 12; at++)
      revisions.unshift((await kv.put("page/a", Buffer.alloc(300_000, at))).revision);
    const [page] = await pagesOf(kv.log({ prefix: "page/", limit: 5 }));
    const rest = await entriesOf(kv.log({ prefix: "page/", revision: page!.next }));
    assert.is(page!.entries.length, 5);
    assert.equal(
      [...page!.entries, ...rest].map(({ revision }) => revision),
      revisions,
    );
    const pages = await pagesOf(kv.log({ prefix: "page/", values: true }));
    assert.ok(pages.length > 3);
    assert.equal(
      pages.flatMap(({ entries }) => entries.map(({ revision }) => revision)),
      revisions,
    );
  },

  async "a log leaves out lock entries unless they are requested"(site) {
    const kv = site.client();
    await kv.put("jobs/data", "1");
    await (await kv.lock("jobs/lock")).release();
    await kv.lock("jobs/held");
    assert.equal(await linesOf(kv, { prefix: "jobs/" }), ["put jobs/data"]);
    assert.is((await linesOf(kv, { prefix: "jobs/", withLocks: true })).length, 4);
  },

  async "a namespace's log has relative keys and decoded values"(site) {
    const space = site.client().namespace("space/", { codec: json<{ n: number }>() });
    await space.put("a", { n: 1 });
    await space.put("a", { n: 2 });
    await space.delete("a");
    for (const selection of [{}, { key: "a" }]) {
      const entries = await entriesOf(space.log({ ...selection, values: true }));
      assert.equal(
        entries.map(({ changes: [change] }) => [String(change!.key), change!.value, change!.previous?.value]),
        [
          ["a", undefined, { n: 2 }],
          ["a", { n: 2 }, { n: 1 }],
          ["a", { n: 1 }, undefined],
        ],
      );
    }
  },

  async "a write's time is known in a new cluster, and a gateway reports it as unknown"(site) {
    const kv = site.client();
    const isGateway = (await kv.cluster.members()).members.length === 1;
    const beforeMs = Date.now();
    const { revision } = await kv.put("time/a", "1");
    const [stamp, missing] = await kv.stamps([{ key: "time/a", modRevision: revision }, "time/missing"]);
    const unknown = { time: undefined, author: undefined, isExpiry: false };
    assert.equal(missing, unknown);
    if (isGateway) {
      assert.equal(stamp, unknown);
      for (const call of [() => kv.revisionAt(beforeMs), () => kv.log({ since: beforeMs }).next()]) {
        const { code, message } = await failureOfClass(KvRefusedError, call());
        assert.is(code, "NO_STAMPS");
        assert.match(message, "gateway to etcd");
      }
    } else {
      assert.ok(beforeMs <= Number(stamp!.time) && Number(stamp!.time) <= Date.now());
      assert.is(stamp!.author, undefined);
      assert.is(await kv.revisionAt(stamp!.time!), revision);
      assert.equal(await kv.namespace("time/").stamps(Array(600).fill("a")), Array(600).fill(stamp));
    }
  },

  async "a log ends at compacted history, and reports that"(site) {
    const kv = site.client();
    await kv.put("old/a", "1");
    const { revision } = await kv.put("old/a", "2");
    await kv.put("old/a", "3");
    await kv.compact(revision);
    for (const selection of [{ prefix: "old/" }, { key: "old/a" }]) {
      assert.equal(await linesOf(kv, { ...selection, values: true }), ["put old/a=3 (was 2)"]);
      assert.is((await pagesOf(kv.log(selection))).at(-1)!.isCutOff, true);
      assert.is((await pagesOf(kv.log({ ...selection, after: revision }))).at(-1)!.isCutOff, false);
    }
    assert.equal(await pagesOf(kv.log({ revision: revision - 1 })), [
      { entries: [], next: undefined, isCutOff: true },
    ]);
  },
});

test.run();
