// test-mostly-waits
// test-limit-ms: 300000

import { test } from "uvu";
import * as assert from "uvu/assert";
import { findBrokenPromises } from "../../faults/torture/verdict.ts";
import { Workload } from "../../faults/torture/workload.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { clientAt, enterNetworkNamespaces, withLinkedCluster } from "../../support/network/linked-cluster.ts";
import { VirtualNetwork } from "../../support/network/virtual-network.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { BASELINE } from "../released/release.ts";

const WRITES_PER_PHASE = 40;

const lack = BASELINE.enterNamespaces() ?? enterNetworkNamespaces();

/** Has every server serve a write and a read without help from failover, and waits for more recorded writes. */
async function requireProgress(cluster: RealCluster, load: Workload): Promise<void> {
  const target = load.acknowledged + WRITES_PER_PHASE;
  await eventually("more writes are acknowledged", () => load.acknowledged >= target || undefined);
  await Promise.all(
    cluster.servers.map(async (server) => {
      const kv = clientAt(cluster, server, { servers: [server.address] });
      // Deleting a missing key goes through the log, and leaves the recorded history complete.
      assert.is(await kv.delete("missing"), undefined);
      assert.is(await kv.get("missing"), undefined);
      kv.close();
    }),
  );
}

testThatNeeds(
  lack,
  "a history on lossy links is linearizable through an upgrade and dropped connections",
  async () => {
    const network = new VirtualNetwork(3, { rttMs: 30, mbit: 10, lossPercent: 1 });
    const upgrade = async (cluster: RealCluster): Promise<void> => {
      const released = cluster.server(1);
      const admin = clientAt(cluster, cluster.server(2));
      const clients = cluster.servers.map((server) => clientAt(cluster, server));
      const load = new Workload([...clients, ...clients]);
      try {
        for (const leader of [released, cluster.server(2)]) {
          await moveLeader(admin.cluster, leader.id);
          await requireProgress(cluster, load);
        }
        await released.kill("SIGTERM");
        released.executable = KV_SERVER;
        released.start();
        await requireProgress(cluster, load);

        network.dropConnections([network.clients, ...network.hosts]);
        await requireProgress(cluster, load);

        const events = await load.stop(admin);
        const servers = (await cluster.settled()).map(({ header, status }) => ({
          ...header,
          storeHash: status.storeHash,
        }));
        assert.equal(findBrokenPromises(events, servers), []);
      } finally {
        load.giveUp();
      }
    };
    await withLinkedCluster(network.hosts, upgrade, [await BASELINE.program("kv_server")]);
  },
);

test.run();
