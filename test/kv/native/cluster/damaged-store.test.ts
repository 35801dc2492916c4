// test-budget-s: 10
/** A server whose store differs from those of the others finds out, and ends; they go on. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_DIFFERS, KV_HISTORY_MS, KV_MAY_ADMINISTER } from "../../../../src/kv/gen/kv.ts";
import { type RaftSnapshotOpenRes, RaftStatus } from "../../../../src/kv/gen/raft.ts";
import { toServerError } from "../../../../src/kv/native/process/to-server-error.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import { changeCodec } from "../../../../src/kv/record-format/change-codec.ts";
import { seal, unseal } from "../../../../src/kv/record-format/record-codec.ts";
import { callContext } from "../../../support/call-context.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

/** Longer than between two looks at the others' hashes. */
const LOOKED_MS = 25_000;

/** The next value that the server stores has another first byte than it should. */
function plantDifference({ machine: { store } }: SimulatedServer): void {
  const putAt = store.putAt.bind(store);
  store.putAt = (place, value) => {
    store.putAt = putAt;
    const other = value.slice();
    other[0]! ^= 1;
    return putAt(place, other);
  };
}

async function write(cluster: SimulatedCluster, at: SimulatedServer, count = 10): Promise<void> {
  const client = cluster.client();
  for (let i = 0; i < count; i++) {
    const { kind } = await cluster.complete(client.put(`k${i}`, `value ${i}`, { at: at.id }), "put");
    assert.is(kind, "ok");
  }
}

async function alarmsOf(cluster: SimulatedCluster, { id }: SimulatedServer): Promise<number> {
  return (await cluster.complete(cluster.client().status(id), "status")).status.alarms;
}

function openSnapshot(
  cluster: SimulatedCluster,
  at: SimulatedServer,
  by: SimulatedServer,
): Promise<RaftSnapshotOpenRes> {
  const header = by.membership.headerFor(at.id);
  return cluster.complete(
    Promise.resolve(at.node.raft.snapshotOpen({ header }, callContext())),
    "it is answered",
  );
}

function requireDamaged(
  server: SimulatedServer,
  difference = "at revision \\d+ its hash is \\d+, and",
): void {
  assert.not(server.isUp);
  const { code, message } = toServerError(server.failure, "data");
  assert.is(code, "DAMAGED");
  const others = [1, 2, 3].filter((id) => id !== server.id).join(" and ");
  assert.match(message, new RegExp(`differs from that of servers ${others}: ${difference}`));
}

for (const role of ["leader", "follower"])
  test(`a ${role} with one other byte in its store ends, and the others go on`, async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.converge();
    const damaged = role === "leader" ? cluster.leader! : cluster.followers()[0]!;
    plantDifference(damaged);
    await write(cluster, damaged);
    await cluster.until(() => !damaged.isUp, "the damaged server ends", LOOKED_MS);
    requireDamaged(damaged);
    await write(cluster, await cluster.elect());
    await cluster.advance(LOOKED_MS);
    assert.is(cluster.running.length, 2);
    for (const server of cluster.running) assert.is(await alarmsOf(cluster, server), 0);
  });

test("a damaged store is found again right after a restart", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  // By now they look at each other's hashes only now and then.
  await cluster.advance(LOOKED_MS);
  const damaged = cluster.followers()[0]!;
  plantDifference(damaged);
  await write(cluster, damaged);
  await cluster.complete(damaged.stop(), "it stops with a checkpoint");
  await cluster.startServer(damaged);
  await cluster.until(() => !damaged.isUp, "the damaged server ends again", 1_000);
  requireDamaged(damaged);
});

test("where no majority agrees on another store nobody ends", async () => {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  const [damaged, away] = cluster.followers() as [SimulatedServer, SimulatedServer];
  away.crash();
  plantDifference(damaged);
  await write(cluster, damaged);
  await cluster.advance(LOOKED_MS);
  assert.is(cluster.running.length, 2);
  for (const server of cluster.running) assert.is(await alarmsOf(cluster, server), KV_ALARM_DIFFERS);
  await cluster.startServer(away);
  await cluster.until(() => !damaged.isUp, "there is a majority again", LOOKED_MS);
  requireDamaged(damaged);
});

