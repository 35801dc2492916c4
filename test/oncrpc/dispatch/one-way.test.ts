import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcCancelledError,
  RpcClient,
  RpcProtocolError,
  RpcServer,
  RpcTimeoutError,
  RpcTransportError,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { XdrError } from "../../../src/xdr/index.ts";
import { bytes, hex } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, ECHO_LIMIT_BYTES, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { ScriptedServer } from "../../support/scripted-server.ts";

const A = bytes("61");

test("RFC 5531 §8.4.1: calls without replies are carried out in order; one with a reply, behind them, confirms them", async () => {
  const seen: number[] = [];
  const service = echoService((data, context) => {
    seen.push(data[0]!);
    context.noReply();
    return data;
  });
  const server = new RpcServer({ services: [service] });
  const client = new RpcClient(tcpTransport(await server.listen()));
  for (let i = 0; i < 100; i++) await client.send(ECHO, Uint8Array.of(i));
  await client.call(NULL, undefined);
  assert.equal(
    seen,
    Array.from({ length: 100 }, (_, i) => i),
  );
  assert.is(client.stats.repliesDropped, 0);
  client.close();
  await server.close();
});

test("no reply is sent for a call that wants none: not when it succeeds, fails, or does so later", async () => {
  const service = echoService((data, context) => {
    if (data.length === 0) return data;
    context.noReply();
    if (data[0] === 1) throw new Error("as told");
    return data[0] === 2 ? Promise.reject(new Error("as told")) : Promise.resolve(data);
  });
  const failures: unknown[] = [];
  const server = new RpcServer({ services: [service], onHandlerError: (error) => failures.push(error) });
  const peer = await RawPeer.connect(await server.listen());
  for (const byte of [1, 2, 3]) peer.send(record(echoCall(byte, Uint8Array.of(byte))));
  assert.is(hex(await peer.exchange(echoCall(9, bytes("")))).slice(0, 8), "00000009");
  assert.is(peer.messages.length, 1);
  assert.is(failures.length, 2);
  peer.destroy();
  await server.close();
});

test("a reply that comes nevertheless is dropped, and harms no call", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const client = new RpcClient(tcpTransport(await server.listen()));
  await client.send(ECHO, A);
  assert.equal(await client.call(ECHO, A), A);
  assert.is(client.stats.repliesDropped, 1);
  client.close();
  await server.close();
});

test("what cannot be sent is said: no server, no XDR form, too large, a closed client", async () => {
  const script = new ScriptedServer();
  script.refusal = new Error("nobody there");
  const client = script.client();
  const refused = await failureOfClass(RpcTransportError, client.send(ECHO, A));
  assert.equal([refused.code, refused.sent], ["CONNECT_FAILED", false]);
  script.refusal = undefined;
  await failureOfClass(XdrError, client.send(ECHO, new Uint8Array(ECHO_LIMIT_BYTES + 1)));
  client.close();
  assert.is((await failureOfClass(RpcCancelledError, client.send(ECHO, A))).code, "CLIENT_CLOSED");
  const small = script.client({ recordLimitBytes: 50 });
  const error = await failureOfClass(RpcProtocolError, small.send(ECHO, new Uint8Array(100)));
  assert.is(error.code, "RECORD_TOO_LARGE");
  small.close();
});

test("calls without replies that are made before there is a connection keep their place among the others", async () => {
  const seen: number[] = [];
  const service = echoService((data, context) => {
    seen.push(data[0]!);
    if (data[0]! < 9) context.noReply();
    return data;
  });
  const server = new RpcServer({ services: [service] });
  const client = new RpcClient(tcpTransport(await server.listen()));
  const sends = [1, 2, 3].map((byte) => client.send(ECHO, Uint8Array.of(byte)));
  const confirmation = client.call(ECHO, Uint8Array.of(9));
  const late = client.send(ECHO, Uint8Array.of(4));
  await confirmation;
  assert.equal(seen.slice(0, 4), [1, 2, 3, 9]);
  await Promise.all([...sends, late, client.call(NULL, undefined)]);
  assert.equal(seen, [1, 2, 3, 9, 4]);
  client.close();
  await server.close();
});

test("calls without replies that wait for a connection fail with it, or with the client", async () => {
  const script = new ScriptedServer();
  script.refusal = new Error("nobody there");
  const client = script.client();
  const refused = await failureOfClass(RpcTransportError, client.send(ECHO, A));
  assert.equal([refused.code, refused.sent], ["CONNECT_FAILED", false]);
  assert.match(refused.message, "ECHO: cannot connect to scripted:1: nobody there");
  const waiting = failureOfClass(RpcCancelledError, client.send(ECHO, A));
  client.close();
  const closed = await waiting;
  assert.equal([closed.code, closed.sent], ["CLIENT_CLOSED", false]);
});

test("before there is a connection, calls with and without replies wait in bounded memory, and later ones are free again", async () => {
  const script = new ScriptedServer();
  const client = script.client({ unsentLimitBytes: 2500, writeTimeoutMs: 50 });
  const data = new Uint8Array(1000);
  const sends = Array.from({ length: 5 }, () => client.send(ECHO, data));
  const refused = await failureOfClass(RpcTransportError, client.call(ECHO, data));
  assert.equal([refused.code, refused.sent], ["SEND_BUFFER_FULL", false]);
  assert.is(
    refused.message,
    "ECHO: calls of 2500 bytes or more (unsentLimitBytes) wait for a connection to scripted:1",
  );
  const outcomes = (await Promise.allSettled(sends)).map(({ status }) => status);
  assert.equal(outcomes, ["fulfilled", "fulfilled", "fulfilled", "rejected", "rejected"]);
  await (await script.peer(0)).receive(3);
  await client.send(ECHO, data);
  await failureOfClass(RpcTimeoutError, client.close());
});

test("to a server that does not read, calls without replies wait in bounded memory", async () => {
  const server = new RpcServer({
    services: [echoService(() => new Promise(() => {}))],
    limits: { callsInFlightLimit: 1, closeTimeoutMs: 1 },
  });
  const client = new RpcClient(tcpTransport(await server.listen()), {
    unsentLimitBytes: 100_000,
    writeTimeoutMs: 50,
  });
  const data = new Uint8Array(50_000);
  let error: unknown;
  for (let i = 0; i < 10_000 && error === undefined; i++) {
    error = await client.send(ECHO, data).then(
      () => undefined,
      (reason: unknown) => reason,
    );
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.instance(error, RpcTransportError);
  assert.is((error as RpcTransportError).code, "SEND_BUFFER_FULL");
  await failureOfClass(RpcTimeoutError, client.close());
  await server.close();
});

test.run();
