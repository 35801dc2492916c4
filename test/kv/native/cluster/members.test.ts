/** Servers come and go, without the cluster losing its majority or its data (dissertation §4; checklist 21 to 25). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_CHANGE_MEMBERS_SINCE,
  KvChangeKind,
  KvConsistency,
  type KvMembersRes,
  KvStanding,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import type { SeenLog } from "../../../../src/kv/native/members/changes.ts";
import { callHandler } from "../../../../src/kv/protocol/handlers.ts";
import type { ArgsOf } from "../../../../src/kv/protocol/procedures.ts";
import { callContext } from "../../../support/call-context.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { granted } from "../../../system/behaviour/caller.ts";

const CONTEXT = callContext();

/** The ids of those who vote, by the latest configuration that `server` has heard of. */
function votersOf(server: SimulatedServer): readonly number[] {
  return server.node.status.voters;
}

async function start(options: Parameters<typeof SimulatedCluster.start>[0] = {}): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start(options);
  await cluster.converge();
  return cluster;
}

/** Waits until exactly these servers vote, as each of those that run knows. */
function untilVoting(cluster: SimulatedCluster, ...ids: readonly number[]): Promise<void> {
  const isSo = (server: SimulatedServer): boolean => votersOf(server).join() === ids.join();
  return cluster.until(() => cluster.running.every(isSo), `servers ${ids.join(", ")} vote`);
}

test("a server that is added gets the log, votes when it has caught up, and is as good as any other", async () => {
  const cluster = await start();
  const client = cluster.client();
  for (let i = 0; i < 30; i++) await cluster.complete(client.put(`k${i}`, "v"), "put");
  const added = await cluster.add();
  assert.is(added.id, 4);
  await untilVoting(cluster, 1, 2, 3, 4);
  // It is needed for a majority now.
  cluster.server(1).crash();
  await cluster.complete(client.put("k", "w"), "put");
  cluster.server(1).start([]);
  await cluster.converge();
  assert.is(added.machine.store.hash, cluster.server(1).machine.store.hash);
  cluster.witness.requireHarmony();
});

test("a cluster of one goes on while its second server has not come yet (checklist 24)", async () => {
  const cluster = await start({ servers: 1 });
  const only = cluster.server(1);
  const add = { address: "nobody:9", learner: false };
  await cluster.complete(
    cluster.client().changeMembers({ kind: KvChangeKind.KV_ADD_MEMBER, add }),
    "it is added",
  );
  const client = cluster.client();
  for (let i = 0; i < 20; i++) {
    assert.is((await cluster.complete(client.put("k", `${i}`), "put")).kind, "ok");
    await cluster.advance(200);
  }
  assert.equal(votersOf(only), [1]);
  assert.is(only.node.status.term, 1);
});

test("a learner has a copy and no vote, until it is promoted", async () => {
  const cluster = await start({ servers: 1 });
  const learner = await cluster.add(true);
  await cluster.converge();
  await cluster.advance(2_000);
  assert.equal(votersOf(learner), [1]);
  learner.crash();
  const client = cluster.client();
  assert.is((await cluster.complete(client.put("k", "v"), "put")).kind, "ok", "it is not needed");
  await cluster.startServer(learner);
  const promote = cluster
    .client()
    .changeMembers({ kind: KvChangeKind.KV_PROMOTE_MEMBER, promote: learner.id });
  await cluster.complete(promote, "it is promoted");
  await untilVoting(cluster, 1, 2);
});

test("a server that is removed is told, ends, and disturbs nobody; it does not start again", async () => {
  const cluster = await start();
  const [gone] = cluster.followers() as [SimulatedServer];
  const { leader } = cluster;
  const { term } = leader!.node.status;
  await cluster.remove(gone);
  await cluster.until(() => gone.isRemoved, "it has ended by itself");
  await cluster.advance(5_000);
  assert.is(cluster.leader, leader);
  assert.is(leader!.node.status.term, term);
  await cluster.startServer(gone).catch(() => {});
  await cluster.until(() => !gone.isUp, "it has ended again");
  assert.is(leader!.node.status.term, term);
});

