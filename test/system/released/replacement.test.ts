// test-limit-ms: 300000
// test-budget-s: 80
/** Follows docs/operations/upgrading.md: servers of the baseline and of today are one cluster, whichever of them leads. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type * as Sundial from "../../../src/kv/index.ts";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { holdFor } from "../../../src/kv/protocol/releases.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { CountingWriters } from "./counting-writers.ts";
import { leaveBehind } from "./fill-log.ts";
import { BASELINE } from "./release.ts";

const BASELINE_LEVEL = holdFor(BASELINE.version)!.level;
const SHORT_LOG = "--log-retain-mib=1";

const lack = BASELINE.enterNamespaces();

async function restart(server: RealServer, executable: string, flags: string[]): Promise<void> {
  await server.kill("SIGTERM");
  server.executable = executable;
  server.flags = flags;
  server.start();
}

/** Returns the different feature levels that the servers report. */
async function levelsOf(cluster: RealCluster): Promise<number[]> {
  await cluster.settled();
  const { stdout } = await cluster.kvClient("status", "-o", "json");
  const servers: { featureLevel: number }[] = JSON.parse(stdout);
  return [...new Set(servers.map(({ featureLevel }) => featureLevel))];
}

/** One server after the other goes on as another version, and leads for a while. The first one gets a snapshot from the others. */
async function replaceAll(
  cluster: RealCluster,
  executable: string,
  flags: string[],
  writers: CountingWriters,
): Promise<void> {
  for (const server of cluster.servers) {
    if (server === cluster.servers[0]) {
      server.flags = flags;
      await leaveBehind(cluster, server, executable);
    } else {
      await restart(server, executable, flags);
    }
    await lead(cluster, server, writers);
  }
}

/** Lets a server that has just been restarted lead for some writes. */
async function lead(cluster: RealCluster, server: RealServer, writers: CountingWriters): Promise<void> {
  await cluster.voting(...cluster.servers);
  assert.is(await moveLeader(cluster.client().cluster, server.id), server.id);
  await writers.goOn();
}

/** Runs `change` on a cluster of the baseline while clients of both releases write, and then checks all their writes. */
async function underWrites(
  change: (cluster: RealCluster, writers: CountingWriters) => Promise<void>,
): Promise<void> {
  const { KvClient } = await BASELINE.import<typeof Sundial>("sundial-kv");
  const executable = await BASELINE.program("kv_server");
  await withCluster({ executable, flags: [SHORT_LOG] }, async (cluster) => {
    const { revision: first } = await cluster.client().put("before", "the upgrade");
    await using released = new KvClient({ servers: cluster.addresses, timeoutMs: 60_000 });
    const writers = new CountingWriters([cluster.client(), released]);
    await writers.goOn();
    await change(cluster, writers);
    const writes = await writers.stop();
    const all = await cluster.settled();
    assert.equal(new Set(all.map(({ header }) => header.revision)), new Set([first + writes]));
    assert.is(new Set(all.map(({ status }) => status.storeHash)).size, 1);
    await writers.requireAll(cluster.client());
  });
}

testThatNeeds(lack, "with a hold, a cluster is upgraded and goes back: no call fails, nothing is lost", () =>
  underWrites(async (cluster, writers) => {
    await replaceAll(cluster, KV_SERVER, [SHORT_LOG, `--compatible-with=${BASELINE.version}`], writers);
    assert.equal(await levelsOf(cluster), [BASELINE_LEVEL]);
    await replaceAll(cluster, await BASELINE.program("kv_server"), [SHORT_LOG], writers);
    assert.equal(await levelsOf(cluster), [BASELINE_LEVEL]);
  }),
);

testThatNeeds(lack, "without a hold, the level rises when the last server has been upgraded", () =>
  underWrites(async (cluster, writers) => {
    for (const server of cluster.servers) {
      assert.equal(await levelsOf(cluster), [BASELINE_LEVEL]);
      await restart(server, KV_SERVER, [SHORT_LOG]);
      await lead(cluster, server, writers);
    }
    await eventually(
      "the level rises",
      async () => (await levelsOf(cluster)).join() === `${FEATURE_LEVEL}` || undefined,
    );
    await writers.goOn();
  }),
);

test.run();
