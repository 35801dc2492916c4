/** A cluster at its limits on leases. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvLockRes, KvStatus, KvV1Client } from "../../../../src/kv/gen/kv.ts";
import { LEASES_LIMIT, LOCK_ENTRIES_RESERVE } from "../../../../src/kv/native/state/limits.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const { KV_OK, KV_BUSY, KV_NO_SPACE } = KvStatus;

const idOf = (name: string): Buffer => Buffer.from(name.padEnd(8, "."));

/** A cluster, and single requests to one of its followers. */
class Bench {
  readonly cluster: SimulatedCluster;
  readonly stub: KvV1Client;

  static async start(): Promise<Bench> {
    const cluster = await SimulatedCluster.start();
    await cluster.converge();
    return new Bench(cluster);
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.stub = new KvV1Client(cluster.network.host("stub").link(cluster.followers()[0]!.address));
  }

  async statusOf(call: Promise<{ result: { status: KvStatus } }>): Promise<KvStatus> {
    return (await this.cluster.complete(call, "the call ends")).result.status;
  }

  grant(name: string, ttlMs: number = 60_000): Promise<KvStatus> {
    return this.statusOf(this.stub.leaseGrant({ lease: idOf(name), ttlMs, endsWithKeys: false }));
  }

  /** Requests a lock. A second call with the same name is a retry. */
  requestLock(name: string): Promise<KvLockRes> {
    const entry = { name: Buffer.from(name), value: Buffer.of(), ttlMs: 60_000, onlyIfFree: false };
    return this.stub.lock({ ...entry, session: idOf(name), sequence: 1 });
  }

  lock(name: string): Promise<KvStatus> {
    return this.statusOf(this.requestLock(name));
  }

  limitMemoryToUse(): void {
    const { used } = this.cluster.leader!.node.leaseCapacity.memory;
    for (const server of this.cluster.servers) server.leaseMemoryBytes = used;
  }

  /** Raises every server's count of leases or lock entries, because creating a million would take too long. */
  async pretend(kind: "leases" | "places", more: number): Promise<void> {
    await this.cluster.advance(200);
    for (const { machine } of this.cluster.servers) machine.leases[kind]["byId"]["count"] += more;
    await this.cluster.advance(500);
  }
}

test("without memory only new leases are refused, until a lease is revoked or expires", async () => {
  const bench = await Bench.start();
  const { cluster, stub } = bench;
  await bench.grant("first");
  await bench.grant("brief", 3_000);
  bench.limitMemoryToUse();
  assert.is(await bench.grant("second"), KV_NO_SPACE);
  assert.is(await bench.grant("first"), KV_OK, "a retry");
  assert.is(await bench.statusOf(stub.leaseRenew({ leases: [idOf("first")] })), KV_OK);
  assert.is((await cluster.complete(cluster.client().put("key", "value"), "a put")).kind, "ok");
  assert.is(await bench.statusOf(stub.leaseRevoke({ leases: [idOf("first")], onlyLate: false })), KV_OK);
  assert.equal([await bench.grant("second"), await bench.grant("third")], [KV_OK, KV_NO_SPACE]);
  await cluster.until(() => cluster.leader!.machine.leases.size === 1, "a lease expires");
  assert.is(await bench.grant("third"), KV_OK);
  assert.equal(cluster.leader!.node.leaseCapacity.memory, { used: 252, limit: 252, refusals: 2 });
});

test("without memory locks are accepted until their reserve is used", async () => {
  const bench = await Bench.start();
  bench.limitMemoryToUse();
  await bench.pretend("places", LOCK_ENTRIES_RESERVE - 1);
  assert.equal([await bench.lock("last"), await bench.lock("more")], [KV_OK, KV_NO_SPACE]);
  assert.is(await bench.lock("last"), KV_OK, "a retry");
  assert.is(bench.cluster.leader!.node.leaseCapacity.lockEntries.refusals, 1);
  bench.cluster.leader!.leaseMemoryBytes = Number.POSITIVE_INFINITY;
  assert.is(await bench.lock("more"), KV_OK);
});

test("a million leases leave a reserve for locks", async () => {
  const bench = await Bench.start();
  await bench.pretend("leases", LEASES_LIMIT - 1);
  assert.equal([await bench.grant("last"), await bench.grant("more")], [KV_OK, KV_BUSY]);
  await bench.pretend("places", LOCK_ENTRIES_RESERVE - 1);
  const racing = await bench.cluster.complete(
    Promise.all(["one", "two"].map((name) => bench.requestLock(name))),
    "both end",
  );
  assert.equal(racing.map(({ result }) => result.status).sort(), [KV_OK, KV_BUSY]);
});

test.run();
