// test-alone
/** `rpcjson-ts call` with TLS and with Kerberos. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { calcV1Service } from "../../examples/calculator/calc.ts";
import { type CallFlags, connect } from "../../src/cli/rpcjson-ts/connect.ts";
import { Failure } from "../../src/cli/rpcjson-ts/failure.ts";
import { Gssapi } from "../../src/gssapi/index.ts";
import { Schema } from "../../src/json/index.ts";
import { type CallContext, RpcServer } from "../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../src/rpcbind/index.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../support/certificates.ts";
import { ROOT } from "../support/child-programs.ts";
import { failureOfClass } from "../support/failure.ts";
import { joinRealm, MISSING_KERBEROS, SERVICE, USER } from "../support/kdc.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { loopback, trusted } from "../support/tls-echo.ts";

const ADD = new Schema(readFileSync(join(ROOT, "examples", "calculator", "calc.x"), "utf8")).procedure(
  "CALC_ADD",
);
const SUM = { ok: true, value: 42 };

async function add(server: string, flags: Partial<CallFlags>): Promise<unknown> {
  const { caller, close } = await connect(server, ADD, { timeoutMs: 60_000, limitMib: 1, ...flags }, {});
  return caller.call(ADD, { left: 40, right: 2 }).finally(close);
}

let lastCall: Pick<CallContext, "tls" | "credential" | "gss">;
const service = calcV1Service({
  add({ left, right }, { tls, credential, gss }) {
    lastCall = { tls, credential, gss };
    return { ok: true, value: left + right };
  },
});

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a call over TLS finds its port with rpcbind, and has the given certificate and groups",
  async () => {
    const { cert, key } = loopback();
    const server = new RpcServer({ services: [service], tls: { cert, key, ca: trusted().cert } });
    const rpcbind = await RpcbindServer.start({ port: 0 });
    try {
      rpcbind.register({ ...service, netid: "tcp", at: await server.listen() });
      const { certFile, keyFile } = trusted().issue({ commonName: "alice" });
      const tls = { ca: trusted().certFile, cert: certFile, key: keyFile };
      assert.equal(await add("127.0.0.1", { rpcbindPort: rpcbind.port, ...tls, gids: [7, 8] }), SUM);
      const { credential } = lastCall;
      assert.is(lastCall.tls?.peerCertificate?.subject, "CN=alice");
      assert.equal(credential.flavor === "sys" && credential.gids, [7, 8]);

      const missing = await failureOfClass(
        Failure,
        add(`127.0.0.1:${server.address!.port}`, { ca: `${certFile}.missing` }),
      );
      assert.is(missing.exit, 2);
      assert.match(missing.message, `cannot read ${certFile}.missing: `);
    } finally {
      await Promise.all([server.close(), rpcbind.stop()]);
    }
  },
);

testThatNeeds(
  lackOf(MISSING_KERBEROS),
  "--auth krb5p calls as the user who has logged in, with privacy",
  async () => {
    const kdc = await joinRealm();
    const gss = await Gssapi.load();
    const server = new RpcServer({ services: [service], gss: { accept: () => gss.accept() } });
    try {
      const { port } = await server.listen();
      assert.equal(await add(`127.0.0.1:${port}`, { auth: "krb5p", service: SERVICE }), SUM);
      assert.equal(lastCall.gss, { principal: USER, protection: "privacy" });
    } finally {
      await server.close();
      kdc.process.kill();
      await kdc.ended;
    }
  },
);

test.run();
