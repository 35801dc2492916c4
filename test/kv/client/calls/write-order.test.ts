import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KvCancelledError,
  KvClient,
  KvConflictError,
  KvStatus,
  KvUnavailableError,
} from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { answering, FakeCluster } from "../../../support/fake-kv-server.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { until } from "../../../support/until.ts";
import { codeOf, simulated, throttle } from "../stage.ts";

const SILENCE = { kind: "silence", isApplied: false } as const;

test("a write that fails or is cancelled passes the turn on, and a waiting write keeps its bytes", async () => {
  const { kv } = clusterWithClient(1);
  const controller = new AbortController();
  const value = Buffer.from("last");
  const conflict = failureOfClass(KvConflictError, kv.put("k", "first", { ifRevision: 7 }));
  const aborted = failureOfClass(KvCancelledError, kv.put("k", "second", { signal: controller.signal }));
  const last = kv.put("k", value);
  value.fill(0);
  controller.abort();
  await conflict;
  assert.is((await aborted).uncertain, false);
  assert.is((await last).revision, 1);
  assert.is(String((await kv.get("k"))?.value), "last");
  kv.close();
});

test("a shutdown completes the waiting writes", async () => {
  const { kv } = clusterWithClient(1);
  const puts = Promise.all(["a", "b", "c"].map((value) => kv.put("k", value)));
  await kv.shutdown();
  assert.equal(
    (await puts).map(({ revision }) => revision),
    [1, 2, 3],
  );
});

test("closing the client fails the waiting writes, which are not uncertain", async () => {
  const { cluster, kv } = clusterWithClient(1);
  cluster.servers[0]!.faultOf.set("KV_PUT", SILENCE);
  const puts = ["a", "b", "c"].map((value) => failureOfClass(KvCancelledError, kv.put("k", value)));
  await until(() => cluster.servers[0]!.writes.length === 1, "the first put has arrived");
  kv.close();
  assert.equal(
    (await Promise.all(puts)).map(({ uncertain }) => uncertain),
    [true, false, false],
  );
});

test("the callers of a front end do not wait for each other", async () => {
  const { servers, addresses, transport } = new FakeCluster(1);
  const kv = new KvClient({ servers: addresses, transport, callPolicy: { isInProcess: true } });
  servers[0]!.faultOf.set("KV_PUT", SILENCE);
  const puts = Promise.allSettled([kv.put("k", "a"), kv.put("k", "b")]);
  await until(() => servers[0]!.writes.length === 2, "both puts have arrived");
  kv.close();
  assert.equal(
    (await puts).map(({ status }) => status),
    ["rejected", "rejected"],
  );
});

/** Each call takes a little over 200 ms. */
const DISTANT = { callsInFlight: 1_000, delayMs: 200 };
const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at));

async function valuesOf(kv: KvClient, key: string): Promise<string[]> {
  const changes = (await Array.fromAsync(kv.history(key))).flatMap((page) => page.changes);
  return changes.map(({ kind, value }) => (kind === "put" ? String(value) : "-")).reverse();
}

simulated("waiting puts share a call, and each gets its own result", async ({ kv, other }) => {
  const sent = throttle(kv, DISTANT);
  const results = await Promise.all(numbers(1_500).map((value) => kv.put("k", value)));
  assert.equal(
    results,
    results.map((_, at) => ({ revision: at + 1, prevRevision: at, keyVersion: at + 1 })),
  );
  assert.equal(
    sent.filter((name) => name.startsWith("KV_PUT")),
    ["KV_PUT", "KV_PUT_SERIES", "KV_PUT_SERIES"],
  );
  assert.equal(await valuesOf(other, "k"), numbers(1_500));
});

simulated("tasks that each await their puts share every call", async ({ kv }) => {
  const sent = throttle(kv, DISTANT);
  const task = async (): Promise<void> => {
    for (const value of numbers(10)) await kv.put("k", value);
  };
  await Promise.all(Array.from({ length: 20 }, task));
  assert.is(sent.filter((name) => name.startsWith("KV_PUT")).length, 11);
});

simulated("a series has one expiry, and ends before a condition or a delete", async ({ kv, other }) => {
  const lease = await other.leases.grant(60_000);
  const twice = (value: string, options = {}): Promise<unknown>[] =>
    [1, 2].map(() => kv.put("k", value, options));
  await Promise.all([
    ...twice("plain"),
    ...twice("ttl", { ttlMs: 30_000 }),
    failureOfClass(KvConflictError, kv.put("k", "never", { ifAbsent: true })),
    kv.delete("k"),
    ...twice("leased", { lease }),
  ]);
  assert.is((await valuesOf(other, "k")).join(), "plain,plain,ttl,ttl,-,leased,leased");
  await lease.end();
  assert.is(await other.get("k"), undefined);
});

