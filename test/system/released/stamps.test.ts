// test-limit-ms: 300000
/** A new cluster records times and authors. Released clients must still be able to save its backups. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../support/child-programs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { entriesOf } from "../../support/revision-log.ts";
import { RELEASED } from "./release.ts";

test("the kv_client of each release saves a backup of a new cluster, with the times of its changes", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const kv = cluster.client();
    for (const value of ["1", "2"]) await kv.put("key", value);
    const log = await entriesOf(kv.log());
    assert.ok(log.every(({ time }) => time !== undefined));
    const file = (version: string): string => join(cluster.directory, version);
    for (const release of RELEASED) {
      const client = [
        process.execPath,
        await release.program("kv_client"),
        `--server=${cluster.addresses[0]}`,
      ];
      const { code, stderr } = await run([
        ...client,
        "--timeout=60s",
        "snapshot",
        "save",
        file(release.version),
      ]);
      assert.is(code, 0, stderr);
    }
    await withCluster({ size: 1, flags: [`--restore=${file(RELEASED[0]!.version)}`] }, async (restored) => {
      const again = restored.client();
      const { revision } = await again.put("key", "3");
      const [latest, ...earlier] = await entriesOf(again.log());
      assert.equal(earlier, log);
      assert.is(await again.revisionAt(latest!.time!), revision);
      const before = await again.revisionAt(log[0]!.time!);
      assert.is(String((await again.get("key", { revision: before }))?.value), "2");
    });
  }));

test.run();
