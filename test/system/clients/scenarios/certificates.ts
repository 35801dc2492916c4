import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { RpcServer } from "../../../../src/oncrpc/index.ts";
import { Authority, certificateFolder } from "../../../support/certificates.ts";
import { eventually } from "../../../support/eventually.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import type { Driver } from "../driver.ts";
import { HANDSHAKE_STEPS, withBrokenHandshake } from "./broken-handshake.ts";
import { addressesOf, LONG, NO_TIMEOUTS, next, outliveLease, repeatUntil, type Scenarios } from "./stage.ts";

export const CERTIFICATE_SCENARIOS: Scenarios = {
  async "9.1, 12.1: a missing permission is denied, and an untrusted server is not called"({
    drive,
    secureServer,
  }) {
    const { cluster, folder } = await secureServer();
    const admin = folder("admin");
    const stranger = new Authority("stranger");
    const as = (certs: string): Driver => drive({ certs }, cluster.addresses);
    await as(admin).says("put k secret → #");
    await as(folder("bob")).says("put k v → error DENIED", "lock l 2000 me → error DENIED", "get k → secret");
    const writeOnly = as(folder("web"));
    await writeOnly.says(
      `expiring w/1 ${LONG} → #`,
      `lease ${LONG} → -`,
      "leased w/2 → #",
      "leased w/3 0 → #",
    );
    await writeOnly.says("leased k 0 → error CONFLICT", "update w/1 v → #", "update w/9 v → error CONFLICT");
    await writeOnly.says(`lock w ${LONG} me → #`, "release → -", "clear w/ → 3", "end → -");
    await writeOnly.says("get k → error DENIED", "add n → error DENIED", "reserve k v → error DENIED");
    await as(folder("eve")).says("watch k → -", "next → error DENIED");
    await as(folder("admin", stranger)).says("put k v → error UNAVAILABLE");
    assert.match(await as("").ask("put k v"), /^error (DENIED|UNAVAILABLE)$/);
    await as(admin).says("get k → secret");
  },

  async "9.1: values that span several TLS records arrive whole"({ drive, secureServer }) {
    const { cluster, folder } = await secureServer();
    const client = drive({ certs: folder("admin") }, cluster.addresses);
    for (const words of [1, 4_000, 10_000]) {
      const value = Array.from({ length: words }, (_, at) => `v${at}`).join("");
      await client.says(`put records ${value} → #`);
      assert.ok((await client.ask("get records")) === value, `the value of ${value.length} bytes differs`);
    }
  },

  async "18.1, 18.4: the author of a change is the user of the certificate"({ drive, secureServer }) {
    const { cluster, folder } = await secureServer();
    const as = (user: string): Driver => drive({ certs: folder(user) }, cluster.addresses);
    const web = as("web");
    await web.says(
      "put authored/a v → #",
      "log authored/ → error DENIED",
      "stamps authored/a → error DENIED",
    );
    await as("admin").says(
      "put authored/b v → #",
      "stamps authored/a authored/b → #,web #,admin",
      "log authored/ user=web → #,#,web,put:authored/a",
    );
  },

  async "9.1: a host name in the common name does not identify a server"({ drive }) {
    const authority = new Authority("cluster");
    const { cert, key } = authority.issue({ commonName: "localhost" });
    let calls = 0;
    const server = new RpcServer({
      services: [],
      tls: { cert, key, ca: authority.cert },
      authenticate({ credential }) {
        calls += 1;
        return { credential };
      },
    });
    const { port } = await server.listen({ port: 0 });
    const certs = certificateFolder("client", authority.issue(), authority.cert);
    await drive({ certs }, [`localhost:${port}`])
      .says("get k → error UNAVAILABLE")
      .finally(() => server.close());
    assert.is(calls, 0);
  },

  async "2.1: calls whose deadline is too short for the handshakes succeed eventually"({
    drive,
    proxy,
    secureServer,
  }) {
    const { port, folder } = await secureServer();
    proxy.redirect(port);
    proxy.delayMs = 100;
    await repeatUntil(drive({ certs: folder("admin") }), "within 450 get far", /^-$/);
  },

  async "9.2, 9.3: a new connection uses replaced files once they are complete"({
    drive,
    proxy,
    secureServer,
  }) {
    const { port, folder } = await secureServer();
    const certs = folder("bob");
    const renewed = folder("admin");
    const replaceAndDisconnect = (file: string): void => {
      copyFileSync(join(renewed, file), join(certs, file));
      proxy.redirect(port);
    };
    proxy.redirect(port);
    const client = drive({ certs });
    await client.says("watch renewed → -");
    assert.is(await next(client), "ready");
    replaceAndDisconnect("client.key");
    await client.says("start next → -", "get renewed → -", "put renewed 1 → error DENIED");
    replaceAndDisconnect("client.crt");
    await client.says("put renewed 2 → #");
    assert.match(await client.ask("result"), "put,renewed,2");
  },

  async "9.4: DER files and a chain that starts with its issuer are accepted"({ drive, secureServer }) {
    const { cluster, authority, folder } = await secureServer();
    const der = folder("admin");
    for (const name of ["ca.crt", "client.crt", "client.key"]) {
      const base64 = readFileSync(join(der, name), "utf8").replace(/-----.*-----/g, "");
      writeFileSync(join(der, name), base64, "base64");
    }
    const issuer = authority.delegate("issuer");
    const own = issuer.issue({ commonName: "admin", keyUsages: "clientAuth" });
    const reversed = certificateFolder("client", { ...own, cert: issuer.cert + own.cert }, authority.cert);
    for (const certs of [der, reversed]) await drive({ certs }, cluster.addresses).says("put forms v → #");
  },

  async "9.4: a key that is too short fails at once, and the error names its file"({ drive, secureServer }) {
    const { cluster, authority } = await secureServer();
    const withKey = (keyKind: string): string =>
      certificateFolder("client", authority.issue({ commonName: "admin", keyKind }), authority.cert);
    const client = drive({ ...NO_TIMEOUTS, certs: withKey("rsa:1024") }, cluster.addresses);
    // A driver exits if it cannot create its client.
    assert.match(await client.ask("put short v").catch(() => "error at the start"), /^error /);
    await eventually(
      "the error names the file",
      () => /client\.key.* too (short|small)/.test(client.log) || undefined,
    );
    await drive({ certs: withKey("rsa:2048") }, cluster.addresses).says("put short v → #");
  },

  async "9.5: all connections move to a renewed certificate, but only once it works"({
    drive,
    proxy,
    kv,
    secureServer,
  }) {
    const { port, folder, authority } = await secureServer();
    const certs = folder("admin");
    const oldPath = await TcpProxy.listen(port);
    try {
      proxy.redirect(oldPath.port);
      const client = drive({ certs });
      await client.says("cache moving/ → -", "lock moving-lock 9000 me → #", "add moving/n → 1");
      // After the first renewal, the client has all its connections.
      await outliveLease(kv, 4_000);
      proxy.targetPort = undefined;
      const before = proxy.connections;
      certificateFolder("client", authority.issue({ commonName: "admin" }), authority.cert, certs);
      await eventually("it tries to connect", () => proxy.connections > before || undefined);
      await client.says("add moving/n → 2");
      proxy.targetPort = port;
      await eventually("the old connections are closed", () => !oldPath.hasOpenConnections || undefined);
      await client.says("add moving/n → 3", "held → true", "release → -");
      await repeatUntil(client, "cache-state moving/n", /^true 3$/);
    } finally {
      await oldPath.close();
    }
  },

  async "9.6: a connection that closes at any step of its handshake is retried"({ drive, secureServer }) {
    const { port, folder } = await secureServer();
    const certs = folder("admin");
    for (const step of HANDSHAKE_STEPS)
      await withBrokenHandshake(port, step, (address) =>
        drive({ certs }, [address]).says("put retried v → #"),
      );
  },

  async "9.6: closed handshakes are retried, however many there are"({ drive, secureServer }) {
    const { port, folder } = await secureServer();
    const put = (address: string): Promise<void> =>
      drive({ certs: folder("admin") }, [address]).says("put retried v → #");
    await withBrokenHandshake(port, "client finished", put, 12);
  },

  async "9.6: the error for a certificate from another CA mentions certificates"({ drive, secureServer }) {
    const { cluster, authority } = await secureServer();
    const foreign = new Authority("foreign");
    const own = foreign.issue({ commonName: "admin", keyUsages: "clientAuth" });
    const certs = certificateFolder("client", own, authority.cert + foreign.cert);
    const client = drive({ certs, timeoutMs: 3_000 }, cluster.addresses);
    await client.says("put k v → error UNAVAILABLE");
    await eventually("the error is logged", () => /certificate/.test(client.log) || undefined);
  },

  async "2.6: a client with a busy event loop keeps its lock through a failover"({
    drive,
    proxy,
    kv,
    secureServer,
  }) {
    const { port, folder } = await secureServer();
    proxy.redirect(port);
    const client = drive({ certs: folder("admin") }, addressesOf(proxy.port, port));
    await client.says("lock busy-loop 10000 me → #", "busy 400 → -");
    proxy.redirect(undefined);
    await Promise.all([client.says("add busy-sum → 1"), outliveLease(kv, 10_000)]);
    await client.says("held → true");
  },
};
