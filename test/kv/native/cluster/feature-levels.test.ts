/** A cluster reaches the current feature level by itself, and no request waits for a member or is refused for it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { FEATURE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

test("a cluster that gets no write reaches the level, and a server that is added later gets it too", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.add();
  await cluster.until(
    () => cluster.servers.every(({ machine }) => machine.featureLevel === FEATURE_LEVEL),
    "all servers have the level",
  );
  assert.is(cluster.leader!.machine.revision, 0);
});

test("the newest features work as the first requests, while a member has never started", async () => {
  const cluster = new SimulatedCluster({});
  for (const id of [1, 2]) await cluster.startServer(cluster.server(id));
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.server(1).address] });
  assert.is(await cluster.complete(kv.cluster.recordsStamps(), "the settings are read"), true);
  await cluster.complete(kv.lock("pool", { limit: 2 }), "a first holder");
  await cluster.complete(kv.lock("pool", { limit: 3 }), "a holder with another limit");
  assert.is(await cluster.complete(kv.count({ prefix: "pool/", withLocks: true }), "a count"), 2);
  kv.close();
});

test("a new leader that has not applied the level yet records the time of its writes", async () => {
  const cluster = new SimulatedCluster({});
  for (const server of cluster.servers) await cluster.startServer(server);
  await cluster.until(() => cluster.leader !== undefined, "there is a leader");
  const successor = cluster.followers()[0]!;
  successor.node["node"].pauseApplying();
  await cluster.complete(cluster.client().put("first", "v"), "a write");
  cluster.leader!.raft.transferLeadership(successor.id);
  await cluster.until(() => successor.isLeader, "the successor leads");
  assert.ok(successor.machine.featureLevel < FEATURE_LEVEL);
  const kv = cluster.kvClient(cluster.random, { servers: [successor.address] });
  const put = kv.put("second", "v");
  await cluster.advance(100);
  successor.node["node"].resumeApplying();
  const { revision } = await cluster.complete(put, "the write ends");
  assert.ok(successor.machine.stamps.groupOf(revision)!.timeMs > 0);
  kv.close();
});

test.run();
