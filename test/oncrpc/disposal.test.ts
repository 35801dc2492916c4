/** `await using` closes the toolkit's clients, servers and registrations. */
import * as fs from "node:fs/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromPromises, serveNfs } from "../../src/nfs/index.ts";
import {
  connectRpcbind,
  type HostPort,
  RpcCancelledError,
  RpcClient,
  RpcServer,
  RpcTransportError,
  RpcUdpClient,
  registerWithRpcbind,
  serveRpc,
  tcpTransport,
} from "../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../src/rpcbind/index.ts";
import { ECHO, echoService, NULL } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const services = [echoService()];
const host = "127.0.0.1";

async function dispose(resource: AsyncDisposable): Promise<void> {
  await using _ = resource;
}

async function assertStops(server: AsyncDisposable, address: HostPort): Promise<void> {
  await dispose(server);
  await using client = new RpcClient(tcpTransport(address));
  assert.is((await failureOfClass(RpcTransportError, client.connect())).code, "CONNECT_FAILED");
}

test("servers stop listening", async () => {
  const server = new RpcServer({ services });
  await assertStops(server, await server.listen());
  const running = await serveRpc({ services, host, rpcbind: false });
  await assertStops(running, running.tcp!);
  const rpcbind = await RpcbindServer.start({ port: 0 });
  await assertStops(rpcbind, { host, port: rpcbind.port });
  const nfs = await serveNfs(await fromPromises(fs, scratchDirectory()));
  await assertStops(nfs, nfs);
});

test("clients reject later calls", async () => {
  await using server = new RpcServer({ services });
  for (const client of [
    new RpcClient(tcpTransport(await server.listen())),
    new RpcUdpClient(await server.listenUdp()),
  ]) {
    await client.call(NULL, undefined, { signal: undefined, timeoutMs: undefined });
    await dispose(client);
    await failureOfClass(RpcCancelledError, client.call(NULL, undefined));
  }
});

test("a registration is removed, and a connection to rpcbind is closed", async () => {
  await using server = await RpcbindServer.start({ port: 0 });
  const address = { host, port: server.port };
  const program = { prog: ECHO.prog, vers: ECHO.vers, netid: "tcp" };
  const registration = await registerWithRpcbind([{ ...program, at: { host, port: 9001 } }], address);
  const rpcbind = await connectRpcbind(address);
  assert.is(await rpcbind.getPort(program), 9001);
  await dispose(registration);
  assert.is(await rpcbind.getPort(program), undefined);
  await dispose(rpcbind);
  await failureOfClass(RpcCancelledError, rpcbind.dump());
});

test.run();
