/** A server that has lost the end of its log has broken its word, and is given another one before it counts again. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { segmentNumber } from "../../../../src/kv/native/log/format.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

/** Three servers with some entries, and one of them that does not lead. */
async function start(): Promise<{ cluster: SimulatedCluster; victim: SimulatedServer }> {
  const cluster = await SimulatedCluster.start();
  await cluster.converge();
  const client = cluster.client();
  for (let i = 0; i < 10; i++) await cluster.complete(client.put("k", `${i}`), "put");
  await cluster.converge();
  return { cluster, victim: cluster.followers()[0]! };
}

function cutLog({ logDisk }: SimulatedServer): void {
  const name = logDisk.names.find((one) => segmentNumber(one) !== undefined)!;
  const content = logDisk.contentOf(name);
  const end = content.findLastIndex((byte) => byte !== 0);
  logDisk.overwrite(name, content.subarray(0, end - 200));
}

function identityOf({ directory }: SimulatedServer): { incarnation: number; former?: number } {
  return JSON.parse(directory.contentOf("identity.json").toString());
}

test("the leader makes it one that is joining, and it votes again when it has caught up", async () => {
  const { cluster, victim } = await start();
  const before = identityOf(victim);
  victim.crash();
  cutLog(victim);
  await cluster.startServer(victim);
  const after = identityOf(victim);
  assert.is.not(after.incarnation, before.incarnation);
  assert.is(after.former, undefined);
  const seats = victim.membership.cluster.members;
  assert.is(seats.find(({ server }) => server === victim.id)!.incarnation, after.incarnation);
  await cluster.until(() => cluster.leader!.raft.committedConfiguration.voters.length === 3, "it votes");
  await cluster.converge();
  assert.equal(victim.refusals, []);
  const [needless] = cluster.followers().filter((server) => server !== victim) as [SimulatedServer];
  needless.crash();
  assert.is((await cluster.complete(cluster.client().put("k", "v"), "put")).kind, "ok");
});

test("without a majority of others it waits, also when it is started again and its log looks whole", async () => {
  const { cluster, victim } = await start();
  const before = identityOf(victim);
  const { leader } = cluster;
  const [rest] = cluster.followers().filter((server) => server !== victim) as [SimulatedServer];
  victim.crash();
  leader!.crash();
  cutLog(victim);
  for (let time = 0; time < 3; time++) {
    victim.start([]).catch(() => {});
    await cluster.advance(5_000);
    assert.not(victim.isUp);
    assert.not(rest.isLeader);
    assert.is(identityOf(victim).former, before.incarnation);
    victim.crash();
  }
  await cluster.startServer(leader!);
  await cluster.startServer(victim);
  await cluster.converge();
});

test("a returning server learns that it was removed", async () => {
  const { cluster, victim } = await start();
  victim.crash();
  cutLog(victim);
  await cluster.remove(victim);
  const error = await failureOfClass(KvServerError, cluster.startServer(victim));
  assert.is(error.code, "REMOVED");
});

test("a returning server finds a leader that was added while it was away", async () => {
  const { cluster, victim } = await start();
  victim.crash();
  cutLog(victim);
  const added = await cluster.add();
  await cluster.until(
    () => cluster.leader!.raft.configuration.voters.includes(added.id),
    "the new one votes",
  );
  cluster.leader!.raft.transferLeadership(added.id);
  await cluster.until(() => added.isLeader, "the new one leads");
  await cluster.startServer(victim);
  await cluster.until(() => cluster.leader!.raft.committedConfiguration.voters.length === 4, "it votes");
});

test("an older copy of a directory that was readmitted since is not: another one speaks for the server", async () => {
  const { cluster, victim } = await start();
  const copy = victim.directory.contentOf("identity.json");
  victim.crash();
  cutLog(victim);
  await cluster.startServer(victim);
  victim.crash();
  cutLog(victim);
  victim.directory.overwrite("identity.json", copy);
  const error = await failureOfClass(KvServerError, cluster.startServer(victim));
  assert.is(error.code, "DISAGREEMENT");
  assert.match(error.message, /has another data directory than before/);
});

test.run();
