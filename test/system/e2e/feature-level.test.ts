/** What an operator sees of the feature level, and of a hold. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER, run } from "../../support/child-programs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

test("a hold on 2.0.0 refuses no feature, and each tool shows the level", () =>
  withCluster({ size: 1, flags: ["--compatible-with=2.0.0"] }, async (cluster) => {
    assert.is((await cluster.kvClient("lock", "pool", "--limit=2", "--", "true")).code, 0);
    const [held] = JSON.parse((await cluster.kvClient("status", "-o", "json")).stdout);
    assert.equal([held.featureLevel, held.oldestRelease, held.compatibleWith], [16, "1.2.0", "2.0.0"]);
    assert.is((await cluster.kvClient("status", "--check")).code, 0);
    const added = await cluster.kvClient("member", "add", "--learner", "localhost:1");
    assert.match(added.stdout, /^ {2}kv_server --id=2 .*--compatible-with=2\.0\.0/m);
    await cluster.kvClient("member", "remove", "2");

    const backup = join(scratchDirectory(), "backup");
    await cluster.kvClient("snapshot", "save", backup);
    const { stderr } = await cluster.kvClient("snapshot", "status", backup);
    assert.match(stderr, "the feature level is 16, and release 1.2.0 or later can run this data");
    const inspected = await run([KV_SERVER, "--inspect", `--data-dir=${cluster.servers[0]!.dataDir}`]);
    assert.match(inspected.stdout, "feature level: 16\noldest release that can run this data: 1.2.0\n");
  }));

test("a release that cannot be held is a usage error", async () => {
  for (const release of ["0.5.0", "1.0.0", "1.1", "9.0.0", "latest", ""]) {
    const { code, stderr } = await run([KV_SERVER, "--id=1", "--port=1", `--compatible-with=${release}`]);
    assert.is(code, 2);
    assert.match(stderr, "--compatible-with must be one of 1.2.0, 1.3.0, 1.4.0, 2.0.0");
  }
});

test.run();
