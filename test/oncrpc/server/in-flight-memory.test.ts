/** Clients that send large calls faster than the handlers work must not fill the server's memory. */
import { Duplex } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  duplexStream,
  memoryStreamPair,
  RpcServer,
  type RpcServerOptions,
} from "../../../src/oncrpc/index.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const CHUNK = new Uint8Array(100_000);
const CALL = record(echoCall(1, CHUNK));
const BATCH_CALLS = 50;
const TEN_CALLS = { allInFlightLimitBytes: 10 * CHUNK.length };

/** A server whose calls wait until the test finishes them, in the handler or already in `authenticate`. */
function slowServer(options: Partial<RpcServerOptions>, slowStep = "handler") {
  const seen = { waiting: [] as (() => void)[], finished: 0, isSlow: true };
  const during = async (step: string) => {
    if (seen.isSlow && step === slowStep) await new Promise<void>((resolve) => seen.waiting.push(resolve));
  };
  const service = echoService(async () => {
    await during("handler");
    seen.finished += 1;
    return new Uint8Array(0);
  });
  const authenticate = () => during("authenticate").then(() => AuthStat.AUTH_OK);
  const server = new RpcServer({ services: [service], authenticate, ...options });
  const finishAll = async (calls: number) => {
    seen.isSlow = false;
    for (const finish of seen.waiting.splice(0)) finish();
    await until(() => seen.finished === calls, "all calls have run");
  };
  return { server, seen, finishAll };
}

/** Connects a client that sends a batch as fast as the server reads it. */
function upload(server: RpcServer, calls = BATCH_CALLS) {
  let sent = 0;
  const stream = new Duplex({
    read() {
      if (sent === calls) return;
      sent += 1;
      setImmediate(() => this.push(Uint8Array.from(CALL)));
    },
    write: (_chunk, _encoding, done) => done(),
  });
  server.serve(duplexStream(stream));
  return { stream, sent: () => sent };
}

for (const step of ["handler", "authenticate"])
  test(`reading stops at allInFlightLimitBytes while calls wait in ${step}, and no call is lost`, async () => {
    const { server, seen, finishAll } = slowServer({ limits: TEN_CALLS }, step);
    const client = upload(server);
    await until(() => seen.waiting.length >= 10, "ten calls have started");
    await turns(BATCH_CALLS);
    assert.is(seen.waiting.length, 10);
    assert.ok(client.sent() <= 12, `the server has read ${client.sent()} calls`);
    await finishAll(BATCH_CALLS);
    client.stream.destroy();
    await server.close();
  });

test("another connection runs one call at the limit, and continues when the first one frees memory", async () => {
  const { server, seen, finishAll } = slowServer({ limits: TEN_CALLS });
  const first = upload(server, 10);
  await until(() => seen.waiting.length === 10, "the first client has reached the limit");
  // The calls of a closed connection still hold their memory.
  first.stream.destroy();
  const second = upload(server);
  await turns(BATCH_CALLS);
  assert.is(seen.waiting.length, 11);
  for (const finish of seen.waiting.splice(0, 10)) finish();
  await until(() => seen.waiting.length === 10, "the second client uses the freed memory");
  await finishAll(10 + BATCH_CALLS);
  second.stream.destroy();
  await server.close();
});

for (const oneCallAtATime of [false, true])
  test(`a call's memory is freed after its handler has transferred it (oneCallAtATime: ${oneCallAtATime})`, async () => {
    let finished = 0;
    const service = echoService(async (_data, { argBytes }) => {
      await turns();
      structuredClone(argBytes.buffer, { transfer: [argBytes.buffer as ArrayBuffer] });
      finished += 1;
      return new Uint8Array(0);
    });
    const server = new RpcServer({ services: [service], oneCallAtATime, limits: TEN_CALLS });
    const client = upload(server);
    await until(() => finished === BATCH_CALLS, "all calls have run");
    client.stream.destroy();
    await server.close();
  });

test("with oneCallAtATime, the server does not read far ahead of a batch", async () => {
  const { server, seen, finishAll } = slowServer({ oneCallAtATime: true });
  const client = upload(server);
  await until(() => seen.waiting.length === 1, "the first call has started");
  await turns(BATCH_CALLS);
  assert.ok(client.sent() <= 3, `the server has read ${client.sent()} calls`);
  await finishAll(BATCH_CALLS);
  client.stream.destroy();
  await server.close();
});

test("with oneCallAtATime, the reply to a callback is found behind a large batch", async () => {
  const service = echoService(async (_data, { caller }) => {
    await caller!.call(NULL, undefined);
    return new Uint8Array(0);
  });
  const server = new RpcServer({
    services: [service],
    oneCallAtATime: true,
    limits: { recordLimitBytes: 2 * CHUNK.length },
  });
  const client = new RpcServer({ services: [echoService()] });
  const [near, far] = memoryStreamPair();
  server.serve(far);
  const { caller } = client.serve(near)!;
  const replies = await Promise.all(Array.from({ length: 8 }, () => caller.call(ECHO, CHUNK)));
  assert.is(replies.length, 8);
  await Promise.all([client.close(), server.close()]);
});

for (const disconnects of [false, true])
  test(`the single calls of many connections stop at the ceiling (disconnects: ${disconnects})`, async () => {
    const { server, seen, finishAll } = slowServer({
      limits: { ...TEN_CALLS, recordLimitBytes: CALL.length },
    });
    const clients = [];
    for (let i = 0; i < 50; i++) {
      const running = seen.waiting.length;
      const client = upload(server, 1);
      clients.push(client);
      await turns(4);
      if (disconnects && seen.waiting.length > running) client.stream.destroy();
    }
    // The ceiling is 21 calls: twice the limit, plus one record.
    assert.is(seen.waiting.length, 21);
    await finishAll(50);
    for (const client of clients) client.stream.destroy();
    await server.close();
  });

test.run();
