// test-limit-ms: 300000
/** The baseline's `kv_client` saves complete backups of today's servers. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { failureOfClass } from "../../support/failure.ts";
import { succeed } from "../../support/languages.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { entriesOf } from "../../support/revision-log.ts";
import { BASELINE } from "./release.ts";

/** Saves a backup with the baseline's client, and starts a new server from it. */
async function withRestored(
  cluster: RealCluster,
  use: (restored: RealCluster) => Promise<void>,
): Promise<void> {
  const file = join(cluster.directory, "backup.sundial");
  const kvClient = [
    process.execPath,
    await BASELINE.program("kv_client"),
    `--server=${cluster.addresses[0]}`,
  ];
  await succeed([...kvClient, "--timeout=60s", "snapshot", "save", file]);
  await withCluster({ size: 1, flags: [`--restore=${file}`] }, use);
}

test(`a backup by kv_client ${BASELINE.version} has the times of the changes`, () =>
  withCluster({ size: 1 }, async (cluster) => {
    for (const value of ["1", "2"]) await cluster.client().put("key", value);
    const log = await entriesOf(cluster.client().log());
    assert.ok(log.every(({ time }) => time !== undefined));
    await withRestored(cluster, async (restored) => {
      const kv = restored.client();
      const { revision } = await kv.put("key", "3");
      const [latest, ...earlier] = await entriesOf(kv.log());
      assert.equal(earlier, log);
      assert.is(await kv.revisionAt(latest!.time!), revision);
      const before = await kv.revisionAt(log[0]!.time!);
      assert.is(String((await kv.get("key", { revision: before }))?.value), "2");
    });
  }));

test(`a backup by kv_client ${BASELINE.version} keeps the limits of a lock, and so does a restart`, () =>
  withCluster({ size: 1 }, async (cluster) => {
    for (const limit of [3, 2]) await cluster.client().lock("pool", { ttlMs: 600_000, limit });
    await withRestored(cluster, async (restored) => {
      const server = restored.server(1);
      await restored.client().put("k", "v");
      await server.kill("SIGTERM");
      server.flags = [];
      server.start();
      const kv = restored.client();
      const plain = await failureOfClass(Error, kv.lock("pool", { waitMs: 0 }));
      assert.match(plain.message, /limit of 3, .* limit of 1;/);
      const third = await failureOfClass(Error, kv.lock("pool", { limit: 3, waitMs: 0 }));
      assert.is(third.name, "KvTakenError");
    });
  }));

test.run();
