// test-mostly-waits
// test-limit-ms: 120000
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates } from "../../../src/kv/index.ts";
import { CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { KV_CLIENT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { withServers } from "../../support/real-cluster.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { startSecureServer } from "../clients/scenarios/secure-server.ts";
import { certify, certsOf } from "../released/certified.ts";

test("the relay leaves a server that cannot serve, and leads to one that can", () =>
  withServers({}, async (cluster) => {
    for (const server of cluster.servers) {
      await certify(server);
      server.start();
    }
    await cluster.leader();
    const [certs, [port]] = [await certsOf("guest"), await freePorts(1)];
    // It answers, but knows of no majority.
    const [alone, nobody] = await freePorts(2);
    const first = cluster.servers[0]!;
    const flags = [
      ...first.flags.filter((flag) => flag.startsWith("--certs")),
      `--peers=localhost:${nobody}`,
    ];
    const lonely = cluster.variant(first, { port: alone!, dataDir: `${first.dataDir}-alone`, flags });
    lonely.start();
    await lonely.line(/waiting for/);
    const servers = `--server=${[lonely.address, ...cluster.addresses].join()}`;
    const relay = start([
      process.execPath,
      KV_CLIENT,
      servers,
      `--certs=${certs}`,
      "relay",
      `--listen=localhost:${port}`,
    ]);
    const kv = cluster.client({ servers: [`localhost:${port}`] });
    await kv.put("key", "first");
    const through = async () => (await kv.status())[0];
    const used = await through();
    assert.ok(used?.up);
    cluster.server(used.header.server).signal("SIGSTOP");
    await eventually("the relay leads to another one", async () => (await through())?.up || undefined);
    await kv.put("key", "second");
    const direct = cluster.client({ transport: certificates(certs) });
    assert.is((await direct.get("key"))?.value.toString(), "second");
    relay.process.kill("SIGTERM");
    assert.is((await relay.ended).code, 0);
  }));

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "the checks move to a renewed certificate", async () => {
  const { cluster, port, folder, authority } = await startSecureServer();
  const certs = folder("admin");
  const oldPath = await TcpProxy.listen(port);
  const proxy = await TcpProxy.listen(oldPath.port);
  const [listenPort] = await freePorts(1);
  const flags = [`--server=127.0.0.1:${proxy.port}`, `--certs=${certs}`];
  const relay = start([process.execPath, KV_CLIENT, ...flags, "relay", `--listen=localhost:${listenPort}`]);
  try {
    await eventually("the relay connects", () => oldPath.hasOpenConnections || undefined);
    proxy.targetPort = port;
    certificateFolder("client", authority.issue({ commonName: "admin" }), authority.cert, certs);
    await eventually("the old connection is closed", () => !oldPath.hasOpenConnections || undefined);
    await cluster.client({ servers: [`localhost:${listenPort}`] }).put("key", "value");
  } finally {
    relay.process.kill("SIGTERM");
    await Promise.all([relay.ended, proxy.close(), oldPath.close(), cluster.stop()]);
  }
});

test.run();
