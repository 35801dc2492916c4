/** Today's server refuses the data of a later feature level, and leaves it unharmed. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { nextVersion } from "../../support/next-version.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const EXIT_DISAGREEMENT = 4;

test("a server exits with code 4 on data of the next level, which the next version then still opens", async () => {
  const next = await nextVersion(scratchDirectory());
  await withCluster({ size: 1, executable: next }, async (cluster) => {
    const server = cluster.servers[0]!;
    const kv = cluster.client();
    await kv.put("key", "value");
    await server.kill("SIGTERM");
    server.executable = KV_SERVER;
    server.start();
    const { code, stderr } = await server.ended();
    assert.is(code, EXIT_DISAGREEMENT, stderr);
    assert.match(
      stderr,
      new RegExp(`level ${FEATURE_LEVEL + 1}, .* level ${FEATURE_LEVEL}: start a newer version`),
    );
    server.executable = next;
    server.start();
    await cluster.leader();
    assert.is((await kv.get("key"))?.value.toString(), "value");
  });
});

test.run();
