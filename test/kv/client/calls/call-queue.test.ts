import { test } from "uvu";
import * as assert from "uvu/assert";
import { realWorld } from "../../../../src/kv/client/client-world.ts";
import { BYTES_IN_FLIGHT_MAX, CALLS_IN_FLIGHT_MAX } from "../../../../src/kv/client/policy.ts";
import { problemOf } from "../../../../src/kv/front/http/problem.ts";
import { KV_VALUE_MAX } from "../../../../src/kv/gen/kv.ts";
import {
  KvCancelledError,
  KvClient,
  KvStatus,
  KvUnavailableError,
  KvUncertainError,
} from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { answering, FakeCluster } from "../../../support/fake-kv-server.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { withStoppedTime } from "../../../support/stopped-time.ts";
import { turns } from "../../../support/until.ts";

const SILENCE = { kind: "silence", isApplied: false } as const;

test("queued writes are sent in order, with their original bytes, and reuse sessions", async () => {
  const { cluster, kv } = clusterWithClient(1);
  const value = Buffer.alloc(1_024);
  const numbers = Array.from({ length: CALLS_IN_FLIGHT_MAX + 50 }, (_, number) => number);
  await Promise.all(numbers.map((number) => kv.put(`k${number}`, value.fill(number))));
  for (const number of numbers.slice(-60)) {
    const pair = await kv.get(`k${number}`);
    assert.equal([pair?.modRevision, pair?.value[0]], [number + 1, number % 256]);
  }
  assert.is(new Set(cluster.servers[0]!.writes.map(({ session }) => session)).size, CALLS_IN_FLIGHT_MAX);
  kv.close();
});

for (const [limit, count, value] of [
  ["calls", CALLS_IN_FLIGHT_MAX, "v"],
  ["bytes", BYTES_IN_FLIGHT_MAX / KV_VALUE_MAX, Buffer.alloc(KV_VALUE_MAX)],
] as const) {
  test(`a write beyond the limit of ${limit} is not sent, and is never uncertain`, async () => {
    const { cluster, kv } = clusterWithClient(1);
    cluster.servers[0]!.faultOf.set("KV_PUT", SILENCE);
    void Promise.allSettled(Array.from({ length: count }, (_, at) => kv.put(`k${at}`, value)));
    const controller = new AbortController();
    const aborted = failureOfClass(KvCancelledError, kv.put("a", "v", { signal: controller.signal }));
    const closed = failureOfClass(KvCancelledError, kv.put("b", "v"));
    await failureOfClass(KvUnavailableError, kv.put("c", "v", { timeoutMs: 20 }));
    // A long poll bypasses the queue.
    await kv.replicas(0);
    assert.is(cluster.servers[0]!.writes.length, count);
    controller.abort();
    assert.equal([(await aborted).code, (await aborted).uncertain], ["ABORTED", false]);
    kv.close();
    assert.equal([(await closed).code, (await closed).uncertain], ["CLOSED", false]);
  });
}

test("a write is not uncertain if only the status call before it was sent", async () => {
  const { cluster, kv } = clusterWithClient(2);
  await kv.get("k");
  cluster.servers[0]!.standingFault = answering(KvStatus.KV_BUSY);
  cluster.servers[1]!.status = () => new Promise(() => {});
  const put = failureOfClass(KvCancelledError, kv.put("k", "v"));
  await turns(30);
  assert.is(cluster.servers[1]!.connections, 1);
  kv.close();
  assert.is((await put).uncertain, false);
});

test("calls stay with a server that works through its backlog, and move on when it falls silent", () =>
  withStoppedTime(async (pass) => {
    const { cluster, kv } = clusterWithClient(2, { tryTimeoutMs: 1_000 });
    const delaysMs = [300, 600, 900, 1_200, 1_500, 1_800];
    cluster.servers[0]!.faults.push(
      ...delaysMs.map((ms) => answering(KvStatus.KV_NOT_FOUND, "", ms)),
      SILENCE,
    );
    const gets = Array.from({ length: delaysMs.length + 1 }, () => kv.get("k"));
    await turns(30);
    for (const _ of delaysMs) {
      pass(300);
      await turns(30);
    }
    pass(999);
    await turns(30);
    assert.equal(cluster.servers[1]!.calls, []);
    pass(1);
    await turns(30);
    assert.equal(cluster.servers[1]!.calls, ["KV_GET"]);
    await Promise.all(gets);
    kv.close();
  }));

test("a stuck call moves on even though the server completes newer calls", () =>
  withStoppedTime(async (pass) => {
    const { cluster, kv } = clusterWithClient(2, { tryTimeoutMs: 1_000 });
    cluster.servers[0]!.faults.push(SILENCE);
    const put = kv.put("k", "v");
    await turns(30);
    pass(900);
    await kv.get("k");
    pass(100);
    await turns(30);
    assert.equal(cluster.servers[1]!.calls, ["KV_PUT"]);
    await put;
    kv.close();
  }));

