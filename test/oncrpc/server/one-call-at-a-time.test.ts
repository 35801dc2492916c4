import { Duplex } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  duplexStream,
  interceptService,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  type RpcService,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { words } from "../../support/bytes.ts";
import { echoCall, xidOf } from "../../support/echo-messages.ts";
import { ECHO, ECHO_LIMIT_BYTES, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeGss } from "../../support/fake-gss.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

/** A server whose first call waits until `finish` is called. It records the calls that start or are dropped. */
async function withSlowFirstCall(limits = {}) {
  const seen = { started: [] as number[], dropped: [] as string[] };
  let finish!: () => void;
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const service = echoService(async (data) => {
    seen.started.push(data[0]!);
    await finished;
    return data;
  });
  const server = new RpcServer({
    services: [service],
    oneCallAtATime: true,
    limits,
    onDroppedCall: ({ cause }) => seen.dropped.push(cause),
  });
  const first = connect(server);
  first.send(1, 2, 3);
  await until(() => seen.started.length === 1, "the first call starts");
  return { server, first, seen, finish };
}

/** Connects a peer whose `send` delivers several calls to the server at once. Each call's xid is its argument. */
function connect(server: RpcServer) {
  const replies: Uint8Array[] = [];
  const stream = new Duplex({
    read() {},
    write(chunk, _, done) {
      replies.push(chunk);
      done();
    },
  });
  const connection = server.serve(duplexStream(stream));
  return {
    connection,
    stream,
    replies,
    send: (...numbers: number[]) =>
      stream.push(Buffer.concat(numbers.map((n) => record(echoCall(n, Uint8Array.of(n)))))),
  };
}

const WRAPPERS: Record<string, (service: RpcService) => RpcService> = {
  "an async handler": (service) => service,
  "an interceptor": (service) =>
    interceptService(service, async (call, next) => {
      const result = await next(call);
      await turns(2);
      return result;
    }),
};

for (const [name, wrap] of Object.entries(WRAPPERS))
  test(`each caller gets its own result although ${name} returns shared state`, async () => {
    const counter = Uint8Array.of(0);
    const service = echoService(async () => {
      counter[0]! += 1;
      return counter;
    });
    const server = new RpcServer({ services: [wrap(service)], oneCallAtATime: true });
    const clients = [
      new RpcClient(tcpTransport(await server.listen())),
      new RpcUdpClient(await server.listenUdp()),
    ];
    const calls = Array.from({ length: 20 }, (_, i) => clients[i % 2]!.call(ECHO, Uint8Array.of(i)));
    const counts = (await Promise.all(calls)).map((result) => result[0]!);
    for (const client of clients) client.close();
    await server.close();
    assert.equal(
      counts.sort((a, b) => a - b),
      Array.from({ length: 20 }, (_, i) => i + 1),
    );
  });

test("a turn covers the calls that were received together, and later calls wait behind other connections", async () => {
  const { server, first, seen, finish } = await withSlowFirstCall();
  connect(server).send(4, 5);
  await turns();
  first.send(6);
  await turns();
  assert.equal(seen.started, [1]);
  finish();
  await until(() => seen.started.length === 6, "all calls start");
  assert.equal(seen.started, [1, 2, 3, 4, 5, 6]);
  await turns();
  await server.close();
});

test("a peer that does not read its replies delays no other client, and later gets them in order", async () => {
  let started = 0;
  const large = new Uint8Array(ECHO_LIMIT_BYTES);
  const service = echoService(async () => {
    started += 1;
    return large;
  });
  const server = new RpcServer({ services: [service], oneCallAtATime: true });
  const address = await server.listen();
  const peer = await RawPeer.connect(address, false);
  const xids = Array.from({ length: 64 }, (_, i) => i);
  peer.send(Buffer.concat(xids.map((xid) => record(echoCall(xid, Uint8Array.of(1))))));
  await until(() => started > 0, "the first call starts");
  const other = new RpcClient(tcpTransport(address));
  await other.call(NULL, undefined);
  assert.ok(started < xids.length, `${started} calls have started`);
  peer.socket.resume();
  assert.equal((await peer.receive(xids.length)).map(xidOf), xids);
  peer.destroy();
  other.close();
  await server.close();
});

for (const step of ["handler", "authenticate"])
  test(`a peer whose output fills with callbacks during ${step} delays no other client`, async () => {
    let fill: (() => void) | undefined;
    const during = async (current: string) => {
      if (current === step) fill?.();
      await turns();
    };
    let finished = 0;
    const service = echoService(async (data) => {
      await during("handler");
      finished += 1;
      return data;
    });
    const authenticate = () => during("authenticate").then(() => AuthStat.AUTH_OK);
    const limits = { unsentLimitBytes: 1000, writeTimeoutMs: Number.POSITIVE_INFINITY };
    const server = new RpcServer({ services: [service], oneCallAtATime: true, authenticate, limits });
    const unread = new Duplex({ read() {}, write() {} });
    const { caller } = server.serve(duplexStream(unread))!;
    fill = () => {
      fill = undefined;
      caller.send(ECHO, new Uint8Array(ECHO_LIMIT_BYTES)).catch(() => {});
    };
    unread.push(record(echoCall(1, Uint8Array.of(1))));
    await until(() => fill === undefined, "the callback is sent");
    const other = connect(server);
    other.send(2);
    await until(() => other.replies.length > 0, "the other client gets its reply");
    assert.is(finished, 2);
    unread.destroy();
    other.stream.destroy();
    await server.close();
  });

