/** A cluster goes to a level when all its members understand it, through restarts, snapshots and new members. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

test("a cluster that is upgraded server by server can use what is new behind the last one, and remembers it", async () => {
  const cluster = await SimulatedCluster.start();
  const servers = [...cluster.servers];
  for (const server of servers) {
    await cluster.converge();
    assert.match(
      (await cluster.complete(cluster.leader!.node.levels.reach(2), "an answer"))!,
      /upgrade all servers first/,
    );
    server.crash("process");
    server.level = 2;
    await cluster.startServer(server);
  }
  await cluster.converge();
  await cluster.advance(1_000);
  assert.is(await cluster.complete(cluster.leader!.node.levels.reach(2), "an answer"), undefined);
  await cluster.converge();
  for (const server of servers) assert.is(server.machine.featureLevel, 2);
});

test("a server that was added hears what all others understand, and can take what is new", async () => {
  const cluster = await SimulatedCluster.start();
  for (const server of cluster.servers) {
    server.crash("process");
    server.level = 2;
    await cluster.startServer(server);
  }
  await cluster.converge();
  const added = await cluster.add();
  await cluster.until(() => added.node.status.voters.includes(added.id), "it votes");
  await cluster.complete(cluster.client().moveLeader(added.id), "it leads");
  await cluster.until(() => added.isLeader && !added.node.levels.isWaiting, "it knows what all understand");
  assert.is(await cluster.complete(added.node.levels.reach(2), "an answer"), undefined);
  assert.is(added.machine.featureLevel, 2);
});

test("the level rises while a member is down, even after the others have restarted", async () => {
  const cluster = await SimulatedCluster.start({ level: 2 });
  await cluster.advance(1_000);
  for (const server of cluster.servers) server.crash("process");
  for (const id of [1, 2]) await cluster.startServer(cluster.server(id));
  await cluster.advance(10_000);
  assert.is(await cluster.complete(cluster.leader!.node.levels.reach(2), "an answer"), undefined);
  assert.is(cluster.leader!.machine.featureLevel, 2);
});

test("many sessions bring the cluster to level 2, as soon as all members understand it; then there can be more", async () => {
  const archive = { pages: 100, pageBytes: 100 };
  const cluster = await SimulatedCluster.start({
    level: 2,
    sessionLimits: { sessions: 6, many: 3, active: 2, archive },
  });
  const older = cluster.server(3);
  older.crash("process");
  older.level = 1;
  await cluster.startServer(older);
  await cluster.converge();
  const write = async (name: string): Promise<string> =>
    (await cluster.complete(cluster.client().put(name, "1"), "an answer")).kind;
  for (let session = 1; session <= 6; session++) assert.is(await write(`old ${session}`), "ok");
  await cluster.advance(1_000);
  assert.is(cluster.leader!.machine.featureLevel, 1);
  assert.is(await write("too many"), "refused");

  older.crash("process");
  older.level = 2;
  await cluster.startServer(older);
  await cluster.converge();
  await cluster.advance(1_000);
  for (let session = 1; session <= 20; session++) assert.is(await write(`new ${session}`), "ok");
  await cluster.converge();
  for (const { machine } of cluster.servers) {
    assert.is(machine.featureLevel, 2);
    assert.is(machine.sessions.size, 26);
  }
});

test.run();
