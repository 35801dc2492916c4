/** A security option that has no effect causes a warning, and a program's own fields cause none. */
// test-alone
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, KvClient } from "../../src/kv/index.ts";
import {
  AuthStat,
  boundTransport,
  boundUdp,
  broadcast,
  GssCaller,
  memoryStreamPair,
  RpcClient,
  RpcDeniedError,
  RpcServer,
  RpcUdpClient,
  rpcbindTransport,
  tcpTransport,
  tlsTransport,
  unixTransport,
} from "../../src/oncrpc/index.ts";
import { CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../support/certificates.ts";
import { ECHO, echoService } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { optionWarningsOf } from "../support/option-warnings.ts";
import { loopback, trusted } from "../support/tls-echo.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
/** No test connects to this address. */
const ADDRESS = { host: "127.0.0.1", port: 1 };
const PROGRAM = { prog: ECHO.prog, vers: ECHO.vers };
const services = [echoService()];
const unused = (): never => assert.unreachable() as never;

async function withServer(options: object, use: (server: RpcServer) => unknown = () => {}): Promise<void> {
  const server = new RpcServer({ services, ...options });
  try {
    await use(server);
  } finally {
    await server.close();
  }
}

/** Each function passes further fields to the receiver of that name. */
const RECEIVERS: Record<string, (fields: object) => unknown> = {
  RpcServer: (fields) => withServer(fields),
  tls: (fields) => withServer({ tls: { ...loopback(), ...fields } }),
  gss: (fields) => withServer({ gss: { accept: unused, ...fields } }),
  "a TLS renewal": (fields) =>
    withServer({ tls: loopback() }, (server) => server.setTls({ ...loopback(), ...fields })),
  listen: (fields) => withServer({}, (server) => server.listen(fields)),
  listenUdp: (fields) => withServer({}, (server) => server.listenUdp({}, fields)),
  serve: (fields) => withServer({}, (server) => server.serve(memoryStreamPair()[0], fields)?.finish()),
  RpcClient: (fields) => new RpcClient(tcpTransport(ADDRESS), fields).close(),
  RpcUdpClient: (fields) => new RpcUdpClient(ADDRESS, fields).close(),
  tcpTransport: (fields) => tcpTransport({ ...ADDRESS, ...fields }),
  unixTransport: (fields) => Reflect.apply(unixTransport, undefined, ["socket", fields]),
  tlsTransport: (fields) => tlsTransport(ADDRESS, { ...PROGRAM, ...fields }),
  "the address of tlsTransport": (fields) => tlsTransport({ ...ADDRESS, ...fields }, PROGRAM),
  boundTransport: (fields) => boundTransport({ ...PROGRAM, ...fields }),
  boundUdp: (fields) => boundUdp({ ...PROGRAM, ...fields }),
  "the address of an rpcbind": (fields) => rpcbindTransport(fields),
  "a broadcast": (fields) =>
    withServer({}, async (server) => {
      const { host, port } = await server.listenUdp();
      for await (const _ of broadcast(ECHO, Buffer.from("a"), { addresses: [host], port, ...fields })) break;
    }),
  GssCaller: (fields) =>
    new GssCaller({ call: unused, send: unused } as never, { ...PROGRAM, initiate: unused, ...fields }),
  KvClient: (fields) => new KvClient({ servers: ["127.0.0.1:1"], ...fields }).close(),
  certificates: (fields) =>
    Reflect.apply(certificates, undefined, [
      certificateFolder("client", trusted().issue(), trusted().cert),
      fields,
    ]),
};

async function warnsOnce(receiver: string, fields: object, advice: RegExp = /./): Promise<void> {
  const warnings = await optionWarningsOf(async () => {
    await RECEIVERS[receiver]!(fields);
    await RECEIVERS[receiver]!(fields);
  });
  assert.equal(
    warnings.map((text) => text.split(";")[0]),
    Object.keys(fields).map((name) => `${receiver} ignores the option ${name}`),
  );
  for (const text of warnings) assert.match(text, advice);
}

testThatNeeds(LACK, "a program's own fields, and options that are turned off, cause no warning", async () => {
  const own = {
    name: "a",
    label: "b",
    mode: "fast",
    minVersion: undefined,

    ssl: false,
    pfx: null,
  };
  for (const [receiver, pass] of Object.entries(RECEIVERS))
    assert.equal(await optionWarningsOf(() => pass(own)), [], receiver);
  assert.equal(
    await optionWarningsOf(() => withServer({ key: "id", require: unused, minVersion: "2.1", timeout: 5 })),
    [],
  );
});

testThatNeeds(
  LACK,
  "options that are in effect may be repeated where an object serves two purposes",
  async () => {
    const warnings = await optionWarningsOf(async () => {
      const tls = { ...loopback(), ca: trusted().cert, requestCert: true, ciphers: "TLS_AES_128_GCM_SHA256" };
      const config = { ...tls, tls, port: 0 };
      await withServer(config, async (server) => {
        await server.listen(config);
        server.setTls(tls);
      });
      const options = { ...ADDRESS, ...PROGRAM, ca: trusted().cert, timeoutMs: 5 };
      new RpcClient(tlsTransport(options, options), options).close();
      const certs = certificateFolder("client", trusted().issue(), trusted().cert);
      await RECEIVERS["KvClient"]!({ certs, transport: certificates(certs) });
    });
    assert.equal(warnings, []);
  },
);

testThatNeeds(LACK, "every receiver of options reports an option that it has no use for, once", async () => {
  for (const receiver of Object.keys(RECEIVERS)) {
    await warnsOnce(receiver, { checkServerIdentity: () => {} });
    if (receiver !== "RpcServer")
      await warnsOnce(receiver, { tls: { ca: "text" } }, /; (TLS options go|for TLS)/);
  }
});

testThatNeeds(LACK, "an option at the wrong level or on the wrong side is reported", async () => {
  await warnsOnce("RpcServer", { cert: "text", ca: "text", crl: "text", minVersion: "TLSv1.3" });
  await warnsOnce("RpcServer", {
    require: true,
    requireTls: true,
    clientCertificates: "required",
    requestCert: true,
  });
  await warnsOnce("tls", { authenticate: () => 0, mode: "require", servername: "a" });
  await warnsOnce("tls", { sigalgs: "ed25519", handshakeTimeout: 5, ecdhCurve: "X25519", pfx: "text" });
  await warnsOnce("tlsTransport", { session: Buffer.alloc(1), host: "other", secureContext: {} });
  await warnsOnce("a TLS renewal", { requestCert: true, ciphers: "TLS_AES_128_GCM_SHA256" });
  await warnsOnce("gss", { protection: "privacy", keytab: "file" });
  await warnsOnce("KvClient", { certs: "directory", ca: "text" }, /transport: certificates/);
});

testThatNeeds(LACK, "a misspelled security option is reported with the right name", async () => {
  await warnsOnce("RpcServer", { TLS: {}, tsl: {} }, /did you mean tls\?/);
  await warnsOnce("RpcServer", { authenicate: () => 0, authorize: () => 0 }, /did you mean authenticate\?/);
  await warnsOnce(
    "tls",
    { clientCertificate: "required", client_certificates: "required" },
    /clientCertificates\?/,
  );
  await warnsOnce("tls", { required: true }, /did you mean require\?/);
  await warnsOnce("tlsTransport", { serverName: "a", crls: ["text"], caFile: "ca.crt" }, /did you mean/);
  await warnsOnce("RpcClient", { credentials: {} }, /did you mean credential\?/);
});

test("authenticate applies when it is a method of the options' class", async () => {
  class Options {
    readonly services = services;
    readonly #denial = AuthStat.AUTH_TOOWEAK;
    authenticate(): AuthStat {
      return this.#denial;
    }
  }
  const server = new RpcServer(new Options());
  const client = new RpcClient(tcpTransport(await server.listen()));
  try {
    const error = await failureOfClass(RpcDeniedError, client.call(ECHO, Buffer.from("a")));
    assert.is(error.authStat, AuthStat.AUTH_TOOWEAK);
  } finally {
    client.close();
    await server.close();
  }
});

test("a limit at the top level of a server's options causes a warning, unless limits sets it too", async () => {
  const options = { recordLimitBytes: 1, replyLimitBytes: 1, guestsLimit: 1, limits: { guestsLimit: 1 } };
  assert.equal(await optionWarningsOf(() => withServer(options)), [
    "RpcServer ignores the option recordLimitBytes; use limits: { recordLimitBytes }",
    "RpcServer ignores the option replyLimitBytes; it is an option of listenUdp",
  ]);
});

test.run();
