/** How a cluster reacts to the health of its servers. All times are simulated. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/client/kv-client.ts";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { CheckpointError } from "../../../../src/kv/native/store/format/errors.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const BACKLOG_BYTES = 4 << 20;
const VALUE_BYTES = 50_000;

interface Stage {
  readonly cluster: SimulatedCluster;
  readonly leader: SimulatedServer;
  /** The follower that would take over if health did not matter. */
  readonly first: SimulatedServer;
  readonly second: SimulatedServer;
}

async function stage(servers: number = 3): Promise<Stage> {
  const cluster = new SimulatedCluster({ servers, log: { segmentBytes: 1 << 18 } });
  for (const server of cluster.servers) {
    server.backlogLimitBytes = BACKLOG_BYTES;
    await cluster.startServer(server);
  }
  const leader = await cluster.elect();
  await cluster.advance(1_500);
  const [first, second] = cluster.followers();
  return { cluster, leader, first: first!, second: second! };
}

function clientOf(cluster: SimulatedCluster, ...servers: readonly SimulatedServer[]): KvClient {
  return cluster.kvClient(cluster.random, { servers: servers.map(({ address }) => address) });
}

function healthText(server: SimulatedServer): string {
  const { state, cause } = server.node.health.current;
  return `${state} ${cause}`;
}

/** Writes at the leader without retries until the condition holds. Returns the statuses of the responses. */
async function writeUntil(
  cluster: SimulatedCluster,
  isDone: (seen: Set<KvStatus>) => boolean,
): Promise<Set<KvStatus>> {
  const client = cluster.client();
  const seen = new Set<KvStatus>();
  for (let count = 0; !isDone(seen); count++) {
    assert.ok(count < 200, "the condition never holds");
    const { id } = await cluster.elect();
    const { result } = await cluster.complete(client.callPut(id, "k", "x".repeat(VALUE_BYTES)), "put");
    seen.add(result.status);
    await cluster.advance(5);
  }
  return seen;
}

/** Fills the disks, but leaves room in the current log segments. */
async function makeShort(cluster: SimulatedCluster, ...servers: readonly SimulatedServer[]): Promise<void> {
  for (const server of servers) server.logDisk.capacityBytes = 0;
  await writeUntil(cluster, () => servers.every(({ log }) => log.full));
  await cluster.advance(1_500);
  for (const server of servers) assert.is(healthText(server), "short disk_full");
}

function failCheckpoints(server: SimulatedServer, error: Error): void {
  server.machine.store.checkpoint = () => Promise.reject(error);
}

test("a server whose disk filled up before it was elected hands over", async () => {
  const { cluster, leader, first } = await stage();
  await makeShort(cluster, first);
  leader.raft.transferLeadership(first.id);
  await cluster.until(() => first.isLeader, "the full server leads");
  await cluster.until(() => !first.isLeader, "it has handed over", 500);
  assert.match(first.handovers.join(), /^to \d: disk_full$/);
});

test("a preferred server gets the leadership only once it has space again", async () => {
  const { cluster, leader, first } = await stage();
  await makeShort(cluster, first);
  await cluster.complete(
    clientOf(cluster, leader).cluster.preferLeaders([first.id]),
    "the preference is set",
  );
  await cluster.advance(15_000);
  assert.equal(leader.handovers, []);
  first.logDisk.capacityBytes = Number.POSITIVE_INFINITY;
  await cluster.until(() => first.isLeader, "the preferred server leads");
});

test("a preference decides between successors that are equally fit", async () => {
  const { cluster, leader, second } = await stage();
  await cluster.complete(
    clientOf(cluster, leader).cluster.preferLeaders([leader.id, second.id]),
    "it is set",
  );
  await makeShort(cluster, leader);
  assert.equal(leader.handovers, [`to ${second.id}: disk_full`]);
});

test("a leader that stops chooses the successor that has space", async () => {
  const { cluster, leader, first, second } = await stage();
  await makeShort(cluster, first);
  await cluster.complete(leader.stop(), "the leader has stopped");
  assert.equal(leader.handovers, [`to ${second.id}: none`]);
});

test("a full leader stays while all voters are full, and hands over when one has space", async () => {
  const { cluster } = await stage();
  await makeShort(cluster, ...cluster.servers);
  const { term } = cluster.leader!.raft;
  await writeUntil(cluster, (seen) => seen.has(KvStatus.KV_NO_SPACE));
  await cluster.advance(5_000);
  assert.is(cluster.leader!.raft.term, term);
  const relieved = cluster.followers()[1]!;
  relieved.logDisk.capacityBytes = Number.POSITIVE_INFINITY;
  await cluster.until(() => relieved.isLeader, "the server with space leads", 3_000);
});

test("a failed handover is repeated, with each voter in turn", async () => {
  const { cluster, leader } = await stage();
  const peers = [...leader.node["peers"].byServer.values()];
  for (const peer of peers) peer.timeoutNow = () => {};
  await makeShort(cluster, leader);
  assert.is(new Set(leader.handovers).size, 2);
  for (const peer of peers) Reflect.deleteProperty(peer, "timeoutNow");
  await cluster.until(() => !leader.isLeader, "it has handed over");
});

