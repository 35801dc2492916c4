// test-mostly-waits
/** Durations are checked only against lower bounds, which a busy machine cannot break. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { start } from "../child-programs.ts";
import { eventually } from "../eventually.ts";
import { enterNamespaces } from "../namespaces.ts";
import { testThatNeeds } from "../needs.ts";
import { lackOfRouter } from "./router.ts";
import { type VirtualHost, VirtualNetwork } from "./virtual-network.ts";

const PORT = 9000;
const ECHO = `require("node:net")
  .createServer((socket) => socket.on("error", () => {}).pipe(socket))
  .listen(${PORT}, process.argv[1]);`;

const lack = enterNamespaces() ?? lackOfRouter();
let network: VirtualNetwork;

function open(host: VirtualHost): Promise<Socket> {
  return eventually("the host accepts a connection", async () => {
    const socket = connect(PORT, host.address).resume().unref();
    await once(socket, "connect");
    return socket.on("error", () => {});
  });
}

/** Returns how long the bytes took to come back. */
async function echoMs(socket: Socket, bytes: number = 1): Promise<number> {
  const startMs = performance.now();
  socket.write(Buffer.alloc(bytes));
  while (socket.bytesRead < socket.bytesWritten) await once(socket, "data");
  return performance.now() - startMs;
}

function testWithEcho(name: string, body: (host: VirtualHost, socket: Socket) => Promise<void>): void {
  testThatNeeds(lack, name, async () => {
    network ??= new VirtualNetwork();
    const host = network.addHosts(1)[0]!;
    const echo = start([...host.wrapper, process.execPath, "-e", ECHO, host.address]);
    try {
      await body(host, await open(host));
    } finally {
      echo.process.kill("SIGKILL");
    }
  });
}

testWithEcho("a link delays packets and limits their rate", async (host, socket) => {
  network.shapeLinks([network.clients, host], { rttMs: 200 });
  assert.ok((await echoMs(socket)) >= 200);
  network.shapeLinks([network.clients, host], { rttMs: 0, mbit: 2 });
  assert.ok((await echoMs(socket, 100_000)) >= 400);
  assert.ok(host.bytesFrom(network.clients) > 100_000);
});

testWithEcho("a cut loses the packets of one direction until it is undone", async (host, socket) => {
  const undo = network.clients.loseFrom(host);
  socket.write("?");
  await eventually("TCP retransmits the byte", () => host.bytesFrom(network.clients) > 1 || undefined);
  assert.is(socket.bytesRead, 0);
  undo();
  await echoMs(socket);
});

testWithEcho("a lossy link drops packets, which TCP retransmits", async (host, socket) => {
  const undo = network.shapeLinks([network.clients, host], { rttMs: 0, lossPercent: 100 });
  socket.write("?");
  assert.is(host.bytesFrom(network.clients), 0);
  undo();
  await echoMs(socket);
});

testWithEcho("a dropped connection stays open and silent, and a new one works", async (host, socket) => {
  network.dropConnections([network.clients, host]);
  socket.write("?");
  await echoMs(await open(host), 100_000);
  assert.is(socket.bytesRead, 0);
  assert.is(socket.readyState, "open");
});

test.run();
