// test-limit-ms: 300000
// test-budget-s: 80
/** Follows docs/operations/upgrading.md: servers of a release and of today are one cluster, whichever of them leads. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type * as Sundial from "../../../src/kv/index.ts";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { CountingWriters } from "./counting-writers.ts";
import { installDependencies } from "./dependencies.ts";
import { leaveBehind } from "./fill-log.ts";
import { BASELINE, OLDEST_PEER, Release } from "./release.ts";

const EXIT_DISAGREEMENT = 4;
const SHORT_LOG = "--log-retain-mib=1";

installDependencies(OLDEST_PEER.dependencies);
const lack = BASELINE.enterNamespaces();

async function restart(server: RealServer, executable: string, flags: string[]): Promise<void> {
  await server.kill("SIGTERM");
  server.executable = executable;
  server.flags = flags;
  server.start();
}

async function levelsOf(cluster: RealCluster): Promise<number[]> {
  await cluster.settled();
  const { stdout } = await cluster.kvClient("status", "-o", "json");
  return JSON.parse(stdout).map(({ featureLevel }: { featureLevel: number }) => featureLevel);
}

/** One server after the other goes on as another version, and leads for a while. The first one gets a snapshot from the others. */
async function replaceAll(
  cluster: RealCluster,
  executable: string,
  flags: string[],
  writers: CountingWriters,
): Promise<void> {
  const { cluster: members } = cluster.client();
  for (const server of cluster.servers) {
    if (server === cluster.servers[0]) {
      server.flags = flags;
      await leaveBehind(cluster, server, executable);
    } else {
      await restart(server, executable, flags);
    }
    await cluster.voting(...cluster.servers);
    assert.is(await moveLeader(members, server.id), server.id);
    await writers.goOn();
  }
}

/** Upgrades a cluster of a release that is at `level`, and goes back, while clients of both releases write. */
async function upgradeAndGoBack(release: Release, cluster: RealCluster, level: number): Promise<void> {
  const { KvClient } = await release.import<typeof Sundial>("sundial-kv");
  const { revision: first } = await cluster.client().put("before", "the upgrade");
  await using released = new KvClient({ servers: cluster.addresses, timeoutMs: 60_000 });
  const writers = new CountingWriters([cluster.client(), released]);
  await writers.goOn();
  assert.equal(await levelsOf(cluster), [level, level, level]);
  await replaceAll(cluster, KV_SERVER, [SHORT_LOG, `--compatible-with=${release.version}`], writers);
  await replaceAll(cluster, await release.program("kv_server"), [SHORT_LOG], writers);
  const writes = await writers.stop();
  const all = await cluster.settled();
  assert.equal(new Set(all.map(({ header }) => header.revision)), new Set([first + writes]));
  assert.is(new Set(all.map(({ status }) => status.storeHash)).size, 1);
  assert.equal(await levelsOf(cluster), [FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL]);
  await writers.requireAll(cluster.client());
}

for (const [release, level] of [
  [OLDEST_PEER, 12],
  [BASELINE, FEATURE_LEVEL],
] as const)
  testThatNeeds(
    lack,
    `a new cluster of ${release.version} is upgraded and goes back: no call fails, nothing is lost`,
    async () => {
      const executable = await release.program("kv_server");
      await withCluster({ executable, flags: [SHORT_LOG] }, (cluster) =>
        upgradeAndGoBack(release, cluster, level),
      );
    },
  );

testThatNeeds(
  lack,
  "so is a cluster that is still at level 1, which records times from then on",
  async () => {
    const executable = await OLDEST_PEER.program("kv_server");
    const seats = (await new Release("0.1.0").data("killed")).map((seat) => ({
      ...seat,
      flags: [SHORT_LOG],
    }));
    await withCluster({ executable, seats }, async (cluster) => {
      await upgradeAndGoBack(OLDEST_PEER, cluster, 1);
      assert.is(await cluster.client().cluster.recordsStamps(), true);
    });
  },
);

testThatNeeds(
  lack,
  "beside peers that cannot run its level, a server exits, and changes nothing",
  async () => {
    const released = await OLDEST_PEER.program("kv_server");
    const hold = ["--compatible-with=1.1.0"];
    await withCluster({ executable: released, flags: hold }, async (cluster) => {
      const kv = cluster.client();
      await kv.put("key", "before");
      const server = cluster.servers[0]!;
      await restart(server, KV_SERVER, []);
      const { code, stderr } = await server.ended();
      assert.is(code, EXIT_DISAGREEMENT, stderr);
      assert.match(stderr, /server [23] \(\S+\) runs sundial \S+ with --compatible-with=1\.1\.0, /);
      assert.match(stderr, "restart the other servers without --compatible-with");
      await kv.put("key", "meanwhile");

      server.executable = released;
      server.start();
      assert.equal(await levelsOf(cluster), [12, 12, 12]);
      for (const other of cluster.servers.slice(1)) {
        await restart(other, released, []);
        await cluster.voting(...cluster.servers);
      }
      await restart(server, KV_SERVER, []);
      await cluster.voting(...cluster.servers);
      assert.is(await moveLeader(kv.cluster, server.id), server.id);
      await kv.put("key", "after");
      assert.equal(await levelsOf(cluster), [FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL]);
    });
  },
);

testThatNeeds(
  lack,
  "an upgraded follower keeps serving when such a peer comes back from an outage",
  async () => {
    const released = await OLDEST_PEER.program("kv_server");
    await withCluster({ executable: released }, async (cluster) => {
      const [upgraded, leader, returning] = cluster.servers as [RealServer, RealServer, RealServer];
      const kv = cluster.client();
      await kv.put("key", "before");
      assert.is(await moveLeader(kv.cluster, leader.id), leader.id);
      await returning.kill("SIGTERM");
      await restart(upgraded, KV_SERVER, []);
      await kv.put("key", "meanwhile");
      returning.flags = ["--compatible-with=1.1.0"];
      returning.start();
      const identity = join(upgraded.dataDir, "identity.json");
      await eventually(
        "the upgraded server has met the peer",
        () => readFileSync(identity, "utf8").includes("--compatible-with=1.1.0") || undefined,
      );
      assert.is(await moveLeader(kv.cluster, upgraded.id), upgraded.id);
      await kv.put("key", "after");
      assert.equal(await levelsOf(cluster), [FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL]);
    });
  },
);

test.run();