for (const [code, cause] of [
  ["ENOSPC", "disk_full"],
  ["EMFILE", "out_of_files"],
]) {
  test(`a leader whose checkpoints fail with ${code} hands over`, async () => {
    const { cluster, leader } = await stage();
    failCheckpoints(leader, Object.assign(new Error(code), { code }));
    await cluster.until(() => !leader.isLeader, "it has handed over");
    assert.is(healthText(leader), `short ${cause}`);
  });
}

test("a leader whose memory is exhausted hands over, and does not blame its disk", async () => {
  const { cluster, leader } = await stage();
  await writeUntil(cluster, (seen) => seen.size > 0);
  leader.keyMemoryBytes = 1;
  await cluster.until(() => !leader.isLeader, "it has handed over");
  await writeUntil(cluster, () => cluster.servers.some(({ refusals }) => refusals.length > 0));
  assert.is(healthText(leader), "blocked memory_full");
  assert.equal(cluster.leader!.refusals, [`the memory of server ${leader.id} is full of keys`]);
});

for (const phaseMs of [0, 100, 200]) {
  test(`a leader whose log stalls hands over instead of resigning (${phaseMs} ms later)`, async () => {
    const { cluster, leader, first } = await stage();
    await cluster.advance(phaseMs);
    leader.diskDelayMs = Number.POSITIVE_INFINITY;
    await cluster.complete(clientOf(cluster, first).put("k", "v"), "put");
    await cluster.until(() => !leader.isLeader, "it no longer leads");
    await cluster.until(() => cluster.leader !== undefined, "another server leads", 50);
    assert.match(leader.handovers.join(), /^to \d: disk_slow$/);
  });
}

test("slow checkpoints slow writers down to KV_BUSY within the memory limit, and locks are kept", async () => {
  const { cluster, leader } = await stage(1);
  const lock = await cluster.complete(clientOf(cluster, leader).lock("job", { ttlMs: 3_000 }), "lock");
  leader.checkpointDelayMs = 60_000;
  const seen = await writeUntil(cluster, (statuses) => statuses.size > 1);
  assert.equal([...seen], [KvStatus.KV_OK, KvStatus.KV_BUSY]);
  assert.is(healthText(leader), "slow backlog");
  const { uncheckpointedBytes } = leader.machine.store;
  assert.ok(uncheckpointedBytes > 0.9 * BACKLOG_BYTES && uncheckpointedBytes < BACKLOG_BYTES);
  leader.checkpointDelayMs = 5;
  await cluster.until(() => healthText(leader) === "fit none", "the backlog is written", 70_000);
  assert.not(lock.signal.aborted);
});

test("a leader with a lasting backlog hands over", async () => {
  const { cluster, leader } = await stage();
  leader.checkpointDelayMs = 60_000;
  await writeUntil(cluster, () => healthText(leader) === "slow backlog");
  await cluster.advance(5_000);
  assert.ok(leader.isLeader);
  await cluster.until(() => !leader.isLeader, "it has handed over");
});

test("the backlog of a majority of followers is bounded, and is not reported as a lack of space", async () => {
  const { cluster, first, second } = await stage();
  for (const follower of [first, second]) follower.checkpointDelayMs = 60_000;
  const seen = await writeUntil(cluster, (statuses) => statuses.has(KvStatus.KV_BUSY));
  assert.not(seen.has(KvStatus.KV_NO_SPACE));
  assert.ok(first.machine.store.uncheckpointedBytes < BACKLOG_BYTES + 4 * VALUE_BYTES);
});

test("a backlog that cannot be written for lack of space ends in KV_NO_SPACE", async () => {
  const { cluster, leader } = await stage(1);
  failCheckpoints(leader, new CheckpointError("ENOSPC", "no space left on device"));
  const seen = await writeUntil(cluster, (statuses) => statuses.size > 1);
  assert.equal([...seen], [KvStatus.KV_OK, KvStatus.KV_NO_SPACE]);
  assert.is(healthText(leader), "blocked disk_full");
});

test("a follower that stays behind sends its watchers and lock waiters to another server", async () => {
  const { cluster, leader, first, second } = await stage();
  const kv = clientOf(cluster, leader);
  const lock = await cluster.complete(kv.lock("job"), "lock");
  for (const server of [leader, second]) cluster.network.part([server.address], ["program2", "program3"]);
  const waiting = clientOf(cluster, first, second).lock("job", { ttlMs: 60_000 });
  const change = clientOf(cluster, first, second).watch({ prefix: "config" })[Symbol.asyncIterator]().next();
  const groups = first.node["waiters"]["groups"];
  await cluster.until(() => groups.size === 2, "both wait on the follower");
  cluster.network.heal();
  first.node["node"].pauseApplying();
  await cluster.complete(kv.put("config", "new"), "put");
  await cluster.complete(change, "the watcher sees the change", 1_500);
  assert.is(healthText(first), "slow behind");
  await cluster.advance(1_000);
  const { lastIndex } = leader.raft;
  await cluster.advance(1_000);
  assert.ok(leader.raft.lastIndex - lastIndex < 5, "the lock waiter does not poll");
  await cluster.complete(Promise.all([lock.release(), waiting]), "the waiter has the lock", 500);
});

test.run();
