// test-computes
/** Each cause for which a member holds writes back is reported by its name. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { failureOf } from "../../../support/failure.ts";
import { SimulatedCluster, type SimulatedClusterOptions } from "../../../support/simulated/cluster.ts";

const UNTIL_CHECKPOINT_MS = 12_000;
const NEVER = new Promise<void>(() => {});

async function scene(options: Partial<SimulatedClusterOptions> = {}) {
  const cluster = await SimulatedCluster.start({
    servers: 1,
    log: { segmentBytes: 1 << 22 },
    ...options,
  });
  const leader = await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: [leader.address], discoverMembers: false });
  const run = <T>(work: Promise<T>) => cluster.complete(work, "the calls have ended", 600_000);
  await run(kv.put("key", "1"));
  for (const { waitedMs } of cluster.servers) waitedMs.clear();
  return { cluster, leader, kv, run };
}

test("leader: a server without a majority", async () => {
  const { cluster, leader, kv, run } = await scene({ servers: 3 });
  for (const follower of cluster.followers()) await run(follower.stop());
  await cluster.until(() => cluster.leader === undefined, "the leader has stepped down");
  await run(failureOf(kv.put("key", "2")));
  assert.equal([...leader.waitedMs.keys()], ["leader"]);
});

test("replication: the followers' disks are slow", async () => {
  const { cluster, leader, kv, run } = await scene({ servers: 3 });
  for (const follower of cluster.followers()) follower.diskDelayMs = 600;
  for (let at = 0; at < 5; at++) await run(kv.put("key", "2"));
  assert.equal([...leader.waitedMs.keys()], ["replication"]);
});

test("log_writes: the server's own disk is slow", async () => {
  const { leader, kv, run } = await scene();
  leader.diskDelayMs = 600;
  for (let at = 0; at < 5; at++) await run(kv.put("key", "2"));
  assert.equal([...leader.waitedMs.keys()], ["log_writes"]);
});

test("disk_reads: an earlier write waits for an old value, and the timeout says so", async () => {
  const { cluster, leader, kv, run } = await scene({ coldStore: { loadMs: 2, switchChance: 0 } });
  await cluster.advance(UNTIL_CHECKPOINT_MS);
  leader.pageCache!.gate = NEVER;
  const [, error] = await run(Promise.all([failureOf(kv.add("key")), failureOf(kv.put("other", "1"))]));
  assert.match(
    String(error),
    "writes wait for old values that earlier writes read from the disk",
    String(error),
  );
  assert.not.match(String(error), "no majority");
  assert.equal([...leader.waitedMs.keys()], ["disk_reads"]);
});

test("checkpoint: the backlog is full", async () => {
  const { leader, kv, run } = await scene();
  leader.backlogLimitBytes = 100_000;
  leader.checkpointDelayMs = 2_000;
  for (let at = 0; at < 30; at++) await run(kv.put(`key/${at}`, "x".repeat(10_000)));
  assert.ok(leader.waitedMs.has("checkpoint"));
  assert.not.ok(leader.waitedMs.has("history_removal"));
});

test.run();
