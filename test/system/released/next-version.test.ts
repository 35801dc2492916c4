// test-limit-ms: 300000
/** A new command waits until every server understands it, and works from then on (src/kv/protocol/feature-level.ts). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_ALARM_OLDER_MEMBER, type KvPutRes, KvStatus, KvWhen } from "../../../src/kv/gen/kv.ts";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { KV_PLANTED, NEXT_SOFTWARE, nextVersion } from "../../support/next-version.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const EXIT_DISAGREEMENT = 4;

async function plant(server: RealServer, key: string): Promise<KvPutRes["result"]> {
  const rpc = server.connect(10_000);
  try {
    const condition = { when: KvWhen.KV_ALWAYS };
    const args = { session: new Uint8Array(8), sequence: 0, key: Buffer.from(key), condition };
    return (await rpc.call(KV_PLANTED, args)).result;
  } finally {
    rpc.close();
  }
}

/** As soon as the server takes part again. */
function planted(server: RealServer, key: string): Promise<true> {
  return eventually(`server ${server.id} carries it out`, async () => {
    const result = await plant(server, key).catch(() => undefined);
    return result?.status === KvStatus.KV_OK ? true : undefined;
  });
}

async function replace(cluster: RealCluster, server: RealServer, executable: string): Promise<void> {
  await server.kill("SIGTERM");
  server.executable = executable;
  server.start();
  await cluster.voting(...cluster.servers);
}

test("a command of the next version is refused until the last server has it, which is named; then it works, restarts included", async () => {
  const next = await nextVersion(scratchDirectory());
  await withCluster({}, async (cluster) => {
    const [first, second, third] = cluster.servers as [RealServer, RealServer, RealServer];
    await cluster.client().put("old", "value");
    await replace(cluster, first, next);
    await replace(cluster, second, next);
    const refused = await eventually("the others have said what they understand", async () => {
      const result = await plant(first, "new");
      return "message" in result && /^server 3 \S+ runs/.test(result.message) ? result : undefined;
    });
    assert.is(refused.status, KvStatus.KV_UNAVAILABLE);
    const { software } = (await third.status()).status;
    assert.is(refused.message, `server 3 (${third.address}) runs ${software}: upgrade all servers first`);

    await eventually("one of them says so", async () => {
      // Followers know of the leader alone.
      const statuses = await Promise.all(cluster.servers.map((server) => server.status())).catch(() => []);
      return statuses.some(({ status }) => (status.alarms & KV_ALARM_OLDER_MEMBER) !== 0) || undefined;
    });
    const { stdout } = await cluster.kvClient("status");
    assert.match(stdout, `${software}: upgrade it to enable the features of ${NEXT_SOFTWARE}`);

    await replace(cluster, third, next);
    for (const server of cluster.servers) await planted(server, `new ${server.id}`);
    for (const server of cluster.servers) await replace(cluster, server, next);
    await planted(third, "again");
    const kv = cluster.client();
    for (const key of ["new 1", "new 2", "new 3", "again"])
      assert.is((await kv.get(key))?.value.toString(), "planted");
    const all = await cluster.settled();
    assert.is(new Set(all.map(({ status }) => status.storeHash)).size, 1);
    assert.ok(all.every(({ status }) => status.alarms === 0));

    await third.kill("SIGTERM");
    third.executable = KV_SERVER;
    third.start();
    const { code, stderr } = await third.ended();
    assert.is(code, EXIT_DISAGREEMENT, stderr);
    assert.match(
      stderr,
      new RegExp(`level ${FEATURE_LEVEL + 1}, .* level ${FEATURE_LEVEL}: start a newer version`),
    );
    assert.is((await kv.get("again"))?.value.toString(), "planted");
  });
});

test.run();