const ADMIN = {
  who: "user:eve",
  denied: false,
  may: KV_MAY_ADMINISTER,
  start: Buffer.of(),
  end: Buffer.of(),
};
const MISTAKES: Readonly<Record<string, (machine: StateMachine) => void>> = {
  leases: ({ leases }) => leases.begin("12345678", 0, 60_000, 1e14),
  permissions: ({ access }) => access.change({ granted: [ADMIN], revoked: [] }),
  settings: ({ settings }) => settings.change([{ name: KV_HISTORY_MS, limit: 1e9 }]),
};

for (const [what, mistake] of Object.entries(MISTAKES))
  test(`a server with the same history as the others exits when it has other ${what}`, async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.converge();
    const damaged = cluster.followers()[0]!;
    await write(cluster, damaged);
    await cluster.converge();
    mistake(damaged.machine);
    await cluster.complete(cluster.client().delete("none"), "an entry that changes nothing");
    await cluster.until(() => !damaged.isUp, "the damaged server exits", LOOKED_MS);
    requireDamaged(damaged, `at entry \\d+ its .*${what}`);
    assert.is(cluster.running.length, 2);
  });

const ON_DISK: Readonly<Record<string, (item: Uint8Array) => Uint8Array | undefined>> = {
  "has another value, with a checksum to match": (item) =>
    seal(changeCodec, { ...unseal(changeCodec, item), value: Buffer.from("other") }),
  "is gone": () => undefined,
};

for (const [what, change] of Object.entries(ON_DISK))
  test(`a record of compacted history that ${what} is found on the disk, though nobody reads it`, async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.converge();
    const damaged = cluster.followers()[0]!;
    await write(cluster, damaged);
    await cluster.complete(cluster.client().compact(damaged.id, 8), "compaction");
    await cluster.advance(LOOKED_MS);
    damaged.records.overwriteRecord(3, change(damaged.records.record(3)!));
    // As it does once a day.
    damaged.node["checks"].scrubber.start();
    await cluster.until(() => !damaged.isUp, "the damaged server exits", LOOKED_MS);
    requireDamaged(damaged, "on its disk the revisions 1 to 10 have other keys or values");
    assert.is(cluster.running.length, 2);
  });

test("a store that another server contradicts is not given to a third one", async () => {
  const cluster = await SimulatedCluster.start({ servers: 2 });
  await cluster.converge();
  const leader = cluster.leader!;
  const [other] = cluster.followers() as [SimulatedServer];
  const open = (): Promise<RaftSnapshotOpenRes> => openSnapshot(cluster, leader, other);
  await write(cluster, leader);
  await cluster.advance(LOOKED_MS);
  assert.is((await open()).status, RaftStatus.RAFT_OK);
  plantDifference(leader);
  await write(cluster, leader);
  assert.is((await open()).status, RaftStatus.RAFT_NO_SNAPSHOT);
  assert.is(cluster.running.length, 2);
});

test("a doubt about records on the disk outlasts a compaction, and ends when they are right again", async () => {
  const cluster = await SimulatedCluster.start({ servers: 2 });
  await cluster.converge();
  const [leader, other] = [cluster.leader!, cluster.followers()[0]!];
  await write(cluster, leader);
  await cluster.advance(LOOKED_MS);
  const right = leader.records.record(3)!;
  leader.records.overwriteRecord(3, Object.values(ON_DISK)[0]!(right));
  leader.node["checks"].scrubber.start();
  await cluster.advance(LOOKED_MS);
  await cluster.complete(cluster.client().compact(leader.id, 8), "compaction");
  await cluster.advance(LOOKED_MS);
  assert.is((await openSnapshot(cluster, leader, other)).status, RaftStatus.RAFT_NO_SNAPSHOT);
  assert.is(await alarmsOf(cluster, leader), KV_ALARM_DIFFERS);
  leader.records.overwriteRecord(3, right);
  await cluster.advance(LOOKED_MS);
  assert.is(await alarmsOf(cluster, leader), 0);
});

test.run();
