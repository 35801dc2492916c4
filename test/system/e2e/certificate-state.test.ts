/** What an operator sees of unusable certificate files and of client certificates that expire soon. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  type Certified,
  certificateFolder,
} from "../../support/certificates.ts";
import { KV_SERVER, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const DAY_MS = 86_400_000;

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "each problem is visible until it is fixed", async () => {
  const authority = new Authority();
  const issueServer = (): Certified =>
    authority.issue({ altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth" });
  const issueClient = (commonName: string, daysLeft: number): string => {
    const endMs = Date.now() + daysLeft * DAY_MS;
    const issued = authority.issue({ commonName, valid: [endMs - 365 * DAY_MS, endMs] });
    return certificateFolder("client", issued, authority.cert);
  };
  const serverCerts = certificateFolder("server", issueServer(), authority.cert);
  const admin = issueClient("admin", 300);
  const [port, httpPort] = await freePorts(2);
  const flags = ["--id=1", `--port=${port}`, `--http=${httpPort}`, `--certs=${serverCerts}`];
  const server = start([process.execPath, KV_SERVER, ...flags], { cwd: scratchDirectory() });
  const kvClient = (certs: string, ...args: readonly string[]) =>
    runKvClient({ addresses: [`localhost:${port}`] }, [`--certs=${certs}`, "--timeout=60s", ...args]);
  const metrics = async (certs: string = admin): Promise<string> => {
    const tls = ["--cacert", "ca.crt", "--cert", "client.crt", "--key", "client.key"];
    const url = `https://localhost:${httpPort}/metrics`;
    return (await run(["curl", "--silent", "--noproxy", "*", ...tls, url], { cwd: certs })).stdout;
  };
  const listed = async (): Promise<string> =>
    (await metrics()).match(/(?<=client_certificate_expiry_seconds\{user=")\w+/g)?.join() ?? "";
  try {
    assert.is((await kvClient(admin, "put", "a", "b")).exitCode, 0);

    assert.is((await kvClient(admin, "access", "grant", "user:backup", "read", "")).exitCode, 0);
    const expiring = await kvClient(issueClient("backup", 2), "get", "a");
    assert.equal([expiring.exitCode, expiring.stdout], [0, "b\n"]);
    assert.match(expiring.stderr, /^kv_client: warning: the certificate \S+client\.crt expires at .*\n$/);
    await metrics(issueClient("prometheus", 3));
    assert.is(await listed(), "backup,prometheus");
    await eventually("it is logged", () => /the user "backup" expires on/.exec(server.stderr()) ?? undefined);
    assert.is((await kvClient(issueClient("backup", 300), "get", "a")).stderr, "");
    await eventually("the renewal is seen", async () => (await listed()) === "prometheus" || undefined);

    const renewed = issueServer();
    writeFileSync(join(serverCerts, "server.crt"), renewed.cert);
    const check = await kvClient(admin, "status", "--check");
    assert.is(check.exitCode, 1);
    assert.match(`${check.stdout}${check.stderr}`, "has unusable certificate files");
    assert.match(await metrics(), 'sundial_alarm{alarm="certificate_files"} 1');
    writeFileSync(join(serverCerts, "server.key"), renewed.key);
    assert.match(await metrics(), 'sundial_alarm{alarm="certificate_files"} 0');

    assert.match((await kvClient(serverCerts, "get", "a")).stderr, "holds a server's certificate");
  } finally {
    server.process.kill("SIGKILL");
  }
});

test.run();
