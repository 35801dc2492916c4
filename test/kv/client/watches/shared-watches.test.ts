// test-computes
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SharedCalls } from "../../../../src/kv/client/calls/shared-calls.ts";
import { KvCancelledError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

test("callers share one call, which is cancelled when the last has left", async () => {
  const calls = new SharedCalls<string>();
  const made: AbortSignal[] = [];
  const call = (signal: AbortSignal) => new Promise<string>(() => made.push(signal));
  const callers = [new AbortController(), new AbortController()];
  const answers = callers.map(({ signal }) => calls.join("same", signal, call));
  assert.is(made.length, 1);
  for (const [at, caller] of callers.entries()) {
    assert.not(made[0]!.aborted);
    caller.abort();
    assert.is((await failureOfClass(KvCancelledError, answers[at]!)).code, "ABORTED");
  }
  assert.ok(made[0]!.aborted);
  assert.is(await calls.join("same", undefined, async () => "anew"), "anew");
  assert.is(await calls.join("same", undefined, async () => "again"), "again");
});

test("watches of the same keys get bytes of their own, and go on when one leaves or is slow", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
  const watches = ["a", "a", "a", "a", "b"].map((prefix) => kv.watchBatches({ prefix }));
  await cluster.complete(Promise.all(watches.map((watch) => watch.next())), "they stand");
  const [leaving, , , slow, other] = watches;
  const next = async (watch: typeof slow) => (await watch!.next()).value?.changes[0]?.value;
  const waiting = Promise.all([...watches.slice(0, 3), other].map(next));
  await cluster.advance(100);
  await cluster.complete(leaving!.return(), "one has left");
  await cluster.complete(
    kv.put("a", "1").then(() => kv.put("b", "2")),
    "written",
  );
  const values = await cluster.complete(waiting, "they have heard");
  values[1]!.fill("x");
  assert.equal(
    values.map((value) => value?.toString()),
    [undefined, "x", "1", "2"],
  );
  assert.is(String(await cluster.complete(next(slow), "the slow one has heard")), "1");
  kv.close();
});

test.run();