test("a server that was down when it was removed is told when it comes back", async () => {
  const cluster = await start();
  const [gone] = cluster.followers() as [SimulatedServer];
  gone.crash();
  await cluster.remove(gone);
  const { term } = cluster.leader!.node.status;
  await cluster.startServer(gone);
  await cluster.until(() => gone.isRemoved, "it has ended by itself");
  await cluster.advance(3_000);
  assert.is(cluster.leader!.node.status.term, term);
  assert.is((await cluster.complete(cluster.client().put("k", "v"), "put")).kind, "ok");
});

test("the leader hands leadership over before it is removed (checklist 25)", async () => {
  const cluster = await start();
  const former = cluster.leader!;
  const eventsBefore = former.events.length;
  await cluster.remove(former);
  await cluster.until(() => former.isRemoved, "it has ended by itself");
  const kinds = former.events.slice(eventsBefore).map(({ kind }) => kind);
  assert.is(
    kinds.find((kind) => kind === "following" || kind === "membersChanged"),
    "following",
    "it followed before it went",
  );
  await cluster.elect();
  const rest = [1, 2, 3].filter((id) => id !== former.id);
  await untilVoting(cluster, ...rest);
  assert.is((await cluster.complete(cluster.client().put("k", "v"), "put")).kind, "ok");
});

test("two servers that are both to be removed do not hand leadership to and fro", async () => {
  const cluster = await start({ servers: 2 });
  const [first, second] = [cluster.leader!, cluster.followers()[0]!];
  const { term } = first.node.status;
  const remove = (server: SimulatedServer): Promise<string> =>
    cluster
      .client()
      .changeMembers({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: server.id }, server.id)
      .then(() => "removed", String);
  const removals = [remove(first)];
  await cluster.until(() => second.isLeader && second.raft.commitIndex > first.raft.commitIndex, "it leads");
  // The first one has not looked yet what came of its question.
  removals.push(remove(second));
  const ends = await cluster.complete(Promise.all(removals), "both are answered");
  assert.is(ends[0], "removed");
  assert.match(ends[1]!, /last voting member/);
  assert.is(second.node.status.term, term + 1);
});

test("a removal that would cost the majority is refused; the last voter stays", async () => {
  const cluster = await start();
  const [dead, alive] = cluster.followers() as [SimulatedServer, SimulatedServer];
  dead.crash();
  await cluster.until(() => !reachable(cluster.leader!, dead), "it is known to be down");
  await refusal(cluster.remove(alive), /no quorum.* \d cannot be reached/);
  await cluster.remove(dead);
  await cluster.remove(alive);
  await refusal(cluster.remove(cluster.leader!), /last voting member/);
  assert.is((await cluster.complete(cluster.client().put("k", "v"), "put")).kind, "ok");
});

test("every server is replaced, and one that was away all the time finds the others by their calls", async () => {
  const cluster = await start({ servers: 5, log: { segmentBytes: 1 << 12 }, logRetainBytes: 1 << 12 });
  const client = cluster.client();
  const away = cluster.followers()[0]!;
  away.crash();
  const founders = cluster.servers.filter((server) => server !== away);
  for (const founder of founders) {
    const added = await cluster.add();
    await cluster.until(() => votersOf(cluster.leader ?? added).includes(added.id), "the new one votes");
    await cluster.remove(founder);
    for (let i = 0; i < 20; i++) await cluster.complete(client.put(`k${i}`, `${founder.id}`), "put");
  }
  await cluster.until(() => founders.every((server) => server.isRemoved), "all founders have ended");
  await cluster.startServer(away);
  await cluster.converge();
  assert.is(away.machine.store.hash, cluster.leader!.machine.store.hash);
  assert.ok(away.eventsOf("receivedSnapshot").length > 0);
  assert.equal(votersOf(away), [away.id, 6, 7, 8, 9].sort());
  cluster.witness.requireHarmony();
});

