import { once } from "node:events";
import { type AddressInfo, createConnection, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClientConnection, isOrderlyEnd } from "../../../src/oncrpc/client/client-connection.ts";
import { AcceptStat } from "../../../src/oncrpc/gen/rpc.ts";
import {
  AuthStat,
  authSys,
  duplexStream,
  memoryStreamPair,
  memoryTransport,
  RpcAcceptedError,
  RpcCancelledError,
  RpcClient,
  RpcServer,
  type RpcServerOptions,
  RpcTimeoutError,
  RpcTransportError,
  streamTransport,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { words } from "../../support/bytes.ts";
import { echoCall, echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOf, failureOfClass } from "../../support/failure.ts";
import { record } from "../../support/raw-peer.ts";
import { ScriptedServer } from "../../support/scripted-server.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { turns, until } from "../../support/until.ts";

const ONE = Uint8Array.of(1);

/** A client, and a server that records the first byte of each one-way call. */
function connect(options: Partial<RpcServerOptions> = {}) {
  const seen: number[] = [];
  const service = echoService((data, context) => {
    context.noReply();
    seen.push(data[0]!);
    return data;
  });
  const server = new RpcServer({ services: [service], ...options });
  const client = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  const cut = (): Promise<void> => {
    server.closeConnections(() => "cut by the test");
    return until(() => !client.connected, "the client has noticed");
  };
  return { server, client, seen, cut, confirm: () => client.call(NULL, undefined) };
}

test("a batch that spans a lost connection fails its closing call, and the next batch succeeds", async () => {
  const { client, cut, confirm } = connect();
  await client.send(ECHO, ONE);
  await cut();
  await client.send(ECHO, ONE);
  const error = await failureOfClass(RpcTransportError, confirm());
  assert.equal([error.code, error.sent], ["BATCH_FAILED", true]);
  await client.send(ECHO, ONE);
  await confirm();
  client.close();
});

test("a lost connection does not fail a later call if the batch was confirmed or has already failed", async () => {
  const { client, cut, confirm } = connect();
  await client.send(ECHO, ONE);
  await confirm();
  await cut();
  await confirm();

  await client.send(ECHO, ONE);
  const closing = failureOfClass(RpcTransportError, confirm());
  await cut();
  assert.is((await closing).code, "CONNECTION_LOST");
  await confirm();
  client.close();
});

test("a batch stays unconfirmed when its closing call is cancelled", async () => {
  const { client, cut, confirm } = connect();
  await client.send(ECHO, ONE);
  const controller = new AbortController();
  const closing = failureOf(client.call(NULL, undefined, { signal: controller.signal }));
  controller.abort();
  await Promise.all([closing, cut()]);
  assert.is((await failureOfClass(RpcTransportError, confirm())).code, "BATCH_FAILED");
  client.close();
});

test("rejected one-way calls fail the batch once, whether the rejections arrive before or after the closing call", async () => {
  const { client, confirm } = connect();
  for (const turnsBeforeClosing of [0, 10]) {
    for (const proc of [1, 99, 99, 1]) await client.send({ ...ECHO, proc }, ONE);
    await turns(turnsBeforeClosing);
    const error = await failureOfClass(RpcTransportError, confirm());
    assert.is(error.code, "BATCH_FAILED");
    assert.instance(error.cause, RpcAcceptedError);
    await confirm();
  }
  client.close();
});

test("send waits for a server that does not read, and close delivers everything that was accepted", async () => {
  const { server, seen } = connect();
  const [near, far] = memoryStreamPair();
  const client = new RpcClient(streamTransport(near), { unsentLimitBytes: 100_000 });
  let accepted = 0;
  const sending = (async () => {
    for (; accepted < 1_000; accepted++) await client.send(ECHO, new Uint8Array(1_000));
    await client.close();
  })();
  await turns(50);
  assert.ok(accepted > 0 && accepted < 200, `${accepted} calls were accepted`);
  server.serve(far);
  await sending;
  await until(() => server.stats.connections === 0, "the connection has ended");
  assert.is(seen.length, 1_000);
});

test("authenticate hooks run concurrently, and their calls start in the order of arrival", async () => {
  const hooks: ((decision: AuthStat) => void)[] = [];
  const { client, seen, confirm } = connect({
    authenticate: ({ proc }) =>
      proc === 0 ? AuthStat.AUTH_OK : new Promise((resolve) => hooks.push(resolve)),
  });
  for (const byte of [1, 2, 3]) await client.send(ECHO, Uint8Array.of(byte));
  const seenWhenConfirmed = confirm().then(() => [...seen]);
  await until(() => hooks.length === 3, "all hooks are running");
  for (const decide of hooks.reverse()) {
    await turns();
    decide(AuthStat.AUTH_OK);
  }
  assert.equal(await seenWhenConfirmed, [1, 2, 3]);
  client.close();
});

test("a batch whose closing call has failed does not fail the next batch", async () => {
  const { client, cut, confirm } = connect();
  await client.send(ECHO, ONE);
  await failureOf(client.call({ ...NULL, proc: 99 }, undefined));
  await cut();
  await client.send(ECHO, ONE);
  await confirm();
  client.close();
});

test("send and close wait for a server that shows no progress for minutes", () =>
  withStoppedTime(async (pass) => {
    const { server, seen } = connect();
    const [near, far] = memoryStreamPair();
    const client = new RpcClient(streamTransport(Object.assign(near, { kind: "tcp" })), { timeoutMs: 100 });
    const large = client.send(ECHO, new Uint8Array(200_000));
    await turns();
    pass(120_000);
    const next = client.send(ECHO, ONE);
    server.serve(far);
    await Promise.all([large, next]);
    far.pause();
    await client.send(ECHO, ONE);
    const closing = client.close();
    pass(120_000);
    far.resume();
    await closing;
    await until(() => server.stats.connections === 0, "the connection has ended");
    assert.is(seen.length, 3);
  }));

test("close fails when the server makes no progress", async () => {
  const [near] = memoryStreamPair({ peer: "hung" });
  const client = new RpcClient(streamTransport(near), { writeTimeoutMs: 1 });
  await client.send(ECHO, ONE);
  assert.match((await failureOfClass(RpcTimeoutError, client.close())).message, /^close: .*hung/);
  assert.is(client.connected, false);
});

test("close fails once for a batch that was denied or lost", async () => {
  const denied = connect({
    authenticate: ({ proc }) => (proc === 0 ? AuthStat.AUTH_OK : AuthStat.AUTH_TOOWEAK),
  });
  await denied.client.send(ECHO, ONE);
  const lost = connect();
  await lost.client.send(ECHO, ONE);
  await lost.cut();
  for (const { client } of [denied, lost]) {
    assert.is((await failureOfClass(RpcTransportError, client.close())).code, "BATCH_FAILED");
    await client.close();
  }
});

test("a close that fails is a warning if nobody awaits it, and otherwise only an error", async () => {
  const warnings: string[] = [];
  const onWarning = ({ message }: Error) => warnings.push(message);
  process.on("warning", onWarning);
  for (const isAwaited of [true, false]) {
    const { client, cut } = connect();
    await client.send(ECHO, ONE);
    await cut();
    if (isAwaited) await failureOf((async () => await client.close())());
    else client.close();
    await turns();
    assert.is(warnings.length, isAwaited ? 0 : 1);
  }
  process.off("warning", onWarning);
  assert.match(warnings[0]!, /^one-way calls may be lost: close: /);
});

test("over TCP, close does not wait for one-way handlers that have started", async () => {
  const running: (() => void)[] = [];
  const service = echoService((data, context) => {
    context.noReply();
    return new Promise((resolve) => running.push(() => resolve(data)));
  });
  await using server = new RpcServer({ services: [service] });
  const client = new RpcClient(tcpTransport(await server.listen()));
  // After so many bytes, `close` would wait and fail, instead of giving up with a warning.
  for (let count = 0; count < 3; count++) await client.send(ECHO, new Uint8Array(10_000));
  await client.close();
  assert.is(running.length, 3);
  for (const finish of running) finish();
});

test("a silent peer's end is orderly, also if the stream closes before the wait for its reset is over", () =>
  withStoppedTime(async () => {
    const lost = Promise.withResolvers<Error>();
    const socket = {
      kind: "tcp" as const,
      peer: "a silent peer",
      start() {},
      write: () => true,
      pause() {},
      resume() {},
      end: () => connection.onClose(undefined),
      destroy() {},
    };
    const connection: ClientConnection = new ClientConnection(
      socket,
      { unsentLimitBytes: 1000, writeTimeoutMs: 1000 },
      { onRecord() {}, onLost: lost.resolve, onError: lost.reject },
    );
    connection.oneWayMs = performance.now();
    connection.connectMs = 100;
    connection.onEnd();
    connection.connectMs = 0;
    connection.end();
    assert.ok(isOrderlyEnd(new Error("lost", { cause: await lost.promise })));
  }));

test("a server without procedure 0 confirms a batch by refusing that call", async () => {
  const server = new ScriptedServer();
  const client = server.client();
  await client.send(ECHO, ONE);
  const closing = client.close();
  const peer = await server.peer(0);
  const xids = (await peer.receive(2)).map(xidOf);
  peer.send(record(words(xids[1]!, 1, 0, 0, 0, AcceptStat.PROC_UNAVAIL)));
  await closing;
});

test("close confirms with the credential of the batch, and accepts no calls meanwhile", async () => {
  const { client, seen } = connect({
    authenticate: ({ credential }) =>
      credential.flavor === "sys" ? AuthStat.AUTH_OK : AuthStat.AUTH_TOOWEAK,
  });
  await client.send(ECHO, ONE, { credential: authSys() });
  const closing = client.close();
  assert.is((await failureOfClass(RpcCancelledError, client.send(ECHO, ONE))).code, "CLIENT_CLOSED");
  await closing;
  assert.equal(seen, [1]);
});

test("without unconfirmed one-way calls, close does not wait for a hung server", async () => {
  const [near] = memoryStreamPair();
  const client = new RpcClient(streamTransport(near));
  await client.connect();
  const cancelled = failureOfClass(RpcCancelledError, client.call(ECHO, ONE));
  const closing = client.close();
  assert.is(client.connected, false);
  await Promise.all([closing, cancelled]);
});

for (const destroysAtEnd of [false, true]) {
  test(`calls received on a wrapped socket still run after it ${destroysAtEnd ? "closes" : "ends"}`, async () => {
    const listener = createServer().listen(0, "127.0.0.1");
    await once(listener, "listening");
    const client = createConnection((listener.address() as AddressInfo).port, "127.0.0.1").resume();
    const [[socket]] = await Promise.all([once(listener, "connection"), once(client, "connect")]);
    listener.close();
    const ended = once(socket, "end").then(() => {
      if (destroysAtEnd) socket.destroy();
      return turns();
    });
    const { server, seen } = connect({ authenticate: () => ended.then(() => AuthStat.AUTH_OK) });
    assert.is(server.serve(duplexStream(socket))!.peer, `127.0.0.1:${client.localPort}`);
    client.end(record(echoCall(1, ONE)));
    await until(() => server.stats.connections === 0, "the connection has ended");
    assert.equal(seen, [1]);
  });
}

test("after a cancelled closing call, only the next pending call reports the batch's failure", async () => {
  const server = new ScriptedServer();
  const client = server.client();
  await client.send(ECHO, ONE);
  const controller = new AbortController();
  const closing = failureOf(client.call(NULL, undefined, { signal: controller.signal }));
  const next = failureOfClass(RpcTransportError, client.call(ECHO, ONE));
  const last = client.call(ECHO, ONE);
  const peer = await server.peer(0);
  const xids = (await peer.receive(4)).map(xidOf);
  controller.abort();
  await closing;
  peer.send(record(words(xids[0]!, 1, 0, 0, 0, AcceptStat.SYSTEM_ERR)));
  peer.send(record(echoReply(xids[3]!, ONE)));
  assert.is((await next).code, "BATCH_FAILED");
  assert.equal([...(await last)], [1]);
  client.close();
});

test.run();
