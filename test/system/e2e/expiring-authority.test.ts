/** An expiring CA is reported as the CA, because a renewed certificate would not help. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { KV_SERVER, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const DAY_MS = 86_400_000;

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "the advice names what expires first", async () => {
  const endingIn = (days: number) => [Date.now() - 345 * DAY_MS, Date.now() + days * DAY_MS] as const;
  const root = new Authority();
  const authority = root.delegate("Intermediate", { valid: endingIn(20) });
  const trusted = authority.cert + root.cert;
  const home = scratchDirectory();
  writeFileSync(join(home, "ca.crt"), trusted);
  writeFileSync(join(home, "ca.key"), authority.key);
  const [port] = await freePorts(1);
  const kvClient = (certs: string, ...args: readonly string[]) =>
    runKvClient({ addresses: [`localhost:${port}`] }, [`--certs=${certs}`, "--timeout=60s", ...args]);

  assert.is((await kvClient(home, "cert", "server", "localhost", "--days=19")).stderr, "");
  assert.match((await kvClient(home, "cert", "client", "admin")).stderr, "warning: the CA expires on");
  const admin = join(home, "admin");
  const wish = { altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth", valid: endingIn(2) };
  const serverCerts = certificateFolder("server", authority.issue(wish), trusted, join(home, "localhost"));
  const flags = ["--id=1", `--port=${port}`, `--certs=${serverCerts}`];
  const server = start([process.execPath, KV_SERVER, ...flags], { cwd: scratchDirectory() });
  const checkFails = (pattern: RegExp) =>
    eventually(
      `status reports ${pattern}`,
      async () => pattern.exec((await kvClient(admin, "status", "--check")).stderr) ?? undefined,
    );
  try {
    assert.match((await kvClient(admin, "count")).stderr, /warning: the CA certificate .*"Replace the CA"/);
    await checkFails(/has a certificate that .* replace it \(kv_client cert server\)\.$/m);

    const renewal = await kvClient(home, "cert", "server", "localhost");
    assert.is(renewal.exitCode, 0);
    assert.match(renewal.stderr, /the CA expires on .* instead of for 365 days.*"Replace the CA"/);
    await checkFails(/has a CA that .* "Replace the CA" in docs\/operations\/security\.md\.$/m);
    for (const line of [
      /a CA in \S+ca\.crt expires on .*"Replace the CA"/,
      /the CA of the user "admin" expires/,
    ])
      await eventually(`the log has ${line}`, () => line.exec(server.stderr()) ?? undefined);
  } finally {
    server.process.kill("SIGKILL");
  }
});

test.run();
