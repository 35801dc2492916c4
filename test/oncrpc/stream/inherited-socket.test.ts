import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { closeSync, linkSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcClient,
  RpcServer,
  RpcTransportError,
  RpcUdpClient,
  tcpTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { descriptorOf } from "../../support/descriptor.ts";
import { NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const PROGRAM = new URL("./inheriting-program.ts", import.meta.url);

test("a server listens on inherited TCP, UDP and Unix-domain sockets", async () => {
  const directory = mkdtempSync(join(tmpdir(), "inherited-"));
  const path = join(directory, "echo");
  const sockets = [
    createServer().listen(0, "127.0.0.1"),
    createSocket("udp4").bind(0, "127.0.0.1"),
    createServer().listen(`${path}.original`),
  ];
  await Promise.all(sockets.map((socket) => once(socket, "listening")));
  // Closing this process's copy of the socket removes its original name.
  linkSync(`${path}.original`, path);
  const child = spawn(process.execPath, [...loaderFlags(PROGRAM), fileURLToPath(PROGRAM)], {
    stdio: ["ignore", "pipe", "inherit", ...sockets.map(descriptorOf)],
  });
  for (const socket of sockets) socket.close();
  try {
    const { tcp, udp } = JSON.parse(String(await once(child.stdout!, "data")));
    for (const client of [
      new RpcClient(tcpTransport(tcp)),
      new RpcUdpClient(udp),
      new RpcClient(unixTransport(path)),
    ]) {
      await client.call(NULL, undefined);
      client.close();
    }
  } finally {
    child.kill();
    rmSync(directory, { recursive: true });
  }
});

test("a descriptor that is not a socket is rejected with its number", async () => {
  const server = new RpcServer({ services: [] });
  const file = openSync(PROGRAM, "r");
  for (const fd of [file, -1, Number.NaN, 2 ** 31]) {
    for (const method of ["listen", "listenUdp", "listenUnix"] as const) {
      const error = await failureOfClass(RpcTransportError, server[method]({ fd }));
      assert.is(error.code, "LISTEN_FAILED");
      assert.match(error.message, `descriptor ${fd}`);
    }
  }
  closeSync(file);
  await server.close();
});

test("closing a server closes its inherited sockets, so that the process ends", async () => {
  const sockets = [
    createServer().listen(0, "127.0.0.1"),
    createSocket("udp4").bind(0, "127.0.0.1"),
    createServer().listen(join(scratchDirectory(), "echo")),
  ];
  await Promise.all(sockets.map((socket) => once(socket, "listening")));
  const child = spawn(process.execPath, [...loaderFlags(PROGRAM), fileURLToPath(PROGRAM)], {
    stdio: ["ignore", "pipe", "inherit", ...sockets.map(descriptorOf)],
    timeout: 60_000,
  });
  for (const socket of sockets) socket.close();
  await once(child.stdout!, "data");
  child.kill("SIGUSR2");
  assert.equal(await once(child, "exit"), [0, null]);
});

test.run();
