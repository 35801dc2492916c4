// test-limit-ms: 300000
// test-budget-s: 45
/** Servers of different versions are one cluster, whichever of them leads, so that a running one can be replaced. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type * as Sundial from "../../../src/kv/index.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { CountingWriters } from "./counting-writers.ts";
import { leaveBehind } from "./fill-log.ts";
import { SAMPLED_RELEASES } from "./release.ts";

/** One server after the other goes on as another version, and leads for a while. The first one gets a snapshot from the others. */
async function replaceAll(cluster: RealCluster, executable: string, writers: CountingWriters): Promise<void> {
  const { cluster: members } = cluster.client();
  for (const server of cluster.servers) {
    if (server === cluster.servers[0]) await leaveBehind(cluster, server, executable);
    else {
      await server.kill("SIGTERM");
      server.executable = executable;
      server.start();
    }
    await cluster.voting(...cluster.servers);
    assert.is(await moveLeader(members, server.id), server.id);
    await writers.goOn();
  }
}

for (const release of SAMPLED_RELEASES) {
  test(`a cluster of ${release.version} becomes one of today's, a server at a time, and goes back: no call fails, nothing is lost`, async () => {
    const before = await release.program("kv_server");
    const { KvClient } = await release.import<typeof Sundial>("sundial-kv");
    await withCluster({ executable: before, flags: ["--log-retain-mib=1"] }, async (cluster) => {
      const released = new KvClient({ servers: cluster.addresses, timeoutMs: 60_000 });
      const writers = new CountingWriters([cluster.client(), released]);
      await writers.goOn();
      await replaceAll(cluster, KV_SERVER, writers);
      await replaceAll(cluster, before, writers);
      const writes = await writers.stop();
      released.close();
      const all = await cluster.settled();
      assert.equal(new Set(all.map(({ header }) => header.revision)), new Set([writes]));
      assert.is(new Set(all.map(({ status }) => status.storeHash)).size, 1);
      await writers.requireAll(cluster.client());
    });
  });
}

test.run();
