/** Buffers that the caller reuses, and signals that the caller aborts. */
import { getEventListeners } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvCancelledError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { withLocalServer } from "../../../support/local-server.ts";

/** Passes `text` in a buffer, and overwrites the buffer as soon as `call` returns. */
function reusing<Result>(text: string, call: (buffer: Buffer) => Result): Result {
  const buffer = Buffer.from(text);
  const result = call(buffer);
  buffer.fill("?");
  return result;
}

test("a write that is resent has the bytes that the caller passed", async () => {
  const { cluster, kv } = clusterWithClient(2);
  cluster.servers[0]!.isDown = true;
  const large = Buffer.alloc(10_000);
  await Promise.all([..."ab"].map((letter) => reusing(letter, (key) => kv.put(key, large.fill(letter)))));
  for (const letter of "ab") assert.is((await kv.get(letter))?.value.toString(), letter.repeat(large.length));
  kv.close();
});

test("calls with several steps and iterators copy their arguments immediately", () =>
  withLocalServer(async ({ kv }) => {
    await reusing("a", (bytes) => kv.put(bytes, bytes, { ttlMs: 600_000 }));
    await reusing("n", (key) => kv.add(key, 1, { ttlMs: 600_000 }));
    await reusing("a", (bytes) => kv.txn().if(bytes).is(bytes))
      .and("n")
      .is("1")
      .get("a")
      .commit();
    assert.ok((await reusing("a", (prefix) => kv.scan({ prefix })).next()).value);
    assert.is((await reusing("a", (prefix) => kv.list({ prefix })).next()).value?.entries.length, 1);
    assert.is((await reusing("a", (prefix) => kv.entries({ prefix })).next()).value?.entries.length, 1);
    assert.is((await reusing("a", (key) => kv.history(key)).next()).value?.changes.length, 1);
    assert.is(
      (await reusing("a", (key) => kv.watchBatches({ key, withState: true })).next()).value?.kind,
      "state",
    );
    assert.is((await reusing("jobs", (name) => kv.lock(name))).name.toString(), "jobs");
    assert.ok((await reusing("jobs", (name) => kv.holders(name)).next()).value);
  }));

test("iterators are not affected when the caller reuses the options object", () =>
  withLocalServer(async ({ kv }) => {
    await kv.put("a", "1");
    const options = { prefix: "a", signal: new AbortController().signal };
    const scan = kv.scan(options);
    const lists = [kv.list(options), kv.entries(options)];
    const range = { prefix: "a" };
    const limits = { signal: options.signal };
    const history = kv.history("a", limits);
    const deletions = kv.deletions(range, limits);
    range.prefix = "b";
    limits.signal = AbortSignal.abort();
    Object.assign(options, { prefix: "b", signal: AbortSignal.abort() });
    assert.is((await scan.next()).value?.key.toString(), "a");
    for (const list of lists) assert.is((await list.next()).value?.entries.length, 1);
    assert.is((await history.next()).value?.changes.length, 1);
    assert.is((await deletions.next()).value?.keys, 1);
  }));

test("options may be the getters of a class", () =>
  withLocalServer(async ({ kv }) => {
    class Options {
      readonly withState = true;
      get prefix(): string {
        return "b";
      }
      get ttlMs(): number {
        return 600_000;
      }
    }
    await kv.put("a", "1");
    await kv.put("b", "2", Object.create(Options.prototype));
    assert.is((await kv.entry("b"))?.lease?.ttlMs, 600_000);
    assert.is((await kv.watch(new Options()).next()).value?.key.toString(), "b");
  }));

test("the error for a lease of null names the option", async () => {
  const { kv } = clusterWithClient(1);
  const error = await failureOfClass(TypeError, kv.put("k", "v", { lease: null as never }));
  assert.match(error.message, /^lease .*null/);
  kv.close();
});

test("after an abort, scans and watches yield nothing more and leave no listener", async () => {
  const { kv } = clusterWithClient(1);
  await kv.txn().put("a", "1").put("b", "2").commit();
  const controller = new AbortController();
  const { signal } = controller;
  const iterators = [kv.scan({ signal }), kv.watch({ signal, withState: true })];
  for (const iterator of iterators) await iterator.next();
  // Only a listener keeps a signal from AbortSignal.timeout alive.
  assert.is(getEventListeners(signal, "abort").length, 1);
  controller.abort();
  for (const iterator of iterators) {
    await failureOfClass(KvCancelledError, iterator.next());
    assert.ok((await iterator.next()).done);
  }
  assert.is(getEventListeners(signal, "abort").length, 0);
  kv.close();
});

test("commit and the methods for leases send nothing if their signal is aborted", async () => {
  const { cluster, kv } = clusterWithClient(1);
  const signal = AbortSignal.abort();
  await failureOfClass(KvCancelledError, kv.txn().put("k", "v").commit({ signal }));
  await failureOfClass(KvCancelledError, kv.leases.renew("0123456789abcdef", { signal }));
  await failureOfClass(KvCancelledError, kv.leases.keep("0123456789abcdef", { signal }));
  assert.is(cluster.servers[0]!.connections, 0);
  kv.close();
});

test.run();
