// test-computes
/** What a server does when its own code is wrong, or its work in the background stands still. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/client/kv-client.ts";
import {
  KV_ALARM_FAULT,
  KV_ALARM_STALLED,
  KV_COMPACT,
  KV_HISTORY_BYTES,
  KV_TXN,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import { toServerError } from "../../../../src/kv/native/process/to-server-error.ts";
import { StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { txnArgs } from "../../../support/transactions.ts";

const MINUTE_MS = 60_000;

class Bench {
  readonly cluster: SimulatedCluster;
  readonly findings: string[] = [];

  static async start(servers: number): Promise<Bench> {
    const bench = new Bench(await SimulatedCluster.start({ servers }));
    await bench.cluster.converge();
    return bench;
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    for (const server of cluster.servers) server.onFinding = (message) => this.findings.push(message);
  }

  async put(key: string, value: string = "v"): Promise<KvStatus> {
    const { cluster } = this;
    return (await cluster.complete(cluster.client().callPut(cluster.leader!.id, key, value, 1), "put")).result
      .status;
  }

  async alarms({ id }: SimulatedServer = this.cluster.leader!): Promise<number> {
    return (await this.cluster.complete(this.cluster.client().status(id), "status")).status.alarms;
  }
}

/** Deciding any write of the key "poison" throws. */
function plantError({ machine: { store } }: SimulatedServer, error: Error = new TypeError("planted")): void {
  const locate = store.locate.bind(store);
  store.locate = (key) => {
    if (Buffer.from(key).toString() === "poison") throw error;
    return locate(key);
  };
}

test("a fault in deciding a write costs that write alone: all servers stay equal, say so, and never apply it", async () => {
  const bench = await Bench.start(3);
  const { cluster } = bench;
  for (const server of cluster.servers) plantError(server);
  assert.equal([await bench.put("poison"), await bench.put("next")], [KvStatus.KV_UNCERTAIN, KvStatus.KV_OK]);
  await cluster.advance(500);
  for (const server of cluster.servers) assert.is(await bench.alarms(server), KV_ALARM_FAULT);
  assert.equal(bench.findings, Array(3).fill("a fault in deciding a write: TypeError: planted"));
  // Without the fault, as after an upgrade.
  const upgraded = cluster.followers()[0]!;
  upgraded.crash();
  await cluster.startServer(upgraded);
  await cluster.advance(MINUTE_MS);
  assert.equal(
    cluster.running.map(({ machine }) => machine.store.keyCount),
    [1, 1, 1],
  );
});

test("a server that has such a fault alone exits within a second", async () => {
  const bench = await Bench.start(3);
  const { cluster } = bench;
  await cluster.advance(MINUTE_MS);
  const odd = cluster.followers()[0]!;
  plantError(odd);
  assert.is(await bench.put("poison"), KvStatus.KV_OK);
  await cluster.until(() => !odd.isUp, "it exits", 1_000);
  assert.match(toServerError(odd.failure, "data").message, /it has 0 keys, and they have 1/);
  assert.is(await bench.put("next"), KvStatus.KV_OK);
});

for (const error of [
  new StoreDamagedError("store.mdb", 1, "planted"),
  new RangeError("Array buffer allocation failed"),
])
  test(`a failing disk or memory is no refusal, and ends the server: ${error.name}`, async () => {
    const bench = await Bench.start(3);
    const failing = bench.cluster.followers()[0]!;
    plantError(failing, error);
    assert.is(await bench.put("poison"), KvStatus.KV_OK);
    await bench.cluster.until(() => !failing.isUp, "it exits");
    assert.is(failing.failure, error);
  });

/** Makes the work stand still, and gives it something to do. Returns what puts it right. */
type Stall = (bench: Bench, server: SimulatedServer) => Promise<() => void>;

function disable<T extends object>(part: T, method: string, result?: unknown): () => void {
  Object.defineProperty(part, method, { value: () => result, configurable: true });
  return () => Reflect.deleteProperty(part, method);
}

