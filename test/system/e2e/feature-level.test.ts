/** What an operator sees of the feature level, and of a hold that comes too late. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

test("the hold refuses a newer feature, each tool shows the level, and the log reports its rise", () =>
  withCluster({ size: 1, flags: ["--compatible-with=1.0"] }, async (cluster) => {
    const [server] = cluster.servers;
    const restart = async (flags: string[]) => {
      await server!.kill("SIGTERM");
      server!.flags = flags;
      server!.start();
      await cluster.leader();
    };
    const takeLock = () => cluster.kvClient("lock", "pool", "--limit=2", "--", "true");
    await cluster.kvClient("put", "key", "value");
    const refused = await takeLock();
    assert.is(refused.code, 4);
    assert.match(refused.stderr, "--compatible-with=1.0.0: this feature would prevent a downgrade");
    const [held] = JSON.parse((await cluster.kvClient("status", "-o", "json")).stdout);
    assert.equal([held.featureLevel, held.oldestRelease, held.compatibleWith], [12, "0.5.0", "1.0.0"]);
    const added = await cluster.kvClient("member", "add", "--learner", "localhost:1");
    assert.match(added.stdout, /^ {2}kv_server --id=2 .*--compatible-with=1\.0\.0/m);
    await cluster.kvClient("member", "remove", "2");

    await restart([]);
    assert.is((await takeLock()).code, 0);
    await eventually(
      "the rise is logged",
      () =>
        /risen to 15, which needs release 1\.1\.0 or later, because of a request without a user: lockWithLimit .*pool/.test(
          server!.stderr,
        ) || undefined,
    );
    const backup = join(scratchDirectory(), "backup");
    await cluster.kvClient("snapshot", "save", backup);
    const { stderr } = await cluster.kvClient("snapshot", "status", backup);
    assert.match(stderr, "the feature level is 15, and release 1.1.0 or later can run this data");
    const inspected = await run([KV_SERVER, "--inspect", `--data-dir=${server!.dataDir}`]);
    assert.match(inspected.stdout, "feature level: 15\noldest release that can run this data: 1.1.0\n");

    await restart(["--compatible-with=1.0.0"]);
    assert.is((await takeLock()).code, 0);
    assert.match(server!.stderr, "the feature level is already 15, so a downgrade to 1.0.0 is impossible");
    const checked = await cluster.kvClient("status", "--check");
    assert.is(checked.code, 0);
    assert.match(checked.stderr, "already too high for --compatible-with=1.0.0 on server 1");
  }));

test("a release that cannot be held is a usage error", async () => {
  for (const release of ["0.5.0", "9.0.0", "latest", ""]) {
    const { code, stderr } = await run([KV_SERVER, "--id=1", "--port=1", `--compatible-with=${release}`]);
    assert.is(code, 2);
    assert.match(stderr, "--compatible-with must be one of 1.0.0, 1.1.0, ");
  }
});

test.run();
