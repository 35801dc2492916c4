/** The default limits of a cluster depend on the release that created it, whichever release runs it later. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_HISTORY_KEPT } from "../../../src/kv/gen/kv.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { Release } from "./release.ts";

const DEFAULT_LIMITS = [2 ** 30, null, null, 2 ** 33];
const NO_LIMITS = [null, null, null, null];

async function limits(cluster: RealCluster): Promise<(number | null)[]> {
  const { historyBytes, historyMs, historyChanges, quotaBytes } = await cluster.client().settings();
  return [historyBytes, historyMs, historyChanges, quotaBytes].map(({ limit }) => limit);
}

async function alarms(cluster: RealCluster): Promise<number> {
  return (await cluster.server(1).status()).status.alarms;
}

const lack = enterNamespaces();

test("a new cluster has limits", async () => {
  await withCluster({ size: 1 }, async (cluster) => {
    await cluster.client().put("key", "1");
    assert.equal(await limits(cluster), DEFAULT_LIMITS);
  });
});

testThatNeeds(lack, "a cluster that 0.2.0 created has limits", async () => {
  await withCluster({ seats: await new Release("0.2.0").data("alone") }, async (cluster) => {
    await cluster.client().put("key", "1");
    assert.equal(await limits(cluster), DEFAULT_LIMITS);
    assert.is(await alarms(cluster), 0);
  });
});

testThatNeeds(
  lack,
  "a cluster that 0.1.0 created keeps all history and has no quota until one is set, and status reports that",
  async () => {
    await withCluster({ seats: await new Release("0.1.0").data("alone") }, async (cluster) => {
      const client = cluster.client();
      await client.put("key", "1");
      assert.equal(await limits(cluster), NO_LIMITS);
      assert.is(await alarms(cluster), KV_ALARM_HISTORY_KEPT);
      const { stdout } = await cluster.kvClient("status");
      assert.match(stdout, /keeps all history: kv_client settings history-size=1GiB limits it$/m);
      await client.changeSettings({ historyBytes: null });
      assert.is(await alarms(cluster), 0);
      assert.equal(await limits(cluster), NO_LIMITS);
    });
  },
);

test.run();
