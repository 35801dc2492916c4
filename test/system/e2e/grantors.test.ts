/** A lease's grantor in the audit log, and in a backup. `test/kv/native/cluster/grantors.test.ts` has the rules. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { withServers } from "../../support/real-cluster.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { tenantCerts } from "../../support/tenants.ts";

const EXIT_REFUSED = 4;

test("a restored cluster still knows who granted a lease, and audits another user's attempt to revoke it", () =>
  withServers({ size: 1 }, async (cluster) => {
    const directory = scratchDirectory();
    const backup = join(directory, "backup");
    const auditFile = join(directory, "audit");
    const runAs = async (
      user: "root" | "ann" | "bob",
      line: string,
      exitCode: number = 0,
    ): Promise<string> => {
      const args = [`--certs=${await tenantCerts(user)}`, "--timeout=60s", ...line.split(" ")];
      const result = await runKvClient({ addresses: cluster.addresses }, args);
      assert.is(result.exitCode, exitCode, `${line}: ${result.stderr}`);
      return result.stdout.trim();
    };
    const server = cluster.server(1);
    server.flags = [`--certs=${await tenantCerts("localhost")}`];
    server.start();
    await runAs("root", "access grant user:root admin");
    for (const user of ["ann", "bob"]) await runAs("root", `access grant user:${user} read,write ${user}/`);
    const lease = await runAs("ann", "lease grant 10m");
    await runAs("ann", `put ann/primary here --lease=${lease}`);
    await runAs("root", `snapshot save ${backup}`);
    await server.kill("SIGKILL");

    const flags = [...server.flags, `--restore=${backup}`, `--audit=${auditFile}`];
    cluster.variant(server, { dataDir: join(directory, "restored"), flags }).start();
    await runAs("bob", `lease revoke ${lease}`, EXIT_REFUSED);
    const denial = await eventually("the denial is audited", () =>
      readFileSync(auditFile, "utf8")
        .split("\n")
        .find((line) => line.includes("DENIED")),
    );
    assert.match(denial, /"bob".*"KV_LEASE_REVOKE"/, denial);
    assert.is(await runAs("ann", "get ann/primary"), "here");
    await runAs("ann", `lease revoke ${lease}`);
  }));

test.run();
