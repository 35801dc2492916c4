/** What NFS servers and simple instruments ask of a client, and a machine with several addresses of a server. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  boundTransport,
  boundUdp,
  parseAddress,
  RpcBindingError,
  RpcClient,
  RpcDeniedError,
  RpcServer,
  RpcTimeoutError,
  RpcTransportError,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { canShareWithSameUser } from "../../../src/oncrpc/udp/address-sockets.ts";
import { takePublicLock } from "../../../src/oncrpc/udp/public-lock.ts";
import { RpcbindServer } from "../../../src/rpcbind/index.ts";
import { concat, words } from "../../support/bytes.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";

const LACK = enterNamespaces();
const { prog, vers } = ECHO;
const LAST = 0x8000_0000;
const host = "127.0.0.1";

async function ping(rpc: RpcClient | RpcUdpClient) {
  try {
    await rpc.call(NULL, undefined);
    return rpc.local;
  } finally {
    rpc.close();
  }
}

testThatNeeds(
  LACK,
  "clients call from a reserved port, to a server that a port mapper in its process names",
  async () => {
    const server = new RpcServer({
      services: [echoService()],
      authenticate: ({ peer }) => (parseAddress(peer).port < 1024 ? AuthStat.AUTH_OK : AuthStat.AUTH_TOOWEAK),
    });
    const rpcbind = await RpcbindServer.start();
    const at = await server.listen();
    const unregister = rpcbind.register({ prog, vers, netid: "tcp", at });
    rpcbind.register({ prog, vers, netid: "udp", at: await server.listenUdp() });
    assert.throws(
      () => rpcbind.register({ prog, vers, netid: "tcp", at: { host, port: 1 } }),
      /another address/,
    );
    assert.match(
      (await failureOfClass(RpcDeniedError, ping(new RpcClient(tcpTransport(at))))).message,
      "reservedPort",
    );
    const local = { reservedPort: true, localAddress: "127.0.0.9" };
    // So many at a time that some find their first port taken.
    const ends = await Promise.all(
      Array.from({ length: 60 }, () => [
        ping(new RpcClient(boundTransport({ host, prog, vers, ...local }))),
        ping(new RpcUdpClient(boundUdp({ host, prog, vers }), local)),
      ]).flat(),
    );
    assert.equal(
      ends.filter((end) => end?.host !== local.localAddress || end.port >= 1024),
      [],
    );
    unregister();
    const in6 = rpcbind.register({ prog, vers, netid: "tcp6", at: await server.listen({ host: "::1" }) });
    assert.is(
      (await ping(new RpcClient(boundTransport({ host: "localhost", prog, vers, reservedPort: true }))))
        ?.host,
      "::1",
    );
    in6();
    const gone = await failureOfClass(
      RpcTransportError,
      ping(new RpcClient(boundTransport({ host, prog, vers }))),
    );
    assert.instance(gone.cause, RpcBindingError);
    await Promise.all([server.close(), rpcbind.stop()]);
  },
);

/** A server that answers each chunk by hand. */
async function withDevice(
  answer: (socket: Socket, call: Buffer) => void,
  use: (port: number) => Promise<unknown>,
) {
  const device = createServer((socket) =>
    socket.on("error", () => {}).on("data", (call: Buffer) => answer(socket, call)),
  );
  await once(device.listen(0, host), "listening");
  await use((device.address() as AddressInfo).port).finally(() => device.close());
}

const reply = (call: Buffer, mark: number, ...rest: number[]) =>
  concat(words(mark + 20 + 4 * rest.length, call.readUInt32BE(4), 1, 0, 0, 0), words(...rest));

testThatNeeds(
  LACK,
  "port mappers that know only GETPORT are reached, however they end their answer",
  async () => {
    const server = new RpcServer({ services: [echoService()] });
    const { port } = await server.listen();
    for (const [mark, ...results] of [
      [LAST, port],
      [LAST, port, 0],
      [0, port],
    ])
      await withDevice(
        (socket, call) => call.readUInt32BE(20) === 2 && socket.write(reply(call, mark!, 0, ...results)),
        (rpcbindPort) => ping(new RpcClient(boundTransport({ host, prog, vers, rpcbindPort }))),
      );
    await server.close();
  },
);

testThatNeeds(
  LACK,
  "a device that never sets the last-fragment bit is named in the time-out, and reached by an option",
  () =>
    withDevice(
      (socket, call) => socket.write(reply(call, 0, 0)),
      async (port) => {
        const rpc = new RpcClient(tcpTransport({ host, port }));
        let message = "";
        // Until the fragment has come before the time is up.
        while (!message.includes("lastFragmentAfterBytes"))
          ({ message } = await failureOfClass(RpcTimeoutError, rpc.call(NULL, undefined, { timeoutMs: 50 })));
        rpc.close();
        await ping(new RpcClient(tcpTransport({ host, port }), { lastFragmentAfterBytes: 1 }));
      },
    ),
);

