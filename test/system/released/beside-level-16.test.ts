// test-limit-ms: 300000
// test-budget-s: 60
/**
 * What feature level 17 and the gateway's index do beside the servers, gateways and clients of release 2.0. It needs that
 * release's package, so delete it when the baseline moves.
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER } from "../../../src/kv/gen/kv.ts";
import type * as Sundial from "../../../src/kv/index.ts";
import { KV_SERVER, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failure.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster, withServers } from "../../support/real-cluster.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Caller, granted, T } from "../behaviour/caller.ts";
import { whoHolds } from "../behaviour/limited-locks.ts";
import { certify, clientOf } from "./certified.ts";
import { indexedEntries } from "./gateway-data.ts";
import { requireGrantors } from "./grantors.ts";
import { Release } from "./release.ts";
import { toBytes } from "./truth.ts";

const EXIT_DISAGREEMENT = 4;
const TOO_OLD =
  /the cluster is at feature level 17, but sundial 2\.0\.0 supports only level 16: start a newer version/;
const PATIENT = "--request-timeout-ms=60000";
const TTL_MS = 600_000;

const release = new Release("2.0.0");
const lack = release.enterNamespaces();

async function restartAs(server: RealServer, executable: string, signal: NodeJS.Signals): Promise<void> {
  await server.kill(signal);
  server.executable = executable;
  server.start();
}

async function leaseWithKey(kv: Sundial.KvClient, key: string): Promise<string> {
  const { id } = await kv.leases.grant(TTL_MS, { keepAlive: false });
  await kv.put(key, "", { lease: id });
  return id;
}

async function requireTooOld(server: RealServer): Promise<void> {
  const { code, stderr } = await server.ended();
  assert.is(code, EXIT_DISAGREEMENT, stderr);
  assert.match(stderr, TOO_OLD);
}

testThatNeeds(lack, "only new leases get a grantor, and 2.0 then names the level of the data", async () => {
  const released = await release.program("kv_server");
  await withServers({ size: 1, executable: released }, async (cluster) => {
    const server = cluster.server(1);
    await certify(server);
    server.start();
    const kv = clientOf(cluster);
    const everything = { denied: false, start: toBytes(""), end: toBytes("") };
    await kv.access.change({ granted: [{ who: "user:admin", may: KV_MAY_ADMINISTER, ...everything }] });
    const oldLease = await leaseWithKey(kv, "old");
    await restartAs(server, KV_SERVER, "SIGTERM");
    const newLease = await leaseWithKey(kv, "new");
    const backup = join(scratchDirectory(), "backup");
    await cluster.kvClient(
      `--server=${server.address}`,
      `--certs=${server.certs}`,
      "snapshot",
      "save",
      backup,
    );

    // The level and the grantor are first only in the log, and then in a checkpoint.
    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      await restartAs(server, released, signal);
      await requireTooOld(server);
      server.executable = KV_SERVER;
      server.start();
      await requireGrantors(kv, server.address, [oldLease], false);
      await requireGrantors(kv, server.address, [newLease], true);
    }

    const flags = ["--id=1", "--port=9001", `--data-dir=${scratchDirectory()}`, `--restore=${backup}`];
    const restoring = await run([process.execPath, released, ...flags]);
    assert.is.not(restoring.code, 0);
    assert.match(restoring.stderr, /level 17/);
  });
});

/** Adds a learner that never starts, changes its address, and removes it. */
async function changeMembers({ cluster }: Sundial.KvClient): Promise<void> {
  const { server } = await cluster.addMember("localhost:1", { learner: true });
  await cluster.updateMember(server, "localhost:2");
  assert.is((await cluster.members()).members.at(-1)!.address, "localhost:2");
  await cluster.removeMember(server);
  assert.not.ok((await cluster.members()).members.some((member) => member.server === server));
}

/** Runs a test with one server of today, which is server 1, and two of the release. */
async function withMixedCluster(body: (cluster: RealCluster) => Promise<void>): Promise<void> {
  await withCluster({ executable: await release.program("kv_server") }, async (cluster) => {
    await restartAs(cluster.server(1), KV_SERVER, "SIGTERM");
    await cluster.voting(...cluster.servers);
    await body(cluster);
  });
}

testThatNeeds(
  lack,
  "clients of both releases change the members through either server, whichever leads",
  () =>
    withMixedCluster(async (cluster) => {
      const { KvClient } = await release.import<typeof Sundial>("sundial-kv");
      const kv = cluster.client();
      for (const leader of [2, 1]) {
        assert.is(await moveLeader(kv.cluster, leader), leader);
        for (const called of [1, 2]) {
          const servers = [cluster.server(called).address];
          await using released = new KvClient({ servers, timeoutMs: 60_000 });
          await changeMembers(released);
          await changeMembers(cluster.client({ servers }));
        }
      }

      // The leader hands over to a server that lacks KV_CHANGE_MEMBERS_SINCE, and forwards its own removal.
      await cluster.client().cluster.removeMember(1);
      await cluster.voting(cluster.server(2), cluster.server(3));
    }),
);

testThatNeeds(lack, "at level 16, today's server refuses a lock behind a data key, as its peers do", () =>
  withMixedCluster(async (cluster) => {
    const kv = cluster.client({ servers: [cluster.server(1).address] });
    await moveLeader(kv.cluster, 1);
    await kv.put("jobs/0001", "data");
    assert.match(String(await failureOf(kv.lock("jobs"))), "is not a place in a queue");
    const lock = await kv.lock("other");
    const released = cluster.client({ servers: [cluster.server(2).address] });
    assert.is((await released.holders("other").next()).value?.ticket, lock.ticket);
    assert.is(new Set((await cluster.settled()).map(({ status }) => status.storeHash)).size, 1);
  }),
);

testThatNeeds(
  lack ?? ETCD_LACK,
  "gateways of both releases share their locks, and the index catches up",
  async () => {
    const etcd = await RealEtcd.start();
    try {
      const today = await etcd.gateway([PATIENT]);
      const old = await etcd.gateway([PATIENT], {}, await release.program("kv_server"));
      const callers = [new Caller(today.stub), new Caller(old.stub)] as const;
      await today.kv.put("data", "");
      const queue = [];
      for (const caller of [...callers, ...callers, callers[0]]) {
        queue.push(granted(await caller.lock("job")));
        for (const { kv } of [today, old]) assert.is(await kv.count(), 1);
      }
      for (const caller of callers)
        assert.equal(await whoHolds(caller, queue), [true, false, false, false, false]);

      // Behind this key, only a search finds the entry that the old gateway has left out of the index.
      const holder = granted(await callers[1].lock("other"));
      await today.kv.put(`${T(holder.place)}-data`, "");
      const waiter = granted(await callers[0].lock("other"));
      assert.equal([waiter.held, T(waiter.behind)], [false, T(holder.place)]);

      const places = [...queue, holder, waiter].map(({ place }) => T(place));
      assert.equal(await eventually("the index is complete", () => indexedEntries(etcd)), places);
      // The old gateway leaves the record of an entry that it deletes, and still understands the counters.
      await callers[1].delete(places[0]!);
      const last = granted(await callers[1].lock("job"));
      assert.is(T(last.behind), places[4]);
      for (const { kv } of [today, old]) assert.is(await kv.count(), 2);
    } finally {
      await etcd.stop();
    }
  },
);

test.run();
