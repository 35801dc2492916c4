// test-computes
/** Clusters on simulated links with latency and limited bandwidth. All times are simulated. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { DEFAULT_DEADLINE } from "../../../../src/cli/kv-client/default-deadline.ts";
import { diagnose } from "../../../../src/kv/front/diagnosis/diagnosis.ts";
import { KvClient } from "../../../../src/kv/index.ts";
import type { WatchedLink } from "../../../../src/kv/platform/liveness/watched-link.ts";
import { SimulatedClientWorld } from "../../../support/simulated/client-world.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";
import type { SimulatedLink } from "../../../support/simulated/link.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const DEFAULT_TIMES = {
  heartbeatMs: 100,
  electionTimeoutMs: 1_000,
  suspectsEarly: true,
  requestTimeoutMs: 3_000,
};
const MEGABYTE = new Uint8Array(1_000_000);

/** Clients are close to every server. */
async function start(roundTripMs: number, megabitsPerSecond: number, options: SimulatedClusterOptions = {}) {
  const log = { segmentBytes: 4 << 20 };
  const cluster = await SimulatedCluster.start({
    times: DEFAULT_TIMES,
    log,
    ...options,
  });
  const isServer = (end: string) => cluster.servers.some(({ address }) => address === end);
  cluster.network.shapeOf = (...ends) =>
    ends.every(isServer) ? { roundTripMs, megabitsPerSecond } : undefined;
  await cluster.converge();
  await cluster.advance(20_000);
  return { cluster, leader: cluster.leader!, follower: cluster.followers()[0]! };
}

function clientAt(cluster: SimulatedCluster, { address }: SimulatedServer) {
  return cluster.kvClient(cluster.random, { servers: [address], timeoutMs: 60_000 });
}

async function durationOf(cluster: SimulatedCluster, call: Promise<unknown>) {
  const startedMs = cluster.clock.nowMs;
  let endedMs = 0;
  await cluster.complete(
    call.then(() => {
      endedMs = cluster.clock.nowMs;
    }),
    "the call ends",
    60_000,
  );
  return endedMs - startedMs;
}

test("large values through a follower cause no election, and cost no lock", async () => {
  const { cluster, leader, follower } = await start(200, 10);
  const { term } = leader.raft;
  const lock = await cluster.complete(
    clientAt(cluster, follower).lock("job", { ttlMs: 5_000 }),
    "it is held",
  );
  const puts = [follower, leader].flatMap((server) => {
    const kv = clientAt(cluster, server);
    return [1, 2, 3, 4, 5].map((n) => kv.put(`${server.id}/${n}`, MEGABYTE));
  });
  await durationOf(cluster, Promise.all(puts));
  assert.equal([cluster.leader?.raft.term, lock.isHeld], [term, true]);
  const sent = cluster.network.sentBytes(leader.address, follower.address);
  assert.ok(sent < 11_000_000, `10 MB took ${sent} bytes`);
});

test("a follower that catches up receives the missing entries once", async () => {
  const { cluster, leader, follower } = await start(30, 10);
  follower.crash("process");
  const kv = clientAt(cluster, leader);
  for (let n = 0; n < 12; n++) await durationOf(cluster, kv.put("key", MEGABYTE));
  const before = cluster.network.sentBytes(leader.address, follower.address);
  await cluster.startServer(follower);
  await cluster.converge();
  const sent = cluster.network.sentBytes(leader.address, follower.address) - before;
  assert.ok(sent > 12_000_000 && sent < 1.1 * 12_000_000, `12 MB took ${sent} bytes`);
});

for (const [servers, roundTrips] of [
  [3, 1],
  [5, 2],
] as const) {
  test(`a read at a follower of ${servers} servers takes ${roundTrips} round trips between them`, async () => {
    const { cluster, follower } = await start(200, 1_000, { servers });
    assert.is(
      Math.round((await durationOf(cluster, clientAt(cluster, follower).get("key"))) / 200),
      roundTrips,
    );
  });
}

test("a learner's request confirms nothing", async () => {
  const { cluster } = await start(200, 1_000);
  const learner = await cluster.add(true);
  await cluster.converge();
  await cluster.advance(2_000);
  assert.is(Math.round((await durationOf(cluster, clientAt(cluster, learner).get("key"))) / 200), 2);
});

test("a follower replaces connections that were dropped silently, without help from the client", async () => {
  const { cluster, follower } = await start(30, 1_000);
  await durationOf(cluster, clientAt(cluster, follower).put("key", "before"));
  cluster.network.dropConnections(follower.address);
  await cluster.advance(6_000);
  assert.ok((await durationOf(cluster, clientAt(cluster, follower).put("key", "after"))) < 200);
});

test("moving the leader takes one term at 300 ms", async () => {
  const { cluster, leader, follower } = await start(300, 1_000);
  const { term } = leader.raft;
  await durationOf(cluster, clientAt(cluster, leader).cluster.moveLeader(follower.id));
  assert.equal([cluster.leader?.id, follower.raft.term], [follower.id, term + 1]);
});