async function exceedBudget(bench: Bench, { id }: SimulatedServer): Promise<void> {
  const { cluster } = bench;
  await cluster.complete(
    cluster.client().changeSettings(id, { name: KV_HISTORY_BYTES, limit: 100 }),
    "a budget",
  );
  for (let round = 0; round < 5; round++) await bench.put("key", "x".repeat(100));
}

const STALLS: Readonly<Record<string, Stall>> = {
  async "compacting history"(bench, server) {
    const enable = disable(server.node["housekeeper"]["budget"], "goal", 0);
    await exceedBudget(bench, server);
    return enable;
  },
  async "removing compacted history"(bench, server) {
    const enable = disable(server.node["checkpointer"].reclaiming, "poll");
    await exceedBudget(bench, server);
    return enable;
  },
  async "writing checkpoints"(bench, { node }) {
    const enable = disable(node["checkpointer"], "isDue", false);
    await bench.put("key");
    return enable;
  },
  async "ending leases"({ cluster }, { node, address }) {
    const enable = disable(node["housekeeper"]["leases"], "poll");
    const kv = cluster.kvClient(cluster.random, { servers: [address] });
    await cluster.complete(kv.leases.grant(2_000, { keepAlive: false }), "a lease");
    return enable;
  },
};

for (const [name, stall] of Object.entries(STALLS))
  test(`when ${name} makes no progress, status and the log say so until it continues`, async () => {
    const bench = await Bench.start(1);
    const { cluster, findings } = bench;
    const enable = await stall(bench, cluster.leader!);
    await cluster.advance(MINUTE_MS / 2);
    assert.is(await bench.alarms(), 0);
    await cluster.until(() => findings.length > 0, "it is noticed", 31 * MINUTE_MS);
    assert.match(findings[0]!, new RegExp(`^${name} has made no progress`));
    assert.is(await bench.alarms(), KV_ALARM_STALLED);
    enable();
    await cluster.advance(MINUTE_MS);
    assert.equal([findings.slice(1), await bench.alarms()], [[`${name} continues`], 0]);
  });

async function putAll(cluster: SimulatedCluster, kv: KvClient, prefix: string): Promise<number> {
  let txn = kv.txn();
  for (let at = 0; at < 1000; at++) txn = txn.put(prefix + at, "");
  return (await cluster.complete(txn.commit(), "many puts")).revision;
}

test("a compaction that follows a transaction at once does not take away the results of its ranges", async () => {
  const { cluster } = await Bench.start(1);
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.leader!.address] });
  const revision = await putAll(cluster, kv, "k");
  const ranges = Array.from({ length: 10 }, () => ({ kind: "KV_OP_RANGE", key: "k", end: "l" }) as const);
  const link = cluster.network.host("reader").link(cluster.leader!.address);
  const args = txnArgs([{ ops: [...ranges, { kind: "KV_OP_PUT", key: "other" }] }]);
  const calls = Promise.all([link.call(KV_TXN, args), link.call(KV_COMPACT, { revision: revision + 1 })]);
  const [{ result }] = await cluster.complete(calls, "both calls");
  assert.is(cluster.leader!.machine.store.oldestRevision, revision + 1);
  assert.equal("ok" in result && result.ok.results.map(({ pairs }) => pairs.length), [
    ...Array(10).fill(1000),
    0,
  ]);
});

test("a server that has purged thousands of deleted keys gets through its disk, though the others have not", async () => {
  const { cluster, findings } = await Bench.start(3);
  const [tidy, ...others] = cluster.servers;
  for (const { machine } of others) disable(machine.store.reclaimer, "isToBePurged", false);
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.leader!.address] });
  for (const prefix of "abc") await putAll(cluster, kv, prefix);
  await cluster.complete(kv.deleteRange({ start: "a" }), "they are deleted");
  await cluster.complete(kv.compact(await putAll(cluster, kv, "z")), "compaction");
  await cluster.until(() => tidy!.machine.store.keysEver === 1000, "they are purged", MINUTE_MS);
  const { scrubber } = tidy!.node["checks"];
  scrubber.start();
  await cluster.until(() => scrubber.position === undefined, "the pass has ended", MINUTE_MS);
  assert.equal(findings, []);
});

test.run();