test("who takes part survives the loss of power everywhere, also when the log was cut behind it", async () => {
  const cluster = await start({ log: { segmentBytes: 1 << 12 }, logRetainBytes: 1 << 12 });
  await cluster.add();
  await untilVoting(cluster, 1, 2, 3, 4);
  const client = cluster.client();
  for (let i = 0; i < 200; i++) await cluster.complete(client.put(`k${i % 7}`, "some value"), "put");
  await cluster.advance(11_000);
  await cluster.complete(client.put("k", "v"), "put");
  await cluster.advance(1_000);
  for (const server of cluster.servers) {
    assert.ok(server.log.firstIndex > server.membership.cluster.index, "the entry is cut off");
    server.crash("power");
  }
  for (const server of cluster.servers) await cluster.startServer(server);
  await cluster.converge();
  await untilVoting(cluster, 1, 2, 3, 4);
});

test("every server answers who takes part; the leader is moved to where it is wanted", async () => {
  const cluster = await start();
  const [target, other] = cluster.followers() as [SimulatedServer, SimulatedServer];
  const moving = callHandler(other.node.kv, "moveLeader", { server: target.id }, CONTEXT);
  const moved = await cluster.complete(Promise.resolve(moving), "it is moved");
  assert.equal(moved.result, { status: KvStatus.KV_OK, leader: target.id });
  assert.is(await cluster.elect(), target);
  for (const server of cluster.servers) {
    const asking = Promise.resolve(callHandler(server.node.kv, "members", { consistency: 0 }, CONTEXT));
    const { result } = await cluster.complete(asking, "it is answered");
    if (result.status !== KvStatus.KV_OK) throw new Error(result.message);
    assert.is(result.ok.leader, target.id);
    assert.equal(
      result.ok.members.map(({ server: id, standing, reachable: isUp, matchIndex }) => [
        id,
        standing,
        isUp,
        matchIndex > 0,
      ]),
      [1, 2, 3].map((id) => [id, KvStanding.KV_VOTER, true, true]),
    );
  }
});

function reachable(from: SimulatedServer, to: SimulatedServer): boolean {
  const result = from.node.kv.members({ consistency: 1 }, CONTEXT) as KvMembersRes;
  if (result instanceof Promise || result.result.status !== KvStatus.KV_OK)
    throw new Error("it is known at once");
  return result.result.ok.members.find(({ server }) => server === to.id)!.reachable;
}

async function refusal(promise: Promise<void>, message: RegExp): Promise<void> {
  let thrown: unknown;
  await promise.catch((error: unknown) => {
    thrown = error;
  });
  assert.match(String(thrown), message);
}

test("a voter whose disk hangs does not count towards the quorum that a removal leaves", async () => {
  const cluster = await start();
  const [hung, healthy] = cluster.servers.filter((server) => !server.isLeader);
  const client = cluster.client();
  const at = cluster.leader!.id;
  hung!.diskDelayMs = Number.POSITIVE_INFINITY;
  await cluster.complete(client.put("k", "v", { at }), "put");
  const remove = ({ id }: SimulatedServer) =>
    cluster.complete(client.changeMembers({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: id }, at), "remove");
  assert.is(await remove(healthy!).catch((error) => error.status), KvStatus.KV_UNSAFE);
  await remove(hung!);
  assert.is((await cluster.complete(client.put("k", "w", { at }), "put")).kind, "ok");
});

for (const role of ["follower", "leader"])
  test(`a removal does not rely on a ${role} whose disk began to hang while the cluster was idle`, async () => {
    const cluster = await start();
    const leader = cluster.leader!;
    const [follower, healthy] = cluster.servers.filter((server) => !server.isLeader);
    (role === "leader" ? leader : follower!).diskDelayMs = Number.POSITIVE_INFINITY;
    const removal = cluster
      .client()
      .changeMembers({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: healthy!.id }, leader.id);
    assert.is(await cluster.complete(removal, "remove").catch((error) => error.status), KvStatus.KV_UNSAFE);
    assert.equal(votersOf(leader), [1, 2, 3]);
  });

