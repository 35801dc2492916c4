// test-computes
/** The refusal of a put when deleted keys fill the memory because a member is absent. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvChangeKind, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const RECOVERY_MS = 120_000;

async function startCluster(servers: number = 3): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({
    servers,
    log: { segmentBytes: 1 << 22 },
  });
  await cluster.elect();
  return cluster;
}

/** Puts 1,500 keys, and deletes the first `deleted` of them, which have `deletedBytes` each. */
async function churn(cluster: SimulatedCluster, deleted = 1_500, deletedBytes = 2_000): Promise<void> {
  const kv = cluster.kvClient(cluster.random, { servers: [cluster.leader!.address] });
  const keyOf = (at: number): string =>
    at < deleted ? `jobs/${at}/`.padEnd(deletedBytes, "x") : `kept/${at}/`.padEnd(2_000, "x");
  for (let first = 0; first < 1_500; first += 500) {
    let txn = kv.txn();
    for (let at = first; at < first + 500; at++) txn = txn.put(keyOf(at), "v");
    await cluster.complete(txn.commit(), "keys are put");
  }
  await cluster.complete(kv.deleteRange({ prefix: "jobs/" }), "keys are deleted");
  kv.close();
}

/** Sets the limit, so that the leader uses this multiple of it. */
function fillTo(cluster: SimulatedCluster, share: number): void {
  const limitBytes = cluster.leader!.machine.store.indexBytes / share;
  for (const server of cluster.servers) server.keyMemoryBytes = limitBytes;
}

function heldBytes(cluster: SimulatedCluster): number {
  return cluster.leader!.node.gauges.held_key_memory!()!.used;
}

function untilHeld(cluster: SimulatedCluster): Promise<void> {
  return cluster.until(() => heldBytes(cluster) > 0, "deleted keys are held", RECOVERY_MS);
}

/** Returns the message that refuses a put, or "" if the put succeeds. */
async function refusalOfPut(cluster: SimulatedCluster): Promise<string> {
  const { result } = await cluster.complete(cluster.client().callPut(cluster.leader!.id, "k", "v"), "put");
  if (result.status === KvStatus.KV_OK) return "";
  assert.is(result.status, KvStatus.KV_NO_SPACE);
  return "message" in result ? result.message : "";
}

async function putsResume(cluster: SimulatedCluster): Promise<void> {
  const hasRoom = ({ machine, keyMemoryBytes }: SimulatedServer) => machine.store.indexBytes < keyMemoryBytes;
  await cluster.until(() => hasRoom(cluster.leader!), "memory is freed", RECOVERY_MS);
  assert.is(await refusalOfPut(cluster), "");
  assert.is(heldBytes(cluster), 0);
}

async function filledWithout(
  cluster: SimulatedCluster,
  deleted?: number,
  deletedBytes?: number,
): Promise<SimulatedServer> {
  const absent = cluster.followers()[0]!;
  absent.crash();
  await churn(cluster, deleted, deletedBytes);
  fillTo(cluster, 1.01);
  await untilHeld(cluster);
  return absent;
}

for (const remedy of ["startServer", "remove"] as const)
  test(`the refusal names the stopped member that holds deleted keys, and ${remedy} helps`, async () => {
    const cluster = await startCluster();
    const absent = await filledWithout(cluster);
    const message = await refusalOfPut(cluster);
    assert.match(message, `no connection to server ${absent.id} (${absent.address}); start that server`);
    assert.match(message, `kv_client member remove ${absent.id}`);
    assert.not.match(message, "delete keys");
    await cluster[remedy](absent);
    await putsResume(cluster);
  });

test("the refusal names a learner that never started", async () => {
  const cluster = await startCluster();
  const add = { address: cluster.nextAddress, learner: true };
  await cluster.complete(cluster.client().changeMembers({ kind: KvChangeKind.KV_ADD_MEMBER, add }), "add");
  await churn(cluster);
  fillTo(cluster, 1.01);
  await untilHeld(cluster);
  assert.match(await refusalOfPut(cluster), `no connection to server 4 (${add.address});`);
});

test("a stopped member is not named if the other keys would still fill the memory", async () => {
  const cluster = await startCluster();
  await filledWithout(cluster, 1_000, 200);
  const { indexBytes } = cluster.leader!.machine.store;
  fillTo(cluster, indexBytes / (indexBytes - heldBytes(cluster)));
  assert.match(await refusalOfPut(cluster), "deletes still work; delete keys");
});

test("a running member is never named, although its checkpoint is behind", async () => {
  const cluster = await startCluster();
  await churn(cluster);
  fillTo(cluster, 1.01);
  const isPurged = (): boolean => {
    assert.is(heldBytes(cluster), 0);
    return cluster.leader!.machine.store.keysEver < 1_000;
  };
  await cluster.until(isPurged, "deleted keys are purged", RECOVERY_MS);
});

test("a member that stopped with all deletions in its checkpoint is not named", async () => {
  const cluster = await startCluster(5);
  const absent = await filledWithout(cluster);
  const leader = cluster.leader!;
  const later = cluster.followers().find((server) => server !== absent)!;
  const { saved } = leader.node["checks"].hashCheck as unknown as { saved: Map<number, number> };
  await cluster.until(() => saved.get(later.id) === leader.machine.revision, "it is known", RECOVERY_MS);
  later.crash();
  await cluster.until(() => !leader.node["peers"].isReachable(later.id), "it is unreachable");
  assert.match(await refusalOfPut(cluster), `no connection to server ${absent.id} (${absent.address});`);
});

test("removal is not advised when the memory is too full to store a membership change", async () => {
  const cluster = await startCluster();
  const absent = await filledWithout(cluster);
  fillTo(cluster, 1.46);
  assert.match(await refusalOfPut(cluster), `(${absent.address}); start the servers with a larger`);
});

test.run();
