// test-computes
/** The early suspicion of silent members, with the default settings. All times are simulated. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const TIMES = { heartbeatMs: 100, electionTimeoutMs: 1_000, requestTimeoutMs: 3_000, suspectsEarly: true };

async function start(options: SimulatedClusterOptions = {}, warmUpMs = 6_000) {
  const cluster = await SimulatedCluster.start({ times: TIMES, ...options });
  await cluster.converge();
  await cluster.advance(warmUpMs);
  return cluster;
}

async function pause(cluster: SimulatedCluster, servers: readonly SimulatedServer[], durationMs: number) {
  for (const server of servers) server.pause();
  await cluster.advance(durationMs);
  for (const server of servers) server.resume();
}

/** Pauses the leader repeatedly, at varying times after a heartbeat. Returns how often it was replaced. */
async function electionsAfterPauses(cluster: SimulatedCluster, pauses: number, durationMs: number) {
  let elections = 0;
  for (let count = 0; count < pauses; count++) {
    const { term } = cluster.leader!.raft;
    await pause(cluster, [cluster.leader!], durationMs);
    await cluster.advance(1_000 + 10 * count);
    if (cluster.leader!.raft.term !== term) elections += 1;
  }
  return elections;
}

for (const servers of [3, 5]) {
  test(`${servers} servers replace a frozen or isolated leader within 500 ms, again and again`, async () => {
    const cluster = await start({ servers });
    for (let round = 0; round < 4; round++) {
      const lost = cluster.leader!;
      if (round % 2 === 0) lost.pause();
      else cluster.isolate(lost);
      await cluster.until(() => cluster.leader !== lost, "another server leads", 500);
      await cluster.advance(2_000);
      lost.resume();
      cluster.network.heal();
      await cluster.advance(4_000);
    }
  });
}

test("an explicit election timeout is never shortened", async () => {
  const cluster = await start({ times: { ...TIMES, suspectsEarly: false } });
  assert.is(await electionsAfterPauses(cluster, 1, 850), 0);
});

test("a follower without the detector, as in a released version, delays an election but does not prevent it", async () => {
  const cluster = await start();
  const released = cluster.followers()[0]!;
  released.crash("process");
  Object.assign(released["options"].times, { suspectsEarly: false });
  await cluster.startServer(released);
  await cluster.advance(6_000);
  const lost = cluster.leader!;
  lost.pause();
  await cluster.advance(850);
  assert.ok(cluster.leader === lost);
  await cluster.until(() => cluster.leader !== lost, "another server leads", 1_200);
});

test("servers that have just started wait for the election timeout", async () => {
  assert.is(await electionsAfterPauses(await start({}, 1_000), 1, 850), 0);
});

test("pauses of 200 ms cause no election, and make the followers tolerate longer pauses", async () => {
  const cluster = await start();
  assert.is(await electionsAfterPauses(cluster, 10, 200), 0);
  // The limit has risen from 350 to 580 ms. The silence can be a heartbeat interval longer than the pause.
  assert.is(await electionsAfterPauses(cluster, 1, 470), 0);
});

test("late heartbeats just after the start do not delay later elections", async () => {
  const cluster = await start({}, 1_000);
  assert.is(await electionsAfterPauses(cluster, 1, 450), 0);
  await cluster.advance(4_000);
  assert.is(await electionsAfterPauses(cluster, 1, 500), 1);
});

test("a ping that was answered only after an outage does not make the network seem distant", async () => {
  const cluster = await start();
  for (let round = 0; round < 8; round++) {
    const lost = cluster.leader!;
    lost.pause();
    await cluster.until(() => cluster.leader !== lost, "another server leads", 500);
    await cluster.advance(800);
    lost.resume();
    await cluster.advance(300 + 100 * round);
  }
});

test("a follower's second silence just after an outage does not delay later suspicions", async () => {
  const cluster = await start();
  const follower = cluster.followers()[0]!;
  for (const silentMs of [1_200, 600]) {
    await pause(cluster, [follower], silentMs);
    await cluster.advance(200);
  }
  follower.pause();
  await cluster.until(() => cluster.leader!.node["detector"].suspects(follower.id), "it is suspected", 450);
});

