// test-limit-ms: 300000
// test-budget-s: 30
/** A cluster with TLS from before the default administrators keeps its users, with or without permissions. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER } from "../../support/child-programs.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type RealCluster, withServers } from "../../support/real-cluster.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { certify, certsOf } from "./certified.ts";
import { Release } from "./release.ts";

const release = new Release("1.4.0");
const lack = release.enterNamespaces();

async function exitCodeOf(user: "admin" | "guest", address: string, line: string): Promise<number> {
  const args = [`--certs=${await certsOf(user)}`, "--timeout=60s", ...line.split(" ")];
  return (await runKvClient({ addresses: [address] }, args)).exitCode;
}

/** The exit codes of a read by the guest and by the user `admin`, at each server. */
function readers({ addresses }: RealCluster): Promise<number[][]> {
  return Promise.all(
    addresses.map(async (at) => [
      await exitCodeOf("guest", at, "count"),
      await exitCodeOf("admin", at, "count"),
    ]),
  );
}

for (const { name, setUp, expected } of [
  { name: "without any write", setUp: "count", expected: [0, 0] },
  { name: "without permissions", setUp: "put a 1", expected: [0, 0] },
  { name: "with permissions", setUp: "access grant user:guest admin", expected: [0, 4] },
])
  testThatNeeds(lack, `a cluster of ${release.version} ${name} keeps its users`, async () => {
    await withServers({ size: 2, executable: await release.program("kv_server") }, async (cluster) => {
      for (const server of cluster.servers) {
        await certify(server);
        server.start();
      }
      assert.is(await exitCodeOf("guest", cluster.addresses[0]!, setUp), 0);
      assert.equal(await readers(cluster), [expected, expected]);
      await Promise.all(cluster.servers.map((server) => server.kill("SIGTERM")));
      for (const server of cluster.servers) {
        server.executable = KV_SERVER;
        server.hasDefaultAdmins = true;
        server.start();
      }
      assert.equal(await readers(cluster), [expected, expected]);
    });
  });

test.run();
