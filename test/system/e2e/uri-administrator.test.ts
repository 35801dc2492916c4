// test-limit-ms: 300000
/** The procedures that issue a certificate, on a cluster whose only administrator is named by a long URI. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startCluster } from "../../../src/embedded/index.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const OPS = "spiffe://cluster.local/ns/payments-production-europe/sa/database-operations-controller";

async function run(addresses: readonly string[], certs: string, line: string, exitCode = 0): Promise<string> {
  const result = await runKvClient({ addresses }, [`--certs=${certs}`, "--timeout=60s", ...line.split(" ")], {
    isAlone: addresses.length === 0,
  });
  assert.is(result.exitCode, exitCode, `${line}: ${result.stderr}`);
  return result.stdout;
}

test("the administrator replaces a lost certificate, and reads a backup in a restore drill", async () => {
  const home = scratchDirectory();
  const lost = join(home, "lost");
  const ops = join(home, "ops");
  const backup = join(home, "backup.sundial");
  for (const line of ["ca", "server localhost 127.0.0.1", `client lost --uri=${OPS}`])
    await run([], home, `cert ${line}`);
  const { cluster, ports } = await startHttpCluster(
    1,
    [...PATIENT, `--certs=${join(home, "localhost")}`],
    lost,
  );
  const { addresses } = cluster;
  try {
    for (const line of ["put a 1", "access uri-users on", `access grant user:${OPS} admin`])
      await run(addresses, lost, line);
    await run([], home, `cert client ops --uri=${OPS}`);
    await run(addresses, ops, `cert revoke ${lost}`);
    await run(addresses, lost, "get a", 4);
    await run(addresses, ops, `snapshot save ${backup}`);

    const rights: { who: string; setting?: true }[] = JSON.parse(
      await run(addresses, ops, "access list -o json"),
    );
    assert.equal(
      rights.filter(({ setting }) => setting).map(({ who }) => who),
      ["setting:uri-users"],
    );
    const file = (name: string): Buffer => readFileSync(join(ops, name));
    const http = new HttpCaller(ports[0]!, {
      ca: file("ca.crt"),
      cert: file("client.crt"),
      key: file("client.key"),
    });
    assert.is((await http.ask("GET whoami")).json.user, OPS);
  } finally {
    await cluster.stop();
  }

  const drill = await startCluster({ size: 1, restore: backup, tls: { user: OPS } });
  try {
    assert.is(await run(drill.addresses, drill.certs!, "get a --raw"), "1");
  } finally {
    await drill.close();
  }
});

test.run();
