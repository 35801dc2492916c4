/** Keys and leases on one account, in a cluster. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import { FEATURE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const MIB = 1 << 20;

async function clusterWith(memory: MemoryAccount) {
  const cluster = new SimulatedCluster({ servers: 1, level: FEATURE_LEVEL });
  const server = cluster.servers[0]!;
  server.memory = memory;
  await cluster.startServer(server);
  await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: [server.address] });
  const put = async (key: string) =>
    (await cluster.complete(cluster.client().callPut(1, key, "v"), "put")).result;
  return { cluster, server, kv, put };
}

test("leases leave less room for plain keys, and deletes go on", async () => {
  const plan = { ...memoryPlan(512 * MIB, "native"), commonBytes: 3 * MIB };
  const { cluster, server, kv, put } = await clusterWith(new MemoryAccount(plan, () => 0));
  await cluster.complete(kv.put("expiring", "v", { ttlMs: 3_600_000 }), "a key with a lease");
  const { key_memory, lease_memory } = server.node.gauges;
  assert.is(key_memory!()!.limit, 3 * MIB - lease_memory!()!.used);
  assert.is(lease_memory!()!.limit, 3 * MIB - key_memory!()!.used);

  let result = await put("first");
  for (let at = 0; at < 2_000 && result.status === KvStatus.KV_OK; at++)
    result = await put(String(at).padEnd(4_000, "x"));

  assert.is(result.status, KvStatus.KV_NO_SPACE);
  assert.match(
    "message" in result ? result.message : "",
    /leases and sessions.*give the servers more memory$/,
  );
  await cluster.complete(kv.delete("first"), "a delete");
  assert.not.ok(await cluster.complete(kv.get("first"), "a get"));
  kv.close();
});

test("a leader whose measured memory is exhausted lets the state grow no further, until that has passed", async () => {
  let measuredBytes = 500 * MIB;
  const memory = new MemoryAccount(memoryPlan(512 * MIB, "native"), () => measuredBytes);
  const { cluster, kv, put } = await clusterWith(memory);
  await put("first");
  memory.check();

  let result = await put("second");
  for (let at = 0; at < 2_000 && result.status === KvStatus.KV_OK; at++)
    result = await put(String(at).padEnd(4_000, "x"));

  assert.equal([result.status, memory.refusals], [KvStatus.KV_BUSY, 1]);
  await cluster.complete(kv.delete("first"), "a delete");
  const lock = await cluster.complete(kv.lock("job"), "a lock");
  await cluster.complete(lock.release(), "its release");
  measuredBytes = 400 * MIB;
  memory.check();
  assert.is((await put("third")).status, KvStatus.KV_OK);
  kv.close();
});

test.run();