test("leadership returns to a preferred server, and waits longer if that server keeps failing", async () => {
  const { cluster, leader, follower } = await start(30, 1_000);
  const admin = clientAt(cluster, leader).cluster;
  await durationOf(cluster, admin.preferLeaders([follower.id]));
  const waits: number[] = [];
  for (let failure = 0; failure < 5; failure++) {
    const sinceMs = cluster.clock.nowMs;
    await cluster.until(() => cluster.leader === follower, "the preferred server leads", 200_000);
    waits.push(cluster.clock.nowMs - sinceMs);
    const { term } = follower.raft;
    await cluster.advance(12_000);
    assert.is(cluster.leader?.raft.term, term);
    follower.crash("process");
    await cluster.elect();
    await cluster.startServer(follower);
  }
  assert.ok(Math.min(...waits) >= 9_900 && Math.max(...waits) >= 40_000, waits.join());
  assert.equal(follower.machine.settings.preferredLeaders, [follower.id]);
  await durationOf(cluster, admin.preferLeaders([]));
  assert.equal(await cluster.complete(admin.preferredLeaders(), "the setting is read"), []);
  assert.is(
    await cluster.complete(
      admin.preferLeaders([9]).catch(({ code }) => code),
      "it is refused",
    ),
    "NOT_FOUND",
  );
});

test("a leader whose heartbeats arrive, but whose entries do not, is replaced", async () => {
  const { cluster, leader } = await start(30, 1_000);
  const shape = { roundTripMs: 30, megabitsPerSecond: 1_000, largestMessageBytes: 1_400 };
  cluster.network.shapeOf = (from) => (from === leader.address ? shape : undefined);
  clientAt(cluster, leader)
    .put("key", new Uint8Array(3_000))
    .catch(() => {});
  await cluster.until(() => (cluster.leader ?? leader) !== leader, "another server leads", 30_000);
});

for (const [cause, limit] of Object.entries({
  "drops large packets": { largestMessageBytes: 1_400 },
  "is slower than the writes": { megabitsPerSecond: 0.6 },
}))
  test(`status names a voter whose link ${cause}, until it has caught up`, async () => {
    const { cluster, leader, follower } = await start(30, 1_000);
    const kv = clientAt(cluster, leader);
    const sentence = async () => {
      const reports = await cluster.complete(kv.status(), "the status arrives");
      return diagnose(reports.map((report) => ({ seat: undefined, report }))).sentence;
    };
    const shape = { roundTripMs: 30, megabitsPerSecond: 1_000, ...limit };
    cluster.network.shapeOf = (_from, to) => (to === follower.address ? shape : undefined);
    for (let round = 0; round < 20; round++) {
      await durationOf(cluster, kv.put("key", new Uint8Array(200_000)));
      await cluster.advance(1_000);
    }
    assert.match(await sentence(), `Server ${follower.id} responds, but does not keep up`);
    cluster.network.shapeOf = () => undefined;
    for (let seconds = 0; seconds < 60 && !/^Healthy/.test(await sentence()); seconds++)
      await cluster.advance(1_000);
    assert.match(await sentence(), /^Healthy/);
  });

test("a leader that nobody can connect to hands over once, even if it is preferred", async () => {
  const { cluster, leader, follower } = await start(30, 1_000);
  await durationOf(cluster, clientAt(cluster, leader).cluster.preferLeaders([leader.id]));
  const { term } = leader.raft;
  cluster.network.blockPort(leader.address);
  assert.ok((await durationOf(cluster, clientAt(cluster, follower).put("key", "value"))) < 7_000);
  await cluster.advance(40_000);
  assert.is(follower.raft.term, term + 1);
});

test("a leader with a blocked port stays if the others could not elect a successor", async () => {
  const { cluster, leader, follower } = await start(30, 1_000);
  const { term } = leader.raft;
  follower.crash("process");
  cluster.network.blockPort(leader.address);
  await cluster.advance(20_000);
  assert.equal([leader.raft.role, leader.raft.term], ["leader", term]);
});

test("a large value does not hide that its connections were already dead", async () => {
  const { cluster, leader } = await start(30, 1_000);
  for (const peer of leader.node["peers"].byServer.values()) {
    const link = peer["replication"].link as WatchedLink;
    (link["raw"] as SimulatedLink).traffic!.isDropped = true;
  }
  assert.ok((await durationOf(cluster, clientAt(cluster, leader).put("key", MEGABYTE))) < 4_000);
});

test("a slow download extends the default timeout, but not a timeout that the user chose", async () => {
  const { cluster, leader } = await start(0, 1, { servers: 1 });
  await cluster.complete(clientAt(cluster, leader).put("large", MEGABYTE), "put");
  cluster.network.shapeOf = () => ({ roundTripMs: 2, megabitsPerSecond: 1 });
  for (const extendsTimeouts of [true, false]) {
    const world = new SimulatedClientWorld(cluster.network, `reader-${extendsTimeouts}`, cluster.random);
    const kv = new KvClient({
      servers: [leader.address],
      timeoutMs: 5_000,
      world,
      callPolicy: { deadline: extendsTimeouts ? DEFAULT_DEADLINE : undefined },
    });
    const [read] = await cluster.complete(Promise.allSettled([kv.get("large")]), "get", 60_000);
    assert.is(read.status, extendsTimeouts ? "fulfilled" : "rejected");
  }
});

test("a download below the assumed link speed is not requested again while its data arrives", async () => {
  const { cluster, leader } = await start(0, 1, { servers: 1 });
  await cluster.complete(clientAt(cluster, leader).put("large", MEGABYTE.subarray(0, 250_000)), "put");
  cluster.network.shapeOf = () => ({ roundTripMs: 2, megabitsPerSecond: 0.1 });
  assert.ok((await durationOf(cluster, clientAt(cluster, leader).get("large"))) < 22_000);
});

test.run();
