// test-mostly-waits
// test-limit-ms: 300000
/**
 * Nobody looks after the size of a cluster: its history stays within its budget, and its quota holds
 * (docs/operations/capacity.md).
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvRefusedError } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";

const BUDGET_BYTES = 400_000;
const VALUE = Buffer.alloc(2_000, "v");

/** Waits until each server has compacted its history down to the budget. */
async function levelledOff(cluster: RealCluster): Promise<void> {
  for (const address of cluster.addresses) {
    const client = cluster.client({ servers: [address] });
    await eventually(`${address} has no more history than it may`, async () => {
      const { historyBytes } = await client.settings({ serializable: true });
      return historyBytes.used <= BUDGET_BYTES || undefined;
    });
  }
}

function storeBytes({ servers }: RealCluster): number {
  const files = servers.flatMap(({ dataDir }) => readdirSync(dataDir).map((name) => join(dataDir, name)));
  return files
    .filter((file) => file.endsWith("store.mdb"))
    .reduce((sum, file) => sum + statSync(file).size, 0);
}

test("one key is overwritten again and again: history is compacted by itself, and neither it nor the store grows on", async () => {
  await withCluster({}, async (cluster) => {
    const { code, stdout } = await cluster.kvClient("settings", "history-size", "=", "400", "kb");
    assert.is(code, 0);
    assert.match(stdout, /^history-size +391 KiB /m);
    const client = cluster.client();
    const overwrite = async (): Promise<void> => {
      for (let done = 0; done < 1_000; done += 50)
        await Promise.all(Array.from({ length: 50 }, () => client.put("key", VALUE)));
      await levelledOff(cluster);
    };
    // A compaction in the middle of a round keeps the file below its usual size, so one round may not reach that.
    for (let round = 0; round < 4; round++) await overwrite();
    const firstBytes = storeBytes(cluster);
    await overwrite();
    assert.ok(
      storeBytes(cluster) <= firstBytes * 1.5,
      `${storeBytes(cluster)} bytes, and ${firstBytes} before`,
    );
    const { historyChanges } = await client.settings();
    assert.ok(historyChanges.used > 10 && historyChanges.used < 250, `${historyChanges.used} changes`);
    const revision = 5_000 - historyChanges.used;
    assert.equal((await client.get("key", { revision }))?.value, VALUE);
  });
});

test("a quota that is used up refuses what adds to it, but no cleaner; when there is room they work again", async () => {
  await withCluster({}, async (cluster) => {
    const client = cluster.client();
    await client.changeSettings({ quotaBytes: 100_000 });
    let keys = 0;
    const refusal = await (async () => {
      for (;;) await client.put(`key ${keys++}`, VALUE);
    })().catch((error: unknown) => error);
    assert.instance(refusal, KvRefusedError);
    assert.is((refusal as KvRefusedError).code, "NO_SPACE");
    assert.ok(keys > 45 && keys < 52, String(keys));
    const { stdout } = await cluster.kvClient("status");
    assert.is(stdout.split("quota used up: only deletes are accepted").length, 4, stdout);
    const put = await cluster.kvClient("put", "one", "more");
    assert.match(
      put.stderr,
      /quota is used up: .* nothing was written, .* kv_client --server=\S+ settings quota=\S+iB$/m,
    );

    assert.is((await client.get("key 1"))?.value.length, VALUE.length);
    assert.is(await client.get(`key ${keys - 1}`), undefined);
    await client.withLock("cleaner", async () => {
      await failureOfClass(
        KvRefusedError,
        client.txn().delete("key 3").put("progress", `${VALUE}${VALUE}`).commit(),
      );
      await client.txn().delete("key 3").put("progress", VALUE.slice(20)).commit();
      await client.put("key 4", VALUE.slice(1));
    });
    assert.ok((await client.delete("key 1")) !== undefined);
    await client.delete("key 2");
    await client.put("one", "more");
    assert.is((await client.get("one"))?.value.toString(), "more");
  });
});

test.run();
