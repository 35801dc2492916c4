/** Every function of the toolkit that takes options rejects an option that it does not have. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Schema } from "../../src/json/index.ts";
import { certificates } from "../../src/kv/index.ts";
import {
  AuthStat,
  authSys,
  boundTransport,
  boundUdp,
  broadcast,
  connectRpcbind,
  GssCaller,
  interceptCaller,
  memoryStreamPair,
  RecordReader,
  RpcbindClient,
  RpcClient,
  RpcDeniedError,
  RpcServer,
  RpcUdpClient,
  rpcbindTransport,
  serveRpc,
  tcpTransport,
  tlsTransport,
  unixTransport,
} from "../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../src/rpcbind/index.ts";
import { compile } from "../../src/rpcgen/index.ts";
import { XdrReader } from "../../src/xdr/index.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../support/certificates.ts";
import { ECHO, echoService } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { loopback, TlsEcho } from "../support/tls-echo.ts";

const services = [echoService()];
const PROGRAM = { prog: ECHO.prog, vers: ECHO.vers };
const DATA = Buffer.from("a");
const UNKNOWN: object = { checkServerIdentity: () => {} };

async function assertAllReject(receivers: Record<string, (options: object) => unknown>): Promise<void> {
  for (const [name, receive] of Object.entries(receivers)) {
    const outcome = await Promise.try(receive, UNKNOWN).then(() => "accepted", String);
    assert.match(outcome, /^TypeError: unknown option (\w+\.)?checkServerIdentity;/, `${name}: ${outcome}`);
  }
}

test("clients, transports and calls reject an unknown option before they connect", async () => {
  const server = new RpcServer({ services });
  const at = await server.listen();
  const rpc = new RpcClient(tcpTransport(at));
  const udp = new RpcUdpClient(await server.listenUdp());
  const gss = new GssCaller(rpc, { ...PROGRAM, initiate: () => assert.unreachable() as never });
  const intercepted = interceptCaller(rpc, (call, next) => next(call));
  await assertAllReject({
    RpcClient: (options) => new RpcClient(tcpTransport(at), options),
    backoff: (backoff) => new RpcClient(tcpTransport(at), { backoff }),
    xdr: (xdr) => new RpcClient(tcpTransport(at), { xdr }),
    RpcUdpClient: (options) => new RpcUdpClient(at, options),
    retransmission: (retransmission) => new RpcUdpClient(at, { retransmission }),
    "a UDP address": (options) => new RpcUdpClient({ ...at, ...options }),
    "a TCP address": (options) => tcpTransport({ ...at, ...options }),
    "a TLS address": (options) => tlsTransport({ ...at, ...options }, PROGRAM),
    tcpTransport: (options) => tcpTransport(at, options),
    tlsTransport: (options) => tlsTransport(at, { ...PROGRAM, ...options }),
    unixTransport: (options) => Reflect.apply(unixTransport, undefined, ["socket", options]),
    certificates: (options) => Reflect.apply(certificates, undefined, ["directory", options]),
    boundTransport: (options) => boundTransport({ ...PROGRAM, ...options }),
    boundUdp: (options) => boundUdp({ ...PROGRAM, ...options }),
    rpcbindTransport: (options) => rpcbindTransport(options),
    connectRpcbind: (options) => connectRpcbind(at, options),
    RpcbindClient: (options) => new RpcbindClient(rpc, options),
    broadcast: (options) => broadcast(ECHO, DATA, { addresses: [at.host], port: at.port, ...options }).next(),
    GssCaller: (options) =>
      new GssCaller(rpc, { ...PROGRAM, initiate: () => undefined as never, ...options }),
    authSys: (options) => authSys(options),
  });
  for (const caller of [rpc, udp, gss, intercepted]) {
    await assertAllReject({
      call: (options) => caller.call(ECHO, DATA, options),
      send: (options) => caller.send(ECHO, DATA, options),
    });
    await failureOfClass(TypeError, caller.send(ECHO, DATA, { timeoutMs: 1 } as object));
  }
  assert.is(rpc.state, "idle");
  udp.close();
  await server.close();
});

test("servers reject an unknown option, also within their options", async () => {
  const server = new RpcServer({ services });
  const local = { services, host: "127.0.0.1", rpcbind: false } as const;
  await assertAllReject({
    RpcServer: (options) => new RpcServer({ services, ...options }),
    limits: (limits) => new RpcServer({ services, limits }),
    tls: (tls) => new RpcServer({ services, tls }),
    gss: (options) => new RpcServer({ services, gss: { accept: () => undefined as never, ...options } }),
    listen: (options) => server.listen(options),
    listenUdp: (options) => server.listenUdp({}, options),
    duplicateCache: (duplicateCache) => server.listenUdp({}, { duplicateCache }),
    serve: (options) => server.serve(memoryStreamPair()[0], options),
    serveRpc: (options) => serveRpc({ ...local, ...options }),
    udp: (udp) => serveRpc({ ...local, udp }),
    RpcbindServer: (options) =>
      RpcbindServer.start({ port: 0, socketPath: `${scratchDirectory()}/socket`, ...options }),
  });
  await server.close();
});

test("readers and compilers reject an unknown option", () =>
  assertAllReject({
    XdrReader: (options) => new XdrReader(DATA, options),
    RecordReader: (options) => new RecordReader(options),
    memoryStreamPair: (options) => memoryStreamPair(options),
    compile: (options) => compile("const A = 1;", options),
    Schema: (options) => new Schema("const A = 1;", options),
  }));

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "a new TLS identity cannot change other options", () =>
  TlsEcho.serve(({ server }) =>
    assertAllReject({ setTls: (options) => server.setTls({ ...loopback(), ...options }) }),
  ),
);

test("the message lists the public options, and an undefined field is no option", () => {
  assert.throws(
    () => new RecordReader({ limit: 1 } as object),
    /^unknown option limit; the options are recordLimitBytes, fragmentsLimit, lastFragmentAfterBytes$/,
  );
  assert.not.throws(() => new RecordReader({ limit: undefined } as object));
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
    const error = await failureOfClass(RpcDeniedError, client.call(ECHO, DATA));
    assert.is(error.authStat, AuthStat.AUTH_TOOWEAK);
  } finally {
    client.close();
    await server.close();
  }
});

test.run();