test("a peer whose output fills while its GSS context is created delays no other client", async () => {
  let isFilled = false;
  const accept = () => {
    isFilled = true;
    caller.send(ECHO, new Uint8Array(ECHO_LIMIT_BYTES)).catch(() => {});
    return new FakeGss(false, { name: "server" });
  };
  const limits = { unsentLimitBytes: 1000, writeTimeoutMs: Number.POSITIVE_INFINITY };
  const server = new RpcServer({ services: [echoService()], oneCallAtATime: true, gss: { accept }, limits });
  const unread = new Duplex({ read() {}, write() {} });
  const { caller } = server.serve(duplexStream(unread))!;
  const header = [1, 0, 2, ECHO.prog, ECHO.vers, NULL.proc];
  const initCredential = [6, 20, 1, 1, 0, 1, 0];
  const emptyVerifierAndToken = [0, 0, 0];
  unread.push(record(words(...header, ...initCredential, ...emptyVerifierAndToken)));
  await until(() => isFilled, "the callback is sent");
  const other = connect(server);
  other.send(2);
  await until(() => other.replies.length > 0, "the other client gets its reply");
  unread.destroy();
  other.stream.destroy();
  await server.close();
});

test("a reply is sent before the next synchronous handler starts", async () => {
  const sentBefore: number[] = [];
  const service = echoService((data) => {
    sentBefore.push(peer.replies.length);
    return data;
  });
  const server = new RpcServer({ services: [service], oneCallAtATime: true });
  const peer = connect(server);
  peer.send(1, 2, 3);
  await until(() => peer.replies.length > 0 && sentBefore.length === 3, "all calls start");
  assert.equal(sentBefore, [0, 1, 2]);
  peer.stream.destroy();
  await server.close();
});

test("a refusal does not overtake the reply to an earlier call", async () => {
  const service = echoService(async (data) => {
    await turns();
    return data;
  });
  const authenticate = async () => AuthStat.AUTH_OK;
  const server = new RpcServer({
    services: [service],
    oneCallAtATime: true,
    authenticate,
    onDroppedCall: () => {},
  });
  const peer = await RawPeer.connect(await server.listen());
  const withoutArguments = echoCall(2, Uint8Array.of(2)).subarray(0, 40);
  peer.send(Buffer.concat([record(echoCall(1, Uint8Array.of(1))), record(withoutArguments)]));
  assert.equal((await peer.receive(2)).map(xidOf), [1, 2]);
  peer.destroy();
  await server.close();
});

test("the queue continues after a handler throws, and after a result cannot be encoded", async () => {
  const service = echoService(async (data) => {
    if (data[0] === 1) throw new Error("as told");
    return data[0] === 2 ? new Uint8Array(ECHO_LIMIT_BYTES + 1) : data;
  });
  const errors: unknown[] = [];
  const onHandlerError = (error: unknown) => errors.push(error);
  const server = new RpcServer({ services: [service], oneCallAtATime: true, onHandlerError });
  const client = new RpcClient(tcpTransport(await server.listen()));
  for (const failing of [1, 2]) {
    const failure = await failureOfClass(RpcAcceptedError, client.call(ECHO, Uint8Array.of(failing)));
    assert.is(failure.code, "SYSTEM_ERR");
  }
  assert.is((await client.call(ECHO, Uint8Array.of(3)))[0], 3);
  assert.is(errors.length, 2);
  client.close();
  await server.close();
});

test("a closing server finishes the current turn, and drops the calls of other connections", async () => {
  const { server, first, seen, finish } = await withSlowFirstCall();
  const other = connect(server);
  other.send(4);
  await turns();
  const closing = server.close();
  finish();
  for (const { stream } of [first, other]) stream.on("finish", () => stream.destroy());
  await closing;
  assert.equal(seen.started, [1, 2, 3]);
  assert.equal(seen.dropped, ["closed"]);
  assert.ok(first.replies.length > 0);
  assert.equal(other.replies, []);
});

test("no call starts after closeTimeoutMs", async () => {
  const { server, seen, finish } = await withSlowFirstCall({ closeTimeoutMs: 1 });
  await server.close();
  finish();
  await until(() => seen.dropped.includes("closed"), "the queued calls are dropped");
  assert.equal(seen.started, [1]);
});

test("queued calls run although their connection was reset", async () => {
  const { server, first, seen, finish } = await withSlowFirstCall();
  first.stream.destroy(new Error("reset"));
  await until(() => server.stats.connections === 0, "the server notices the reset");
  finish();
  await server.close();
  assert.equal(seen.started, [1, 2, 3]);
});

for (const wasReset of [false, true])
  test(`closeConnections drops the queued calls of the connections that it selects (reset: ${wasReset})`, async () => {
    const { server, first, seen, finish } = await withSlowFirstCall();
    const other = connect(server);
    other.send(4);
    first.send(5);
    await turns();
    if (wasReset) {
      first.stream.destroy(new Error("reset"));
      await until(() => server.stats.connections === 1, "the server notices the reset");
    }
    server.closeConnections((connection) => (connection === first.connection ? "revoked" : undefined));
    finish();
    await until(() => other.replies.length === 1, "the other client is answered");
    await turns(3);
    assert.equal(seen.started, [1, 4]);
    assert.equal(seen.dropped, ["closed"]);
    other.stream.destroy();
    await server.close();
  });

test.run();
