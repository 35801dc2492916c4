// test-budget-s: 25
/** Keys and leases on one account, in a cluster. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_MEMORY_FULL, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { MEMORY_FULL_LASTS_AFTER_MS } from "../../../../src/kv/native/policy.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const MIB = 1 << 20;

async function clusterWith(memory: MemoryAccount) {
  const cluster = new SimulatedCluster({ servers: 1 });
  const server = cluster.servers[0]!;
  server.newAccount = () => memory;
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
  server.memory.check();
  const { key_memory, lease_memory } = server.node.gauges;
  assert.is(key_memory!()!.limit, 3 * MIB - lease_memory!()!.used);
  assert.is(lease_memory!()!.limit, 3 * MIB - key_memory!()!.used);

  assert.is((await put("first")).status, KvStatus.KV_OK);
  server.memory.replan({ ...plan, commonBytes: key_memory!()!.used + lease_memory!()!.used - 1 });
  const result = await put("second");
  assert.is(result.status, KvStatus.KV_NO_SPACE);
  assert.match(
    "message" in result ? result.message : "",
    /leases and sessions.*give the servers more memory$/,
  );
  await cluster.complete(kv.delete("first"), "a delete");
  assert.not.ok(await cluster.complete(kv.get("first"), "a get"));
  kv.close();
});

test("a leader that is short of memory caches no entries for a stopped server, which still catches up", async () => {
  const cluster = new SimulatedCluster({ servers: 3 });
  let measuredMib = 0;
  for (const server of cluster.servers)
    server.newAccount = () => new MemoryAccount(memoryPlan(512 * MIB, "native"), () => measuredMib * MIB);
  await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
  const leader = await cluster.elect();
  const stopped = cluster.followers()[0]!;
  stopped.crash();
  await cluster.complete(cluster.client().callPut(leader.id, "k", "v"), "put");
  await cluster.advance(100);
  const { appliedIndex, store } = leader.machine;
  const areCached = [430, 450].map((mib) => {
    measuredMib = mib;
    leader.memory.check();
    return leader.log.isCached(appliedIndex);
  });
  assert.equal(areCached, [true, false]);
  await cluster.startServer(stopped);
  await cluster.until(() => stopped.machine.store.revision === store.revision, "the server catches up");
});

for (const role of ["leader", "follower"])
  test(`the state grows no further while the measured memory of a ${role} is full`, async () => {
    const cluster = new SimulatedCluster({
      servers: 3,
      log: { segmentBytes: 1 << 22 },
    });
    let exhaustedId = 0;
    for (const server of cluster.servers) {
      const measure = () => (server.id === exhaustedId ? 444 * MIB + server.machine.store.indexBytes : 0);
      server.newAccount = () => new MemoryAccount(memoryPlan(512 * MIB, "native"), measure);
    }
    await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
    const leader = await cluster.elect();
    const kv = cluster.kvClient(cluster.random, { servers: [leader.address] });
    const exhaust = async (id: number) => {
      exhaustedId = id;
      for (const { memory } of cluster.servers) memory.check();
      await cluster.advance(1_500);
    };
    const put = async () =>
      (await cluster.complete(cluster.client().callPut(leader.id, "k", "v"), "put")).result;
    assert.is((await put()).status, KvStatus.KV_OK);

    await exhaust(role === "leader" ? leader.id : cluster.followers()[0]!.id);
    assert.is((await put()).status, KvStatus.KV_OK, "short memory alone refuses nothing");
    for (let batch = 0; cluster.server(exhaustedId).machine.store.indexBytes < 4 * MIB; batch++) {
      let txn = kv.txn();
      for (let at = 0; at < 250; at++) txn = txn.put(`${batch}/${at}/`.padEnd(4_000, "x"), "v");
      await cluster.complete(txn.commit(), "keys are put");
      await cluster.converge();
    }
    await exhaust(exhaustedId);

    assert.is((await put()).status, KvStatus.KV_BUSY);
    await cluster.advance(MEMORY_FULL_LASTS_AFTER_MS);
    const lasting = await put();
    assert.is(lasting.status, KvStatus.KV_NO_SPACE);
    assert.match("message" in lasting ? lasting.message : "", `server ${exhaustedId}'s memory is full`);
    assert.ok(cluster.server(exhaustedId).node.health.alarms & KV_ALARM_MEMORY_FULL);
    await cluster.complete(kv.delete("k"), "a delete");
    const lock = await cluster.complete(kv.lock("job"), "a lock");
    await cluster.complete(lock.release(), "its release");
    await exhaust(0);
    assert.is((await put()).status, KvStatus.KV_OK);
    kv.close();
  });

/** A queue leaves deleted keys until one server is full. */
async function filledByQueue(role: string, limit: "measured limit" | "limit on keys", historyBytes?: null) {
  const cluster = new SimulatedCluster({ servers: 3, log: { segmentBytes: 1 << 22 } });
  const pressure = { server: 0 };
  for (const server of cluster.servers) {
    server.newAccount = () =>
      new MemoryAccount(memoryPlan(512 * MIB, "native"), () => {
        if (server.id !== pressure.server) return 0;
        const { indexBytes, indexGapBytes } = server.machine.store;
        return 442 * MIB + indexBytes + indexGapBytes;
      });
  }
  await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
  const leader = await cluster.elect();
  const victim = role === "leader" ? leader : cluster.followers()[0]!;
  const kv = cluster.kvClient(cluster.random, { servers: [leader.address] });
  if (historyBytes === null) await cluster.complete(kv.changeSettings({ historyBytes }), "the setting");
  if (limit === "measured limit") pressure.server = victim.id;
  else victim.keyMemoryBytes = 5 * MIB;
  const isFull = () => (victim.node.health.alarms & KV_ALARM_MEMORY_FULL) !== 0;
  for (let batch = 0; !isFull(); batch++) {
    let txn = kv.txn();
    for (let at = 0; at < 500; at++) txn = txn.put(`${batch}/${at}/`.padEnd(1_500, "x"), "v");
    await cluster.complete(txn.commit(), "keys are put");
    await cluster.complete(kv.deleteRange({ prefix: `${batch}/` }), "they are deleted");
    await cluster.advance(200);
    assert.is(leader.machine.store.oldestRevision > 0 && !isFull(), false, "history was discarded too early");
  }
  const put = async () =>
    (await cluster.complete(cluster.client().callPut(leader.id, "k", "v"), "put")).result;
  const recover = async () => {
    await cluster.until(() => !isFull(), "the memory is no longer full", 85_000);
    await cluster.advance(1_500);
    assert.is((await put()).status, KvStatus.KV_OK);
  };
  return { cluster, store: leader.machine.store, kv, pressure, put, recover };
}

for (const role of ["leader", "follower"])
  for (const limit of ["measured limit", "limit on keys"] as const)
    test(`a cluster frees deleted keys by itself when they take a ${role} to its ${limit}`, async () => {
      await (await filledByQueue(role, limit)).recover();
    });

test("a shortage that passes within seconds costs no history", async () => {
  const { cluster, store, pressure, recover } = await filledByQueue("follower", "measured limit");
  await cluster.advance(20_000);
  pressure.server = 0;
  await recover();
  await cluster.advance(30_000);
  assert.is(store.oldestRevision, 0);
});

test("with history-size=none, full memory costs no history, and the refusal names the way out", async () => {
  const { cluster, store, kv, put, recover } = await filledByQueue("leader", "measured limit", null);
  await cluster.advance(60_000);
  assert.is(store.oldestRevision, 0);
  assert.match(JSON.stringify(await put()), "kv_client compact");
  await cluster.complete(kv.compact(store.revision), "a compaction");
  await recover();
});

test.run();
