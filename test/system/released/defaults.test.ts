// test-limit-ms: 300000
/** Which limits a cluster has that nobody has set depends on which version began it, whatever runs there later. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_HISTORY_KEPT, KV_ALARM_OLDER_MEMBER } from "../../../src/kv/gen/kv.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { RELEASED, Release } from "./release.ts";

const [first] = RELEASED;
const lastWithoutStamps = new Release("0.4.0");

async function replaceAll(cluster: RealCluster, executable: string): Promise<void> {
  for (const server of cluster.servers) {
    await server.kill("SIGTERM");
    server.executable = executable;
    server.start();
  }
  await cluster.voting(...cluster.servers);
}

async function limits(cluster: RealCluster): Promise<(number | null)[]> {
  const { historyBytes, historyMs, historyChanges, quotaBytes } = await cluster.client().settings();
  return [historyBytes, historyMs, historyChanges, quotaBytes].map(({ limit }) => limit);
}

test("a new cluster has limits", async () => {
  await withCluster({ size: 1 }, async (cluster) => {
    await cluster.client().put("key", "1");
    assert.equal(await limits(cluster), [2 ** 30, null, null, 2 ** 33]);
  });
});

// A cluster that a later release began records times and authors, and so cannot go back.
test(`what ${lastWithoutStamps.version} began has limits; it can go back to ${first!.version}, and has them when it returns`, async () => {
  await withCluster({ executable: await lastWithoutStamps.program("kv_server") }, async (cluster) => {
    const client = cluster.client();
    const { revision } = await client.put("key", "1");
    await replaceAll(cluster, KV_SERVER);
    assert.equal(await limits(cluster), [2 ** 30, null, null, 2 ** 33]);
    await replaceAll(cluster, await first!.program("kv_server"));
    await client.put("key", "2");
    assert.is((await client.get("key", { revision }))?.value.toString(), "1");
    await replaceAll(cluster, KV_SERVER);
    await client.put("key", "3");
    assert.equal(await limits(cluster), [2 ** 30, null, null, 2 ** 33]);
    for (const { status } of await cluster.settled()) assert.is(status.alarms & ~KV_ALARM_OLDER_MEMBER, 0);
    // A server that started beside older ones learns a moment later that they were upgraded.
    await eventually(
      "no alarm is left",
      async () => (await cluster.settled()).every(({ status }) => status.alarms === 0) || undefined,
    );
  });
});

test(`what ${first!.version} began keeps all history and has no quota until somebody sets one, and status says so`, async () => {
  await withCluster({ size: 1, executable: await first!.program("kv_server") }, async (cluster) => {
    const client = cluster.client();
    await client.put("key", "1");
    await replaceAll(cluster, KV_SERVER);
    await client.put("key", "2");
    assert.equal(await limits(cluster), [null, null, null, null]);
    assert.is((await cluster.servers[0]!.status()).status.alarms, KV_ALARM_HISTORY_KEPT);
    const { stdout } = await cluster.kvClient("status");
    assert.match(stdout, /keeps all history: kv_client settings history-size=1GiB limits it$/m);
    await client.changeSettings({ historyBytes: null });
    assert.is((await cluster.servers[0]!.status()).status.alarms, 0);
    assert.equal(await limits(cluster), [null, null, null, null]);
  });
});

test.run();
