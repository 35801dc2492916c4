/** Servers that are closed, and connections that are finished, by the very handlers that answer on them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  memoryStreamPair,
  RpcClient,
  type RpcConnection,
  RpcServer,
  RpcTransportError,
  RpcUdpClient,
  streamTransport,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { turns, until } from "../../support/until.ts";

const A = bytes("61");

for (const transport of ["tcp", "udp"] as const)
  test(`close: a handler that closes its server over ${transport} is still answered for`, async () => {
    let closing: Promise<void> | undefined;
    const server = new RpcServer({
      services: [
        echoService((data) => {
          closing = server.close();
          return data;
        }),
      ],
    });
    const address = await (transport === "tcp" ? server.listen() : server.listenUdp());
    const client = transport === "tcp" ? new RpcClient(tcpTransport(address)) : new RpcUdpClient(address);
    assert.equal(await client.call(ECHO, A), A);
    await closing;
    client.close();
  });

/** A server whose handler does something with the connection before it answers, and a client of it. */
function pair(handle: (connection: RpcConnection) => void | Promise<void>): {
  client: RpcClient;
  server: RpcServer;
  far: RpcServer;
} {
  const [near, farEnd] = memoryStreamPair();
  const far = new RpcServer({ services: [echoService()] });
  const server = new RpcServer({
    services: [
      echoService(async (data) => {
        await handle(connection);
        return data;
      }),
    ],
  });
  const connection = server.serve(near) as RpcConnection;
  return { client: new RpcClient(streamTransport(farEnd)), server, far };
}

test("finish: a handler that finishes its connection is still answered for", async () => {
  const { client, server, far } = pair((connection) => connection.finish());
  assert.equal(await client.call(ECHO, A), A);
  client.close();
  await Promise.all([server.close(), far.close()]);
});

/** Two servers with a connection between them. */
function both(handle: (connection: RpcConnection) => Promise<void>): {
  near: RpcServer;
  far: RpcServer;
  nearEnd: RpcConnection;
  farEnd: RpcConnection;
} {
  const [one, two] = memoryStreamPair();
  const near = new RpcServer({ services: [echoService()] });
  const far: RpcServer = new RpcServer({
    services: [
      echoService(async (data) => {
        await handle(farEnd);
        return data;
      }),
    ],
  });
  const nearEnd = near.serve(one) as RpcConnection;
  const farEnd = far.serve(two) as RpcConnection;
  return { near, far, nearEnd, farEnd };
}

test("close: a call back that begins only after the server was closed gets its reply", async () => {
  let closing: Promise<void> | undefined;
  const { near, far, nearEnd } = both(async (connection) => {
    closing ??= far.close();
    await new Promise((resolve) => setImmediate(resolve));
    await connection.caller.call(ECHO, A);
  });
  assert.equal(await nearEnd.caller.call(ECHO, A), A);
  await closing;
  await near.close();
});

test("finish: replies to this side's own calls are waited for", async () => {
  const { near, far, farEnd } = both(async () => {});
  const call = farEnd.caller.call(ECHO, A);
  farEnd.finish();
  assert.equal(await call, A);
  await until(() => !farEnd.isOpen, "the connection has ended");
  const late = await failureOfClass(RpcTransportError, farEnd.caller.call(ECHO, A));
  assert.equal([late.code, late.sent], ["CONNECTION_LOST", false]);
  await Promise.all([near.close(), far.close()]);
});

test("onGone: who asks after the connection was reset is told, too", async () => {
  let told = 0;
  let isAsked = false;
  const [near, farEnd] = memoryStreamPair();
  const server = new RpcServer({
    services: [
      echoService(async (data, context) => {
        await until(() => !connection.isOpen, "the connection is gone");
        context.onGone(() => {
          told += 1;
        });
        isAsked = true;
        return data;
      }),
    ],
  });
  const connection = server.serve(near) as RpcConnection;
  const client = new RpcClient(streamTransport(farEnd));
  const call = failureOfClass(Error, client.call(ECHO, A));
  await until(() => client.callsInFlight === 1 && client.connected, "the call is on its way");
  await new Promise((resolve) => setImmediate(resolve));
  await new Promise((resolve) => setImmediate(resolve));
  client.close();
  await call;
  await until(() => isAsked && told === 1, "the handler was told");
  await server.close();
});

/** Returns a server after its handler has closed the caller's connection and called `rest`. */
async function afterDisconnect(
  closeTimeoutMs: number,
  rest: (server: RpcServer) => Uint8Array | Promise<Uint8Array>,
  awaitsAbandonedCalls?: boolean,
): Promise<RpcServer> {
  const service = echoService(() => {
    server.closeConnections(() => "cut by the test");
    return rest(server);
  });
  const server: RpcServer = new RpcServer({
    services: [service],
    limits: { closeTimeoutMs },
    awaitsAbandonedCalls,
  });
  const client = new RpcClient(tcpTransport(await server.listen()));
  await failureOfClass(RpcTransportError, client.call(ECHO, A));
  client.close();
  return server;
}

test("close: waits for a handler whose connection is gone", async () => {
  let finish!: (result: Uint8Array) => void;
  const result = new Promise<Uint8Array>((resolve) => {
    finish = resolve;
  });
  const server = await afterDisconnect(Infinity, () => result);
  const first = await Promise.race([server.close(), turns(5).then(() => "still waiting")]);
  finish(A);
  await server.close();
  assert.is(first, "still waiting");
});

test("close: does not wait for a synchronous handler that closed its connection", async () => {
  const server = await afterDisconnect(Infinity, () => A);
  await server.close();
});

test("close: the timeout releases a handler that awaits it after its connection is gone", async () => {
  const server = await afterDisconnect(1, (own) => own.close().then(() => A));
  await server.close();
});

test("close: does not wait for a disconnected caller's handler if awaitsAbandonedCalls is false", async () => {
  const server = await afterDisconnect(Infinity, () => new Promise(() => {}), false);
  await server.close();
});

test.run();