test("false elections that begin just after a real one soon stop", async () => {
  const cluster = await start();
  assert.is(await electionsAfterPauses(cluster, 1, 1_500), 1);
  // Each false election makes at least the new leader patient, and two patient servers prevent further elections.
  assert.is(await electionsAfterPauses(cluster, 8, 600), 2);
});

test("late heartbeats are forgotten after a minute", async () => {
  const cluster = await start();
  await electionsAfterPauses(cluster, 10, 200);
  await cluster.advance(61_000);
  assert.is(await electionsAfterPauses(cluster, 1, 500), 1);
});

test("a false suspicion is remembered for longer than an ordinary gap", async () => {
  const cluster = await start();
  assert.is(await electionsAfterPauses(cluster, 1, 600), 1);
  await cluster.advance(90_000);
  assert.is(await electionsAfterPauses(cluster, 3, 600), 0);
});

test("distant servers are more patient", async () => {
  const cluster = await start();
  cluster.network.shapeOf = () => ({ roundTripMs: 50, megabitsPerSecond: 1_000 });
  await cluster.advance(20_000);
  assert.is(await electionsAfterPauses(cluster, 1, 550), 0);
});

test("a follower's own stalls do not count as the leader's silence", async () => {
  const cluster = await start();
  const leader = cluster.leader!;
  const followers = cluster.followers();
  leader.pause();
  for (let stall = 0; stall < 6; stall++) {
    await pause(cluster, followers, 300);
    await cluster.advance(1);
    for (const follower of followers) assert.is(follower.raft.leader, leader.id);
  }
});

test("one follower's suspicion does not replace the leader", async () => {
  const cluster = await start();
  const leader = cluster.leader!;
  const follower = cluster.followers()[0]!;
  const { term } = leader.raft;
  cluster.network.part([leader.address], [follower.address]);
  await cluster.until(() => follower.raft.role === "candidate", "the follower asks for pre-votes", 500);
  await cluster.advance(2_000);
  assert.equal([leader.raft.role, leader.raft.term], ["leader", term]);
});

test("the leader reports a silent follower as unreachable until it responds again", async () => {
  const cluster = await start();
  const follower = cluster.followers()[0]!;
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.leader!.address] });
  const unreachable = async () => {
    const { members } = await cluster.complete(kv.cluster.members(), "the members are listed");
    return members.filter(({ reachable }) => !reachable).map(({ server }) => server);
  };
  follower.pause();
  await cluster.advance(450);
  assert.equal(await unreachable(), [follower.id]);
  follower.resume();
  await cluster.advance(50);
  assert.equal(await unreachable(), []);
});

test("a former leader whose disk hangs is not reported as unreachable", async () => {
  const cluster = await start();
  const hung = cluster.leader!;
  hung.diskDelayMs = Number.POSITIVE_INFINITY;
  await cluster.complete(cluster.client().put("k", "v"), "the write is answered");
  hung.reportsHungDisk = true;
  await cluster.advance(10_000);
  assert.ok(cluster.leader !== hung);
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.leader!.address] });
  const { members } = await cluster.complete(kv.cluster.members(), "the members are listed");
  assert.equal(
    members.map(({ reachable }) => reachable),
    [true, true, true],
  );
});

for (const role of ["leader", "follower"]) {
  test(`a client of a frozen ${role} writes again within 500 ms`, async () => {
    const cluster = await start();
    const lost = role === "leader" ? cluster.leader! : cluster.followers()[0]!;
    const servers = [...new Set([lost, ...cluster.servers])].map(({ address }) => address);
    const kv = cluster.kvClient(cluster.random, { servers });
    await cluster.complete(kv.put("key", "before"), "the first put");
    await cluster.advance(50);
    lost.pause();
    await cluster.complete(kv.put("key", "after"), "the second put", 500);
  });
}

test.run();