test("a front end's client returns KV_BUSY without a retry", async () => {
  const { servers, addresses, transport } = new FakeCluster(1);
  const kv = new KvClient({ servers: addresses, transport, callPolicy: { isInProcess: true } });
  servers[0]!.faults.push(answering(KvStatus.KV_BUSY));
  const problem = problemOf(await failureOfClass(Error, kv.put("k", "v")));
  assert.equal([problem?.status, problem?.code, problem?.headers], [503, "BUSY", { "retry-after": "1" }]);
  assert.is((await kv.put("k", "v")).revision, 1);
  kv.close();
});

for (const isInProcess of [false, true]) {
  const title = isInProcess
    ? "an in-process call outlasts its timeout while the server works through its backlog"
    : "the error of an extended try states how long the try lasted";
  test(title, () =>
    withStoppedTime(async (pass) => {
      const { servers, addresses, transport } = new FakeCluster(1);
      const callPolicy = { isInProcess };
      const kv = new KvClient({
        servers: addresses,
        transport,
        callPolicy,
        tryTimeoutMs: 1_000,
        timeoutMs: 1_600,
      });
      const delaysMs = [300, 600, 900, 1_200, 1_500, 1_800];
      servers[0]!.faults.push(...delaysMs.map((ms) => answering(KvStatus.KV_NOT_FOUND, "", ms)));
      const gets = delaysMs.map(() => kv.get("k").then(() => "answered", String));
      for (let ms = 0; ms < 2_000; ms += 100) {
        await turns(30);
        pass(100);
      }
      assert.match(await gets.at(-1)!, isInProcess ? "answered" : "no reply within 1600 ms");
      kv.close();
    }),
  );
}

const WITHOUT_DEADLINE: Record<string, (kv: KvClient) => Promise<unknown>> = {
  KV_GET: (kv) => kv.update((tx) => tx.get("k")),
  KV_WATCH: (kv) => kv.watch({ key: "k" }).next(),
};

for (const [procedure, operation] of Object.entries(WITHOUT_DEADLINE))
  test(`${procedure} of an operation without a deadline outlasts the server's backlog, and is sent once`, () =>
    withStoppedTime(async (pass) => {
      const { cluster, kv } = clusterWithClient(1, { timeoutMs: 1_000 });
      const server = cluster.servers[0]!;
      const delaysMs = [600, 1_200, 1_800, 2_400];
      server.faults.push(...delaysMs.map((ms) => answering(KvStatus.KV_INVALID, "answered", ms)));
      const outcomes = delaysMs.map(() => operation(kv).then(String, String));
      for (let ms = 0; ms < 3_000; ms += 100) {
        await turns(30);
        pass(100);
      }
      kv.close();
      for (const outcome of outcomes) assert.match(await outcome, "refused: answered");
      assert.is(server.calls.filter((name) => name === procedure).length, delaysMs.length);
    }));

test("watches that start together take turns, and a waiting watch can be cancelled or closed", () =>
  withStoppedTime(async () => {
    const { cluster, kv } = clusterWithClient(1);
    const server = cluster.servers[0]!;
    server.faultOf.set("KV_WATCH", SILENCE);
    const start = (signal?: AbortSignal): Promise<KvCancelledError> =>
      failureOfClass(KvCancelledError, kv.watch({ key: "k", signal }).next());
    const polls = (): number => server.calls.filter((name) => name === "KV_WATCH").length;
    const controller = new AbortController();
    const watches = Array.from({ length: CALLS_IN_FLIGHT_MAX + 10 }, () => start());
    const cancelled = start(controller.signal);
    while (polls() < CALLS_IN_FLIGHT_MAX) await turns(30);
    assert.is(polls(), CALLS_IN_FLIGHT_MAX);
    controller.abort();
    assert.is((await cancelled).code, "ABORTED");
    kv.close();
    for (const { code } of await Promise.all(watches)) assert.is(code, "CLOSED");
  }));

test("a server is not blamed for a try that left it no time", async () => {
  const { cluster, kv } = clusterWithClient(1);
  cluster.servers[0]!.standingFault = SILENCE;
  const error = await failureOfClass(KvUnavailableError, kv.get("k", { timeoutMs: 1 }));
  assert.match(error.message, "ran out of time");
  kv.close();
});

test("a transaction without a result is uncertain only if one of its branches writes", async () => {
  const { addresses, transport } = new FakeCluster(1);
  const call = async () => ({ header: { cluster: 0 }, result: { status: KvStatus.KV_UNCERTAIN } }) as never;
  const real = realWorld(transport);
  const link: typeof real.link = (server, onConnect) => Object.assign(real.link(server, onConnect), { call });
  const kv = new KvClient({ servers: addresses, world: { ...real, link }, timeoutMs: 20 });
  const reading = () => kv.txn().if("a").exists().get("a").range({ prefix: "b", limit: 1 });
  await failureOfClass(KvUnavailableError, reading().commit());
  await failureOfClass(KvUncertainError, reading().else().put("a", "v").commit());
  kv.close();
});

test.run();
