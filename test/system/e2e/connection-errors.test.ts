// test-budget-s: 20
/** Real servers log an error in a connection, a handshake or an HTTP request, and go on. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates } from "../../../src/kv/index.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { withServers } from "../../support/real-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const SERVER = { altNames: "DNS:localhost,IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" };

/** A script to run before a server, in which `plant` makes a method of Node throw once. Returns its path. */
function planting(plants: string): string {
  const path = join(scratchDirectory(), "plants.cjs");
  const plant = `const plant = (where, prototype, method, isMeant = () => true) => {
    const real = prototype[method];
    prototype[method] = function (...args) {
      if (!isMeant(this)) return real.apply(this, args);
      prototype[method] = real;
      throw new Error("planted " + where);
    };
  };`;
  writeFileSync(path, plant + plants);
  return path;
}

const PLANTS = `
  const { TLSSocket } = require("node:tls");
  const { X509Certificate } = require("node:crypto");
  plant("in a caller's handshake", TLSSocket.prototype, "getCipher", (socket) => socket.server !== undefined);
  plant("in its own handshake", X509Certificate.prototype, "checkHost", () => /onConnectSecure/.test(new Error().stack));
  plant("in its own call", TLSSocket.prototype, "write", (socket) => !socket.server && socket.listenerCount("data") > 0);
  plant("in an HTTP answer", require("node:http").ServerResponse.prototype, "writeHead");
`;

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a cluster forms and serves although its connections throw",
  async () => {
    const authority = new Authority("Cluster");
    const ca = authority.cert;
    const certs = certificateFolder("server", authority.issue(SERVER), ca);
    const client = certificateFolder("client", authority.issue(), ca);
    await withServers(
      { size: 2, flags: [`--certs=${certs}`], nodeFlags: ["--require", planting(PLANTS)] },
      async (cluster) => {
        const [port] = await freePorts(1);
        const one = cluster.server(1);
        one.flags = [...one.flags, `--http=${port}`];
        for (const server of cluster.servers) {
          server.certs = client;
          server.start();
        }
        await cluster.leader();
        const probe = async (): Promise<unknown> => {
          const [response] = await once(
            get({ host: "127.0.0.1", port, path: "/livez", ca, agent: false }),
            "response",
          );
          return response.resume().statusCode;
        };
        await failureOf(probe());
        for (const where of ["a caller's handshake", "its own handshake", "its own call", "an HTTP answer"])
          await one.line(
            new RegExp(`: internal error in the connection with \\S+:\\d+: Error: planted in ${where}$`),
          );
        assert.is(await probe(), 200);

        // No fault of the program, but OpenSSL throws at it in the same places.
        certificateFolder("server", authority.issue({ ...SERVER, keyKind: "rsa:512" }), ca, certs);
        assert.is(await probe(), 200);
        await cluster.client({ transport: certificates(client) }).put("key", "value");
        await eventually(
          "the key is refused",
          () => /previous ones remain in use: .*key too small/.exec(one.stderr)?.[0],
        );
        assert.is(cluster.running.length, 2);
      },
    );
  },
);

testWithEtcd("an error in one connection does not stop a gateway", {}, async (etcd) => {
  const plants = planting(
    `plant("in a call", require("node:net").Socket.prototype, "write", (socket) => socket.server);`,
  );
  const gateway = await etcd.gateway([], { NODE_OPTIONS: `--require=${plants}` });
  await failureOf(gateway.stub.null());
  await gateway.says(/: internal error in the connection with \S+: Error: planted in a call/);
  await gateway.kv.put("key", "value");
});

test.run();
