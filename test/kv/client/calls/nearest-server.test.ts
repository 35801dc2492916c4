import { test } from "uvu";
import * as assert from "uvu/assert";
import { chooseNearest } from "../../../../src/kv/client/calls/nearest-server.ts";
import { KV_ALARM_DISK_FULL, KV_ALARM_OUT_OF_FILES, KV_ALARM_SNAPSHOT } from "../../../../src/kv/gen/kv.ts";
import { KvCancelledError, type KvClient } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { FakeCluster } from "../../../support/fake-kv-server.ts";
import { clusterWithClient } from "../../../support/kv-cluster-client.ts";
import { runKvClient } from "../../../support/run-kv-client.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const FAR_MS = 200;
const MIDDLE_MS = 80;
const NEAR_MS = 10;

/** Starts a simulated cluster, and a client whose list begins with the most distant server. */
async function threeSites(preferNearest: boolean): Promise<{ cluster: SimulatedCluster; kv: KvClient }> {
  const cluster = await SimulatedCluster.start();
  await cluster.elect();
  const servers = cluster.servers.map(({ address }) => address);
  cluster.network.shapeOf = (from, to) => {
    if (servers.includes(from) && servers.includes(to)) return undefined;
    const index = Math.max(servers.indexOf(from), servers.indexOf(to));
    return { roundTripMs: [FAR_MS, MIDDLE_MS, NEAR_MS][index]!, megabitsPerSecond: 1_000 };
  };
  return { cluster, kv: cluster.kvClient(cluster.random, { servers, preferNearest }) };
}

/** Makes a local read each second, and returns the simulated duration of the last one. */
async function readFor(seconds: number, cluster: SimulatedCluster, kv: KvClient): Promise<number> {
  let durationMs = 0;
  for (let i = 0; i < seconds; i++) {
    await cluster.advance(1_000);
    const startMs = cluster.clock.nowMs;
    await cluster.complete(kv.get("key", { serializable: true }), "a read");
    durationMs = cluster.clock.nowMs - startMs;
  }
  return Math.round(durationMs);
}

test("by default, a client stays with the first server", async () => {
  const { cluster, kv } = await threeSites(false);
  assert.is(await readFor(8, cluster, kv), FAR_MS);
});

test("the first call goes to the nearest server, without waiting for the others", async () => {
  const { cluster, kv } = await threeSites(true);
  assert.ok((await readFor(1, cluster, kv)) < MIDDLE_MS);
});

test("a client uses the second nearest server during a hang, and then returns", async () => {
  const { cluster, kv } = await threeSites(true);
  assert.is(await readFor(2, cluster, kv), NEAR_MS);
  cluster.server(3).pause();
  assert.is(await readFor(15, cluster, kv), MIDDLE_MS);
  cluster.server(3).resume();
  assert.is(await readFor(15, cluster, kv), NEAR_MS);
});

test("a client leaves a near server that has lost its leader", async () => {
  const { cluster, kv } = await threeSites(true);
  await readFor(1, cluster, kv);
  cluster.isolate(cluster.server(3));
  assert.is(await readFor(8, cluster, kv), MIDDLE_MS);
});

test("a client changes servers only for a clear gain", () => {
  const down = Number.POSITIVE_INFINITY;
  assert.is(chooseNearest([100, 85], 0), 0);
  assert.is(chooseNearest([1.5, 0.2], 0), 0);
  assert.is(chooseNearest([100, 70, 60], 0), 2);
  assert.is(chooseNearest([down, 900], 0), 1);
  assert.is(chooseNearest([down, down], 1), 1);
});

test("a watch uses the chosen server", async () => {
  const { cluster, kv } = clusterWithClient(3, { preferNearest: true });
  for (const server of cluster.servers.slice(0, 2)) server.leader = 0;
  await kv.put("key", "value");
  for (let i = 0; i < 10; i++) for await (const _ of kv.watch({ from: 1 })) break;
  kv.close();
  assert.equal(
    cluster.servers.map(({ calls }) => calls.includes("KV_WATCH")),
    [false, false, true],
  );
});

test("a call that waits for the first survey can be aborted, and ends when the client closes", async () => {
  const { cluster, kv } = clusterWithClient(3, { preferNearest: true });
  for (const server of cluster.servers) server.isHung = true;
  const controller = new AbortController();
  const aborted = failureOfClass(KvCancelledError, kv.put("key", "1", { signal: controller.signal }));
  const closed = failureOfClass(KvCancelledError, kv.put("key", "2"));
  controller.abort();
  assert.is((await aborted).code, "ABORTED");
  kv.close();
  assert.is((await closed).code, "CLOSED");
});

test("kv_client --prefer-nearest skips servers that lack space or files, or are receiving a snapshot", async () => {
  const cluster = new FakeCluster(4);
  cluster.servers[0]!.alarms = KV_ALARM_DISK_FULL;
  cluster.servers[1]!.alarms = KV_ALARM_SNAPSHOT;
  cluster.servers[2]!.alarms = KV_ALARM_OUT_OF_FILES;
  assert.is((await runKvClient(cluster, ["--prefer-nearest", "put", "key", "value"])).exitCode, 0);
  assert.equal(
    cluster.servers.map(({ writes }) => writes.length),
    [0, 0, 0, 1],
  );
});

test.run();
