/** What still works when every server of a cluster has run out of space. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import type { KvLock } from "../../../../src/kv/index.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const LOG = { segmentBytes: 1 << 15 };

/** Returns whether a put was refused for lack of space. */
async function putMany(cluster: SimulatedCluster, valueBytes: number): Promise<boolean> {
  const client = cluster.client();
  for (let count = 0; count < 50; count++) {
    const put = client.put("k", "x".repeat(valueBytes), { at: cluster.leader!.id });
    const end = await cluster.complete(put, "the put is answered");
    if (end.kind === "refused" && end.status === KvStatus.KV_NO_SPACE) return true;
  }
  return false;
}

function delayNewSegments(cluster: SimulatedCluster, server: SimulatedServer, delayMs: number): void {
  const disk = server.log["discarded"]["disk"];
  const create = disk.create.bind(disk);
  disk.create = async (name) => {
    await new Promise<void>((resolve) => cluster.clock.after(delayMs, resolve));
    return create(name);
  };
}

async function requireReadsAfterFailover(cluster: SimulatedCluster): Promise<void> {
  cluster.leader!.crash("process");
  const { id } = await cluster.elect();
  assert.is(
    (await cluster.complete(cluster.client().get("k", { at: id }), "the read is answered")).kind,
    "ok",
  );
}

for (const servers of ["running", "followers"] as const) {
  test(`writes that arrive before a full disk is detected leave room for an election (${servers})`, async () => {
    const cluster = await SimulatedCluster.start({ log: LOG });
    await cluster.elect();
    const full = servers === "running" ? cluster.running : cluster.followers();
    for (const server of full) {
      delayNewSegments(cluster, server, 300);
      server.fillDisk(0);
    }
    assert.ok(await putMany(cluster, 5_000));
    for (const { log } of full) assert.is(log.durableIndex, log.lastIndex);
    await requireReadsAfterFailover(cluster);
  });
}

test("the leader sends no entries to a full follower, until that follower has space again", async () => {
  const cluster = await SimulatedCluster.start({ log: LOG });
  const leader = await cluster.elect();
  const full = cluster.followers()[0]!;
  // The network counts only the bytes on shaped links.
  cluster.network.shapeOf = () => ({ roundTripMs: 1, megabitsPerSecond: 1_000 });
  full.fillDisk(0);
  assert.not(await putMany(cluster, 5_000));
  const missedBytes = 5_000 * (leader.log.lastIndex - full.log.lastIndex);
  const sentBytes = () => cluster.network.sentBytes(leader.address, full.address);
  const before = sentBytes();
  await cluster.advance(5_000);
  assert.ok(sentBytes() > before, "heartbeats are counted");
  assert.ok(sentBytes() - before < missedBytes, `${sentBytes() - before} bytes were sent`);
  full.logDisk.capacityBytes = Number.POSITIVE_INFINITY;
  await cluster.until(() => full.log.lastIndex === leader.log.lastIndex, "the follower catches up");
});

test("writes are refused if one follower is full and the other is down, and resume with space", async () => {
  const cluster = await SimulatedCluster.start({ log: LOG });
  const leader = await cluster.elect();
  const full = cluster.followers()[0]!;
  cluster.followers()[1]!.crash("process");
  full.fillDisk(0);
  assert.ok(await putMany(cluster, 5_000));
  full.logDisk.capacityBytes = Number.POSITIVE_INFINITY;
  await cluster.until(() => full.log.lastIndex === leader.log.lastIndex, "the follower catches up");
  await cluster.advance(100);
  assert.not(await putMany(cluster, 1));
});

test("a registration and a leader return after all disks have been full", async () => {
  const cluster = await SimulatedCluster.start({ log: LOG });
  await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
  const losses: string[] = [];
  const onLoss = ({ code }: { code: string }) => losses.push(code);
  const registering = kv.register("web/1", "here", { ttlMs: 2_000, onLoss });
  // `register` loads this module in real time, during which the simulated clock must not run.
  await import("../../../../src/kv/client/recipes/registration.ts");
  const me = await cluster.complete(registering, "register");
  let terms = 0;
  const lead = (lock: KvLock) => {
    terms += 1;
    return new Promise((resolve) => lock.signal.addEventListener("abort", resolve));
  };
  void kv.lead("cron", lead, { ttlMs: 2_000 });
  await cluster.until(() => terms === 1, "it leads");
  for (const server of cluster.servers) server.fillDisk(0);
  assert.ok(await putMany(cluster, 5_000));
  await cluster.advance(5_000);
  assert.not(me.isRegistered);
  for (const { logDisk } of cluster.servers) logDisk.capacityBytes = Number.POSITIVE_INFINITY;
  await cluster.until(() => me.isRegistered && terms === 2, "both are back");
  assert.not(losses.includes("NO_SPACE"));
});

test("writes wait for a segment that is slow to prepare, and then succeed", async () => {
  const cluster = await SimulatedCluster.start({ log: LOG });
  const leader = await cluster.elect();
  for (const server of cluster.running) delayNewSegments(cluster, server, server === leader ? 100 : 300);
  assert.not(await putMany(cluster, 2_000));
  assert.is(leader.machine.store.revision, 50);
});

test("a new leader's empty entry can use the log's reserve, so that reads resume", async () => {
  const cluster = await SimulatedCluster.start({ log: LOG });
  await cluster.elect();
  for (const server of cluster.running) server.fillDisk(0);
  for (const valueBytes of [5_000, 200, 1]) assert.ok(await putMany(cluster, valueBytes));
  await requireReadsAfterFailover(cluster);
});

test("a full log reuses the space of its checkpointed segments", async () => {
  const cluster = await SimulatedCluster.start({ servers: 1, log: LOG });
  const server = await cluster.elect();
  server.fillDisk(0);
  assert.ok(await putMany(cluster, 5_000));
  await cluster.advance(11_000);
  assert.not(server.log.full);
});

test.run();