testThatNeeds(
  LACK,
  "a server on all addresses answers from the one that was called, and a client can accept another",
  async () => {
    const addresses = ["10.9.0.1", "10.9.0.2"];
    for (const command of [
      "link add one type veth peer name two",
      ...addresses.map((address) => `addr add ${address}/24 dev one`),
      "link set one up",
      "link set two up",
    ])
      execFileSync("ip", command.split(" "));
    // Node.js lists only running interfaces, and the kernel sets that flag in the background.
    await eventually("the interface runs", () => networkInterfaces()["one"]);
    const server = new RpcServer({ services: [echoService()] });
    const privileged = await server.listenUdp({ host: "0.0.0.0", port: 900 });
    const shared = await server.listenUdp({ host: "0.0.0.0" }, { oneSocket: false });
    for (const { port } of [privileged, shared]) {
      for (const address of addresses)
        await ping(new RpcUdpClient({ host: address, port }, { localAddress: host, anyAddress: false }));
      await failureOfClass(RpcTransportError, server.listenUdp({ host: "0.0.0.0", port }));
    }

    // By default, a port that any user may bind is not shared with other users.
    const alone = await server.listenUdp({ host: "0.0.0.0" });
    const other = createSocket({ type: "udp4", reuseAddr: true });
    assert.is((await once(other.bind(alone.port), "error"))[0].code, "EADDRINUSE");
    other.close();
    await ping(
      new RpcUdpClient({ host: addresses[1]!, port: alone.port }, { localAddress: host, anyAddress: true }),
    );
    await server.close();
  },
);

testThatNeeds(LACK, "a server follows a floating address that comes and goes", async () => {
  const ip = (command: string) => execFileSync("ip", command.split(" "));
  const socketsAt = (address: string) =>
    execFileSync("ss", ["-Huln"], { encoding: "utf8" })
      .split("\n")
      .filter((line) => line.includes(address)).length;
  const peers = new Set<string>();
  const server = new RpcServer({
    services: [echoService()],
    authenticate: ({ peer }) => {
      peers.add(parseAddress(peer).host);
      return AuthStat.AUTH_OK;
    },
  });
  const ports = [
    await server.listenUdp({ host: "0.0.0.0" }, { oneSocket: false }),
    await server.listenUdp({ host: "::" }, { oneSocket: false }),
  ];
  if (canShareWithSameUser()) ports.push(await server.listenUdp({ host: "0.0.0.0" }));
  await server.listenUdp({ host: "0.0.0.0" }, { oneSocket: true });

  for (const address of ["10.8.0.1", "10.8.0.2"]) ip(`addr add ${address}/32 dev lo`);
  await eventually("the address has its sockets", () => socketsAt("10.8.0.2") === ports.length);
  for (const { port } of ports) {
    await ping(new RpcUdpClient({ host: "10.8.0.2", port }, { localAddress: host, anyAddress: false }));
    await failureOfClass(RpcTransportError, server.listenUdp({ host: "0.0.0.0", port }));
  }
  assert.equal([...peers], [host]);

  // The sockets of a former address are kept, until many more addresses have come and gone.
  const ping2 = () =>
    ping(new RpcUdpClient({ ...ports[0]!, host: "10.8.0.2" }, { localAddress: host, anyAddress: false }));
  ip("addr del 10.8.0.2/32 dev lo");
  const many = Array.from({ length: 20 }, (_, at) => `10.7.0.${at + 10}`);
  for (const address of many) ip(`addr add ${address}/32 dev lo`);
  await eventually("the new addresses have sockets", () => socketsAt("10.7.0.") === 20 * ports.length);
  ip("addr add 10.8.0.2/32 dev lo");
  await ping2();
  for (const address of many) ip(`addr del ${address}/32 dev lo`);
  ip("addr add 10.6.0.1/32 dev lo");
  await eventually("the oldest sockets are closed", () => socketsAt("10.7.0.") === 16 * ports.length);
  await server.close();
  await eventually("all sockets are closed", () => socketsAt("10.") === 0);
});

testThatNeeds(LACK, "a server keeps its port to itself while another one is about to share it", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const release = await takePublicLock("udp-port-7100", 0);
  const listening = server.listenUdp({ host: "0.0.0.0", port: 7100 }, { oneSocket: false });
  await eventually("the port is bound", () => execFileSync("ss", ["-Huln"]).includes(":7100"));
  const other = createSocket({ type: "udp4", reuseAddr: true });
  const refused = await failureOfClass(Error, once(other.bind(7100), "listening"));
  other.close();
  assert.match(refused.message, "EADDRINUSE");
  release();
  await ping(new RpcUdpClient({ host, port: (await listening).port }));
  await server.close();
});

test.run();
