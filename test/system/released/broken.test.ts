// test-limit-ms: 300000
// test-budget-s: 30
/** What release 0.2.0 has left broken is whole with today's servers, or they say that it is not. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { clientOf } from "./certified.ts";
import { Release } from "./release.ts";
import { pairsOf } from "./truth.ts";

const EXIT_DAMAGED = 6;
const release = new Release("0.2.0");
const lack = enterNamespaces();

async function requirePairs(
  cluster: RealCluster,
  servers: readonly RealServer[],
  pairs: unknown,
): Promise<void> {
  for (const server of servers)
    assert.equal(await pairsOf(clientOf(cluster, server)), pairs, `server ${server.id}`);
}

/** Whichever comparison comes first. */
async function requireExit(server: RealServer, own: number, theirs: number): Promise<void> {
  const { code, stderr } = await server.ended();
  assert.is(code, EXIT_DAMAGED, stderr);
  assert.match(stderr, /the store of this server differs from that of servers/);
  assert.match(
    stderr,
    new RegExp(`(it has ${own} keys, and they have ${theirs}|on its disk).*keep its data`),
  );
}

/** As docs/operations/cluster.md has it under "Changing the members". */
async function replace(cluster: RealCluster, server: RealServer): Promise<void> {
  await cluster.client().cluster.removeMember(server.id);
  cluster.outsiders.push(...cluster.servers.splice(cluster.servers.indexOf(server), 1));
  await cluster.add();
  await cluster.voting(...cluster.servers);
  await eventually(
    "status has nothing to say",
    async () => (await cluster.kvClient("status", "--check")).code === 0 || undefined,
  );
}

for (const name of ["lock-name", "same-checksum"])
  testThatNeeds(
    lack,
    `a cluster that an entry kept from starting starts, with all its data: ${name}`,
    async () => {
      const { seats, pairs } = await release.broken(name);
      await withCluster({ seats }, async (cluster) => {
        await requirePairs(cluster, cluster.servers, pairs);
        await cluster.client().put("after", "the upgrade");
        for (const { status } of await cluster.settled()) assert.is(status.keys, pairs.length + 1);
        for (const { stderr } of cluster.servers) assert.not.match(stderr, /internal error/);
      });
    },
  );

testThatNeeds(
  lack,
  "a server on which a deleted key has come back exits, and its successor is right",
  async () => {
    const { seats, pairs, ghost } = await release.broken("ghost-minority");
    await withServers({ seats }, async (cluster) => {
      for (const server of cluster.servers) server.start();
      const wrong = cluster.server(ghost!.servers[0]!);
      await requireExit(wrong, pairs.length + 1, pairs.length);
      await replace(cluster, wrong);
      await requirePairs(cluster, cluster.servers, pairs);
    });
  },
);

testThatNeeds(
  lack,
  "where it has come back on the majority, the manual's steps find it and make all right",
  async () => {
    const { seats, pairs, ghost } = await release.broken("ghost-majority");
    await withServers({ seats }, async (cluster) => {
      for (const server of cluster.servers) server.start();
      const right = cluster.servers.find(({ id }) => !ghost!.servers.includes(id))!;
      const others = cluster.others(right);
      await requireExit(right, pairs.length, pairs.length + 1);
      await cluster.client({ servers: others.map(({ address }) => address) }).put("written", "meanwhile");

      await Promise.all(others.map((server) => server.kill("SIGTERM")));
      right.start();
      await right.line(/back in the cluster/);
      const own = await cluster.kvClient(
        `--server=${right.address}`,
        "range",
        "--keys-only",
        "--serializable",
      );
      const { revision } = (await right.status()).header;
      await right.kill("SIGTERM");
      for (const server of others) server.start();
      await cluster.leader();
      const theirs = await cluster.kvClient("range", "--keys-only", `--revision=${revision}`);
      const extra = theirs.stdout.split("\n").filter((key) => !own.stdout.split("\n").includes(key));
      assert.equal(extra, [ghost!.key]);
      assert.is((await cluster.kvClient("del", ghost!.key)).code, 0);
      await replace(cluster, right);

      await cluster.client().delete("written");
      await requirePairs(cluster, cluster.servers, pairs);
    });
  },
);

testThatNeeds(lack, "a deleted key that only the key image hides is removed from the disk", async () => {
  const { seats, pairs, ghost } = await release.broken("ghost-behind-image");
  await withCluster({ seats }, async (cluster) => {
    const server = cluster.server(ghost!.servers[0]!);
    await server.line(/removed from the disk 1 of the records that compaction had left/);
    await server.kill("SIGTERM");
    rmSync(join(server.dataDir, "store.keys"));
    server.start();
    await cluster.settled();
    await requirePairs(cluster, cluster.servers, pairs);
  });
});

test.run();
