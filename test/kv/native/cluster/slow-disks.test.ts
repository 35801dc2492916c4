/** Disks that take seconds for a sync, with the default settings. All times are simulated. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const TIMES = { heartbeatMs: 100, electionTimeoutMs: 1_000, requestTimeoutMs: 3_000, suspectsEarly: true };

function clientOf(cluster: SimulatedCluster) {
  return cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
}

async function start() {
  const cluster = await SimulatedCluster.start({ times: TIMES });
  await cluster.converge();
  await cluster.advance(2_000);
  return { cluster, leader: cluster.leader!, kv: clientOf(cluster) };
}

/** A commit needs two disk operations, a write and a sync. */
function slowDown(servers: readonly SimulatedServer[], syncMs: number) {
  for (const server of servers) server.diskDelayMs = syncMs / 2;
}

/** Runs four writers with different pauses. Resolves with the longest time that a put took. */
async function writeFor(cluster: SimulatedCluster, durationMs: number) {
  const { clock } = cluster;
  const endMs = clock.nowMs + durationMs;
  const pause = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  let longestMs = 0;
  const writer = async (id: number) => {
    const kv = clientOf(cluster);
    while (clock.nowMs < endMs) {
      await pause(100 * (id + 1));
      const beganMs = clock.nowMs;
      await kv.put(`key${id}`, "value");
      longestMs = Math.max(longestMs, clock.nowMs - beganMs);
    }
  };
  await cluster.complete(Promise.all([0, 1, 2, 3].map(writer)), "the writers end", durationMs + 20_000);
  return longestMs;
}

for (const slow of ["all servers", "the followers", "the leader"] as const)
  test(`a get waits for no other client's sync, with syncs of 500 ms on ${slow}`, async () => {
    const { cluster, leader } = await start();
    const reader = cluster.kvClient(cluster.random, { servers: [leader.address] });
    await cluster.complete(reader.put("key0", "old"), "put");
    const servers = {
      "all servers": cluster.servers,
      "the followers": cluster.followers(),
      "the leader": [leader],
    };
    slowDown(servers[slow], 500);
    const { clock } = cluster;
    const read = async () => {
      const timesMs = [];
      for (const endMs = clock.nowMs + 3_000; clock.nowMs < endMs;) {
        const beganMs = clock.nowMs;
        await reader.get("key0");
        timesMs.push(clock.nowMs - beganMs);
      }
      return Math.max(...timesMs);
    };
    const longestGet = read();
    const longestPutMs = await writeFor(cluster, 3_000);
    const longestGetMs = await cluster.complete(longestGet, "the gets end");
    assert.ok(longestGetMs < 25, `a get took ${longestGetMs} ms`);
    assert.is(longestPutMs >= 500, slow !== "the leader");
  });

test("a lock and a lease with a TTL of 10 s survive syncs of 1.5 s on both followers", async () => {
  const { cluster, kv } = await start();
  const lock = await cluster.complete(kv.lock("job", { ttlMs: 10_000 }), "lock");
  const lease = await cluster.complete(kv.leases.grant(10_000), "lease");
  slowDown(cluster.followers(), 1_500);
  assert.ok((await writeFor(cluster, 40_000)) > 2_500);
  assert.equal([lock.signal.aborted, lock.warning.aborted, lease.signal.aborted], [false, false, false]);
});

test("writes that take longer than the timeouts of a request and of an attempt succeed", async () => {
  const { cluster, leader } = await start();
  slowDown(cluster.followers(), 2_500);
  assert.ok((await writeFor(cluster, 30_000)) > 4_000);
  assert.ok(leader.isLeader);
  cluster.witness.requireHarmony();
});

test("a disk that the quorum waits for is reported as slow without interruption, and recovers", async () => {
  const { cluster } = await start();
  const followers = cluster.followers();
  slowDown(followers, 1_500);
  await writeFor(cluster, 3_000);
  for (let check = 0; check < 20; check++) {
    for (const { node } of followers) assert.is(node.health.current.cause, "disk_slow");
    await cluster.advance(250);
  }
  slowDown(followers, 2);
  await cluster.until(
    () => followers.every(({ node }) => node.health.current.state === "fit"),
    "fit",
    15_000,
  );
});

test("the leader stays if a quorum of disks is as slow as its own", async () => {
  for (const slowFollowers of [1, 2]) {
    const { cluster, leader } = await start();
    slowDown([leader, ...cluster.followers().slice(0, slowFollowers)], 1_200);
    await writeFor(cluster, 30_000);
    assert.is(leader.node.health.current.cause, "disk_slow");
    assert.equal(leader.handovers, []);
  }
});

test("a preferred server with a slow disk is not offered the leadership", async () => {
  const { cluster, leader, kv } = await start();
  await cluster.complete(kv.cluster.preferLeaders([leader.id]), "the preference is set");
  slowDown([leader], 1_500);
  await writeFor(cluster, 40_000);
  assert.is(cluster.servers.flatMap(({ handovers }) => handovers).length, 1);
  assert.not(leader.isLeader);
});

for (const [slowServers, syncMs] of [
  [3, 1_400],
  [1, 1_700],
  [1, 2_500],
] as const) {
  for (const end of ["crash", "stop"] as const) {
    test(`one election replaces a leader after a ${end}, although ${slowServers} of 3 disks need ${syncMs} ms`, async () => {
      const { cluster, leader, kv } = await start();
      const { term } = leader.raft;
      slowDown([...cluster.followers(), leader].slice(0, slowServers), syncMs);
      await writeFor(cluster, 3_000);
      if (end === "crash") leader.crash("process");
      else void leader.stop();
      await cluster.until(() => ![leader, undefined].includes(cluster.leader), "another leads", 4 * syncMs);
      await cluster.complete(kv.put("key", "value"), "put");
      await writeFor(cluster, 5_000);
      assert.is(cluster.leader!.raft.term, term + 1);
    });
  }
}

test.run();
