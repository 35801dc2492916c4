import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { pmapV2Service, type RpcbV4Handlers, rpcbV4Service } from "../../../src/oncrpc/gen/rpcbind.ts";
import {
  boundTransport,
  boundUdp,
  connectRpcbind,
  type RpcAcceptedError,
  RpcBindingError,
  RpcClient,
  RpcServer,
  type RpcService,
  RpcTlsOptionsError,
  RpcTransportError,
  RpcUdpClient,
  serveRpc,
  toUniversalAddress,
} from "../../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../../src/rpcbind/index.ts";
import { ECHO, ECHO_PROG, ECHO_VERS, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { trusted } from "../../support/tls-echo.ts";
import { until } from "../../support/until.ts";

const HELLO = new TextEncoder().encode("hello");
const PROGRAM = { prog: ECHO_PROG, vers: ECHO_VERS };

/** Version 4 of an rpcbind that answers GETADDR alone. */
function lookups(getaddr: RpcbV4Handlers["getaddr"]): RpcService {
  const none = (): never => {
    throw new Error("not asked for in these tests");
  };
  return rpcbV4Service({
    null: () => undefined,
    set: none,
    unset: none,
    getaddr,
    dump: none,
    bcast: none,
    gettime: () => 1,
    uaddr2taddr: none,
    taddr2uaddr: none,
    getversaddr: none,
    indirect: none,
    getaddrlist: none,
    getstat: none,
  });
}

async function withServers(servers: readonly RpcServer[], run: () => Promise<void>): Promise<void> {
  try {
    await run();
  } finally {
    for (const server of servers) await server.close();
  }
}

async function echo(rpc: RpcClient | RpcUdpClient): Promise<string> {
  return Buffer.from(await rpc.call(ECHO, HELLO)).toString();
}

test("a program is found by the rpcbind of its host, anew for each connection", async () => {
  let port = 0;
  const asked: unknown[] = [];
  const rpcbind = new RpcServer({
    services: [
      lookups((args) => {
        asked.push(args);
        // Of a machine with several addresses: the one that answered counts.
        return toUniversalAddress({ host: "192.0.2.1", port });
      }),
    ],
  });
  const first = new RpcServer({ services: [echoService()] });
  const second = new RpcServer({ services: [echoService()] });
  await withServers([rpcbind, first, second], async () => {
    const { port: rpcbindPort } = await rpcbind.listen();
    port = (await first.listen()).port;
    const transport = boundTransport({ ...PROGRAM, host: "127.0.0.1", rpcbindPort });
    const rpc = new RpcClient(transport);
    assert.is(await echo(rpc), "hello");
    assert.is(await echo(rpc), "hello");
    assert.is(asked.length, 1);
    port = (await second.listen()).port;
    await first.close();
    await until(() => !rpc.connected, "the client sees that the first server has ended");
    assert.is(await echo(rpc), "hello");
    assert.is(asked.length, 2);
    rpc.close();
  });
  const { rProg, rVers, rNetid } = asked[0] as { rProg: number; rVers: number; rNetid: string };
  assert.equal([rProg, rVers, rNetid], [ECHO_PROG, ECHO_VERS, "tcp"]);
});

test("RFC 1833 §2.2.1: over IPv6 the program is asked for, and found, on tcp6", async () => {
  const netids: string[] = [];
  let port = 0;
  const rpcbind = new RpcServer({
    services: [
      lookups(({ rNetid }) => {
        netids.push(rNetid);
        return toUniversalAddress({ host: "::", port });
      }),
    ],
  });
  const server = new RpcServer({ services: [echoService()] });
  await withServers([rpcbind, server], async () => {
    const { port: rpcbindPort } = await rpcbind.listen({ host: "::1" });
    port = (await server.listen({ host: "::1" })).port;
    const rpc = new RpcClient(boundTransport({ ...PROGRAM, host: "::1", rpcbindPort }));
    assert.is(await echo(rpc), "hello");
    rpc.close();
  });
  assert.equal(netids, ["tcp6"]);
});

test("a stale TCP registration in one address family does not hide the server in the other", async () => {
  const [rpcbindPort, stalePort] = await freePorts(2);
  const server = new RpcServer({ services: [echoService()] });
  const live = await server.listen({ host: "::1" });
  const stale = { host: "127.0.0.1", port: stalePort! };
  const rpcbind = new RpcServer({
    services: [lookups(({ rNetid }) => toUniversalAddress(rNetid === "tcp" ? stale : live))],
  });
  await withServers([rpcbind, server], async () => {
    for (const { host } of [stale, live]) await rpcbind.listen({ host, port: rpcbindPort! });
    const rpc = new RpcClient(boundTransport({ ...PROGRAM, host: "localhost", rpcbindPort: rpcbindPort! }));
    assert.is(await echo(rpc).finally(() => rpc.close()), "hello");
  });
});

for (const [title, answered] of [
  ["a stale UDP registration in one address family does not hide the server in the other", ["udp6", "udp"]],
  ["a UDP lookup succeeds although rpcbind is silent in one address family", ["udp"]],
] as const)
  test(title, async () => {
    const [rpcbindPort, stalePort] = await freePorts(2);
    const server = new RpcServer({ services: [echoService()] });
    const addresses = { udp: await server.listenUdp(), udp6: { host: "::1", port: stalePort! } };
    const replies = new Map<string, (address: string) => void>();
    const rpcbind = new RpcServer({
      services: [lookups(({ rNetid }) => new Promise((resolve) => replies.set(rNetid, resolve)))],
    });
    await withServers([rpcbind, server], async () => {
      for (const { host } of Object.values(addresses)) await rpcbind.listenUdp({ host, port: rpcbindPort! });
      const rpc = new RpcUdpClient(boundUdp({ ...PROGRAM, rpcbindPort: rpcbindPort! }));
      const result = echo(rpc).catch((error: Error) => error.message);
      await until(() => replies.size === 2, "both lookups have arrived");
      for (const netid of answered) replies.get(netid)!(toUniversalAddress(addresses[netid]));
      const text = await result;
      rpc.close();
      for (const reply of replies.values()) reply("");
      assert.is(text, "hello");
    });
  });

test("a port mapper will do", async () => {
  let port = 0;
  const none = (): never => {
    throw new Error("not asked for");
  };
  const rpcbind = new RpcServer({
    services: [
      pmapV2Service({ null: none, set: none, unset: none, getport: () => port, dump: none, callit: none }),
    ],
  });
  const server = new RpcServer({ services: [echoService()] });
  await withServers([rpcbind, server], async () => {
    const { port: rpcbindPort } = await rpcbind.listen();
    port = (await server.listen()).port;
    const rpc = new RpcClient(boundTransport({ ...PROGRAM, host: "localhost", rpcbindPort }));
    assert.is(await echo(rpc), "hello");
    rpc.close();
  });
});

test("without a host, a program is found on the Unix-domain sockets of this machine", async () => {
  const directory = scratchDirectory();
  const rpcbindSocket = join(directory, "rpcbind.sock");
  const path = join(directory, "echo.sock");
  const rpcbind = new RpcServer({ services: [lookups(({ rNetid }) => (rNetid === "local" ? path : ""))] });
  const server = new RpcServer({ services: [echoService()] });
  await withServers([rpcbind, server], async () => {
    await rpcbind.listenUnix(rpcbindSocket);
    await server.listenUnix(path);
    const rpc = new RpcClient(boundTransport({ ...PROGRAM, rpcbindSocket }));
    assert.is(await echo(rpc), "hello");
    rpc.close();
  });
});

test("what is not registered, or not where it is looked for, is said to be so", async () => {
  const directory = scratchDirectory();
  const rpcbindSocket = join(directory, "rpcbind.sock");
  let address = "";
  const rpcbind = new RpcServer({ services: [lookups(() => address)] });
  await withServers([rpcbind], async () => {
    const { port: rpcbindPort } = await rpcbind.listen();
    await rpcbind.listenUnix(rpcbindSocket);
    for (const [answer, target, where] of [
      ["", { host: "127.0.0.1", rpcbindPort }, `127.0.0.1:${rpcbindPort}`],
      ["/run/echo.sock", { host: "127.0.0.1", rpcbindPort }, `127.0.0.1:${rpcbindPort}`],
      ["", { rpcbindSocket }, rpcbindSocket],
      ["127.0.0.1.35.41", { rpcbindSocket }, rpcbindSocket],
    ] as const) {
      address = answer;
      const rpc = new RpcClient(boundTransport({ ...PROGRAM, ...target }));
      const error = await failureOfClass(RpcTransportError, rpc.connect());
      assert.is(error.code, "CONNECT_FAILED");
      assert.instance(error.cause, RpcBindingError);
      assert.is(
        error.message,
        `program ${ECHO_PROG} version ${ECHO_VERS} is not registered with the rpcbind at ${where}`,
      );
      rpc.close();
    }
  });
});

test("where there is no rpcbind, the error names what was tried", async () => {
  const [port] = await freePorts(1);
  const socketPath = join(scratchDirectory(), "rpcbind.sock");
  const rpc = new RpcClient(boundTransport({ ...PROGRAM, host: "127.0.0.1", rpcbindPort: port! }));
  const error = await failureOfClass(RpcTransportError, rpc.connect());
  assert.is(
    error.message,
    `cannot connect to program ${ECHO_PROG} version ${ECHO_VERS} on 127.0.0.1: the rpcbind at 127.0.0.1:${port}: connection refused (ECONNREFUSED)`,
  );
  rpc.close();
  const local = new RpcClient(boundTransport({ ...PROGRAM, rpcbindSocket: socketPath }));
  assert.is(
    (await failureOfClass(RpcTransportError, local.connect())).message,
    `cannot connect to program ${ECHO_PROG} version ${ECHO_VERS} on this machine: the rpcbind at ${socketPath}: no such file or directory (ENOENT)`,
  );
  local.close();
  const both = await failureOfClass(RpcTransportError, connectRpcbind({ port: port!, socketPath }));
  assert.is(
    both.message,
    `no rpcbind on this machine: ${socketPath}: no such file or directory (ENOENT); localhost:${port}: connection refused (ECONNREFUSED)`,
  );
});

test("a program that is not where rpcbind has it is said to be looked for there", async () => {
  const directory = scratchDirectory();
  const rpcbindSocket = join(directory, "rpcbind.sock");
  const [port] = await freePorts(1);
  const path = join(directory, "echo.sock");
  const address = toUniversalAddress({ host: "127.0.0.1", port: port! });
  const rpcbind = new RpcServer({
    services: [lookups(({ rNetid }) => (rNetid === "local" ? path : address))],
  });
  await withServers([rpcbind], async () => {
    const { port: rpcbindPort } = await rpcbind.listen();
    await rpcbind.listenUnix(rpcbindSocket);
    for (const [target, where] of [
      [{ host: "127.0.0.1", rpcbindPort }, `on 127.0.0.1: at 127.0.0.1:${port}, the port`],
      [{ rpcbindSocket }, `on this machine: at ${path}, the address`],
    ] as const) {
      const rpc = new RpcClient(boundTransport({ ...PROGRAM, ...target }));
      const { message } = await failureOfClass(RpcTransportError, rpc.connect());
      assert.match(message, `${where} registered with rpcbind: `);
      rpc.close();
    }
  });
});

test("something that is no rpcbind at all says so", async () => {
  const server = new RpcServer({ services: [echoService()] });
  await withServers([server], async () => {
    const { port: rpcbindPort } = await server.listen();
    const rpc = new RpcClient(boundTransport({ ...PROGRAM, host: "127.0.0.1", rpcbindPort }));
    const { cause } = await failureOfClass(RpcTransportError, rpc.connect());
    assert.is((cause as RpcAcceptedError).code, "PROG_UNAVAIL");
    rpc.close();
  });
});

test("this machine's rpcbind is reached over its socket, or else over TCP; another one over TCP", async () => {
  const socketPath = join(scratchDirectory(), "rpcbind.sock");
  const kinds: string[] = [];
  const rpcbind = new RpcServer({
    services: [
      lookups((_args, { transport }) => {
        kinds.push(transport);
        return "";
      }),
    ],
  });
  await withServers([rpcbind], async () => {
    const { port } = await rpcbind.listen();
    const askOnce = async (address: Parameters<typeof connectRpcbind>[0]): Promise<void> => {
      const connection = await connectRpcbind(address);
      assert.is(await connection.getAddr({ ...PROGRAM, netid: "tcp" }), undefined);
      connection.close();
    };
    await askOnce({ port, socketPath });
    await rpcbind.listenUnix(socketPath);
    await askOnce({ port, socketPath });
    await askOnce({ host: "127.0.0.1", port, socketPath });
    await askOnce({ host: "127.0.0.1", port: 1, socketPath });
  });
  assert.equal(kinds, ["tcp", "unix", "unix", "unix"]);
});

test("a service with TLS is called through rpcbind, and its certificate must be for the host's name", async () => {
  await using mapper = await RpcbindServer.start({ hosts: ["127.0.0.1"], port: 0 });
  await using _running = await serveRpc({
    services: [echoService()],
    host: "127.0.0.1",
    rpcbind: { port: mapper.port },
    closeOnSignals: false,
    tls: trusted().issue({ commonName: "server", altNames: "DNS:localhost" }),
  });
  const target = { ...PROGRAM, rpcbindPort: mapper.port, tls: { ca: trusted().cert } };
  await using byName = new RpcClient(boundTransport({ ...target, host: "localhost" }));
  assert.is(await echo(byName), "hello");
  assert.ok(byName.tls);
  await using byAddress = new RpcClient(boundTransport({ ...target, host: "127.0.0.1" }));
  assert.is((await failureOfClass(RpcTransportError, echo(byAddress))).code, "TLS_FAILED");
  assert.throws(
    () => boundTransport({ ...target, tls: { ca: "no certificate" } }),
    (error: unknown) => error instanceof RpcTlsOptionsError,
  );
  assert.throws(
    () => boundTransport({ ...target, tls: { caFile: "ca.crt" } as never }),
    /unknown option tls.caFile/,
  );
});

test.run();
