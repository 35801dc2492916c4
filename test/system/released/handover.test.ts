// test-limit-ms: 300000
// test-budget-s: 25
/** A server of this version and the baseline's servers hand over to each other. */

import { mkdtempSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { SmallDisk } from "../../support/small-disk.ts";
import { BASELINE } from "./release.ts";

const lack = BASELINE.enterNamespaces();

const HANDOVER = /handing leadership over to server \d, because this server has run out of disk space/g;

async function handOverBothWays(cluster: RealCluster, disk: SmallDisk): Promise<void> {
  const current = cluster.servers[0]!;
  const kv = cluster.client();
  const handovers = (): number => current.allStderr.match(HANDOVER)?.length ?? 0;
  const releasedLeads = (): Promise<unknown> =>
    eventually("a released server leads", async () => (await cluster.leader()) !== current || undefined);
  await cluster.voting(...cluster.servers);
  await moveLeader(kv.cluster, current.id);
  const spare = join(current.dataDir, "log", "next.tmp");
  await eventually("the second log segment is ready", () => statSync(spare).size === 16 << 20 || undefined);
  await disk.fill(100 << 10);
  // These writes use up the first segment, and leave room in the second.
  for (let count = 0; count < 3; count++) await kv.put("key", Buffer.alloc(500_000));
  await current.line(/: health: short, because/);
  await releasedLeads();

  // The move can fail, because the full server passes the lead on.
  const before = handovers();
  await eventually("the full server hands over again", async () => {
    if (handovers() > before) return true;
    await kv.cluster.moveLeader(current.id).catch(() => {});
    return undefined;
  });
  await releasedLeads();
  await kv.put("key", "last");
  assert.is(String((await kv.get("key"))?.value), "last");
}

testThatNeeds(
  lack,
  `a full leader hands over to ${BASELINE.version}, each time that it gets the lead`,
  async () => {
    const cluster = await RealCluster.prepare({ directory: mkdtempSync(join(tmpdir(), "sundial-")) });
    const [current, ...others] = cluster.servers;
    const disk = SmallDisk.mount(current!.dataDir, 64);
    try {
      for (const server of others) server.executable = await BASELINE.program("kv_server");
      for (const server of cluster.servers) server.start();
      await handOverBothWays(cluster, disk);
    } catch (error) {
      throw cluster.explained(error);
    } finally {
      disk.unmount();
      await cluster.stop();
    }
  },
);

test.run();