simulated(
  "the puts of a series with a TTL expire, and a later plain series does not",
  async ({ kv, sleep }) => {
    const thrice = (key: string, options = {}): Promise<unknown>[] =>
      numbers(3).map((v) => kv.put(key, v, options));
    await Promise.all([...thrice("a", { ttlMs: 2_000 }), ...thrice("b", { ttlMs: 2_000 }), ...thrice("b")]);
    await sleep(5_000);
    assert.equal([await kv.get("a"), (await kv.get("b"))?.keyVersion], [undefined, 6]);
  },
);

simulated("a put that gives up in a series is uncertain, and the others succeed", async ({ kv, sleep }) => {
  await kv.put("k", "connected");
  const first = kv.put("k", "0");
  const controller = new AbortController();
  const cancelled = failureOfClass(KvCancelledError, kv.put("k", "1", { signal: controller.signal }));
  const last = kv.put("k", "2");
  await first;
  await sleep(0.1);
  controller.abort();
  assert.is((await cancelled).uncertain, true);
  assert.is((await last).keyVersion, 4);
});

test("a series follows a cancelled put, so that a backlog of late puts ends", async () => {
  const { cluster, kv } = clusterWithClient(1);
  const server = cluster.servers[0]!;
  server.faultOf.set("KV_PUT", SILENCE);
  const controllers = [new AbortController(), new AbortController()];
  const late = controllers.map(({ signal }) =>
    failureOfClass(KvCancelledError, kv.put("k", "late", { signal })),
  );
  const rest = Promise.all(numbers(3).map((value) => kv.put("k", value)));
  for (const [at, controller] of controllers.entries()) {
    await until(() => server.calls.filter((name) => name === "KV_PUT").length > at, "the put has arrived");
    controller.abort();
  }
  await Promise.all([...late, rest]);
  assert.is(server.calls.at(-1), "KV_PUT_SERIES");
  assert.equal(await valuesOf(kv, "k"), numbers(3));
  kv.close();
});

test("after a refusal of a series, each put gets its own verdict", async () => {
  const { cluster, kv } = clusterWithClient(1);
  cluster.servers[0]!.faultOf.set("KV_PUT_SERIES", answering(KvStatus.KV_NO_SPACE));
  await Promise.all(numbers(4).map((value) => kv.put("k", value)));
  assert.equal(cluster.servers[0]!.calls, ["KV_PUT", "KV_PUT_SERIES", "KV_PUT", "KV_PUT", "KV_PUT"]);
  assert.equal(await valuesOf(kv, "k"), numbers(4));
  kv.close();
});

simulated("only its own timeout ends a write behind writes that succeed", async ({ kv }) => {
  throttle(kv, DISTANT);
  const deletes = numbers(200).map(() => kv.delete("k"));
  const limited = codeOf(kv.put("k", "never", { timeoutMs: 10_000 }));
  assert.is((await kv.put("k", "last")).keyVersion, 1);
  assert.is(await limited, "UNAVAILABLE");
  await Promise.all(deletes);
});

simulated("in an outage, the waiting writes fail by the default timeout", async ({ kv, cutOff, cluster }) => {
  await kv.put("k", "v");
  cutOff();
  const startMs = cluster.clock.nowMs;
  const [, ...waiting] = await Promise.all(numbers(50).map((value) => codeOf(kv.put("k", value))));
  assert.equal([...new Set(waiting)], ["UNAVAILABLE"]);
  assert.ok(cluster.clock.nowMs - startMs < 11_000);
});

simulated("a release waits only for the writes that began under the lock", async ({ kv, other }) => {
  throttle(kv, DISTANT);
  let deleted = 0;
  const deletes = numbers(100).map(() => kv.delete("busy").then(() => deleted++));
  const lock = await kv.lock("unrelated");
  const own = numbers(5).map((value) => kv.put("own", value));
  await lock.release();
  assert.is((await other.get("own"))?.keyVersion, 5);
  assert.ok(deleted < 20, `${deleted} deletes have ended`);
  await Promise.all([...deletes, ...own]);
});

test("the memory of waiting writes is limited, and is free again when they have ended", async () => {
  const { cluster, kv } = clusterWithClient(1);
  cluster.servers[0]!.faultOf.set("KV_PUT", SILENCE);
  const controller = new AbortController();
  const value = Buffer.alloc(1 << 20);
  const put = (): Promise<string> => codeOf(kv.put("k", value, { signal: controller.signal }));
  const admitted = Array.from({ length: 256 }, put);
  assert.match(
    (await failureOfClass(KvUnavailableError, kv.put("k", value))).message,
    /256 MiB of writes already wait/,
  );
  controller.abort();
  assert.equal([...new Set(await Promise.all(admitted))], ["ABORTED"]);
  cluster.servers[0]!.faultOf.clear();
  await Promise.all([kv.put("k", value), kv.put("k", value)]);
  kv.close();
});

test.run();