test("a refused removal names only the server that has failed", async () => {
  const cluster = await start();
  const [failed, healthy] = cluster.servers.filter((server) => !server.isLeader);
  failed!.crash();
  await cluster.complete(
    new Promise<void>((resolve) => {
      cluster.clock.after(3000, resolve);
    }),
    "failure detection",
  );
  const removal = cluster
    .client()
    .changeMembers({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: healthy!.id }, cluster.leader!.id);
  assert.match(
    String(await cluster.complete(removal, "remove").catch(String)),
    `because ${failed!.id} cannot`,
  );
});

test("a late copy of a change has no effect, at the leader or at a follower, also in a later term", async () => {
  const cluster = await start();
  const call = async <Name extends "members" | "changeMembersSince">(
    at: SimulatedServer,
    name: Name,
    args: ArgsOf<Name>,
  ) => cluster.complete(callHandler(at.node.kv, name, args), name);
  const read = async () => {
    const { header, result } = await call(cluster.followers()[0]!, "members", {
      consistency: KvConsistency.KV_LINEARIZABLE,
    });
    return { term: header.term, ...granted(result) };
  };
  const send = async (at: SimulatedServer, address: string, { term, lastIndex }: SeenLog) => {
    const change = { kind: KvChangeKind.KV_UPDATE_MEMBER, update: { server: 4, address } } as const;
    return (await call(at, "changeMembersSince", { change, term, lastIndex })).result.status;
  };
  const add = { address: "s4:9000", learner: true };
  await cluster.complete(cluster.client().changeMembers({ kind: KvChangeKind.KV_ADD_MEMBER, add }), "add");

  const beforeTypo = await read();
  await cluster.complete(cluster.client().put("key", "a write is no change of the members"), "put");
  for (const server of cluster.servers)
    assert.is(await send(server, "typo:9000", beforeTypo), KvStatus.KV_OK);
  assert.is(await send(cluster.leader!, "right:9000", await read()), KvStatus.KV_OK);
  for (const server of cluster.servers)
    assert.is(await send(server, "typo:9000", beforeTypo), KvStatus.KV_CONFLICT);

  const inEarlierTerm = await read();
  const successor = cluster.followers()[0]!;
  await cluster.complete(cluster.client().moveLeader(successor.id), "the leader moves");
  await cluster.until(() => successor.isLeader, "the successor leads");
  await cluster.converge();
  assert.is(await send(successor, "typo:9000", inEarlierTerm), KvStatus.KV_CONFLICT);
  assert.is((await read()).members.at(-1)!.address, "right:9000");
});

test("the client repeats a change that meets another, and a paused server does not undo a correction", async () => {
  const cluster = await start();
  const paused = cluster.followers()[0]!;
  const servers = [paused, cluster.leader!].map(({ address }) => address);
  const kv = cluster.kvClient(cluster.random, { servers, timeoutMs: 15_000, tryTimeoutMs: 500 });
  const adding = ["s4:9000", "s5:9000"].map((address) => kv.cluster.addMember(address, { learner: true }));
  const [added] = await cluster.complete(Promise.all(adding), "two servers are added at once");

  // The server is paused after it has answered the read of the members, so the change itself waits there.
  cluster.network.observer = {
    called(_from, to, { procedure }) {
      if (to === paused.address && procedure.proc === KV_CHANGE_MEMBERS_SINCE.proc) paused.pause();
    },
    answered() {},
    replayed() {},
  };
  await cluster.complete(kv.cluster.updateMember(added!.server, "typo:9000"), "the address is changed");
  assert.ok(paused.isPaused);
  cluster.network.observer = undefined;
  await cluster.complete(kv.cluster.updateMember(added!.server, "right:9000"), "the address is corrected");
  paused.resume();
  await cluster.advance(5_000);
  const now = await cluster.complete(kv.cluster.members(), "the members are read");
  assert.is(now.members.find(({ server }) => server === added!.server)!.address, "right:9000");
  kv.close();
});

test.run();
