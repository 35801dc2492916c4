/** The `signal`, `remote` and `argBytes` of a handler's context. */
import { once } from "node:events";
import { duplexPair } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type CallContext,
  duplexStream,
  type Handler,
  RpcClient,
  RpcServer,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { until } from "../../support/until.ts";

const NOTHING = new Uint8Array(0);
const CALL = echoCall(1, NOTHING);

function serverWith(handler: Handler<Uint8Array, Uint8Array>, errors: unknown[] = []): RpcServer {
  const service = { ...echoService(), procedures: new Map([[ECHO.proc, { procedure: ECHO, handler }]]) };
  return new RpcServer({ services: [service], onHandlerError: (error) => errors.push(error) });
}

test("remote is the caller's host and port over TCP and UDP, and undefined on another stream", async () => {
  const seen: CallContext["remote"][] = [];
  const server = serverWith((data, { remote }) => {
    seen.push(remote);
    return data;
  });
  const stream = await RawPeer.connect(await server.listen());
  const datagrams = await RawDatagrams.open(await server.listenUdp());
  await stream.exchange(CALL);
  await datagrams.exchange(CALL);
  const [near, far] = duplexPair();
  server.serve(duplexStream(far, "10.0.0.7:700"));
  near.write(record(CALL));
  await once(near, "data");
  assert.equal(seen, [{ host: "127.0.0.1", port: stream.socket.localPort }, datagrams.address, undefined]);
  for (const end of [stream, datagrams, near, far]) end.destroy();
  await server.close();
});

test("the signal aborts when the caller disconnects, and the handler's AbortError is not reported", async () => {
  const errors: unknown[] = [];
  let signal: AbortSignal | undefined;
  const server = serverWith(async (data, context) => {
    signal = context.signal;
    await once(context.signal, "abort");
    context.signal.throwIfAborted();
    return data;
  }, errors);
  const client = await RawPeer.connect(await server.listen());
  client.send(record(CALL));
  await until(() => signal !== undefined, "the handler runs");
  assert.not.ok(signal!.aborted);
  client.endSide();
  await client.untilClosed();
  await server.close();
  assert.equal([signal!.aborted, errors], [true, []]);
});

test("the signal of an answered call or a one-way call does not abort", async () => {
  const contexts: CallContext[] = [];
  const signals: AbortSignal[] = [];
  const server = serverWith((data, context) => {
    const [reads, isOneWay] = data;
    contexts.push(context);
    if (reads === 1) signals.push(context.signal);
    if (isOneWay === 1) context.noReply();
    return data;
  });
  const client = await RawPeer.connect(await server.listen());
  client.send(record(echoCall(1, Uint8Array.of(1, 1))));
  client.send(record(echoCall(2, Uint8Array.of(0, 1))));
  await client.exchange(echoCall(3, Uint8Array.of(1, 0)));
  await client.exchange(echoCall(4, Uint8Array.of(0, 0)));
  signals.push(...contexts.map(({ signal }) => signal));
  client.destroy();
  await server.close();
  assert.equal(
    signals.map(({ aborted }) => aborted),
    Array(6).fill(false),
  );
});

for (const oneCallAtATime of [false, true])
  test(`a waiting handler holds its large argument only once, with oneCallAtATime ${oneCallAtATime}`, async () => {
    const data = new Uint8Array(300_000).fill(7);
    const heldBytes: number[] = [];
    const service = echoService(async (argument, { argBytes }) => {
      heldBytes.push(argBytes.buffer.byteLength);
      await undefined;
      heldBytes.push(argBytes.buffer.byteLength);
      return argument;
    });
    await using server = new RpcServer({ services: [service], oneCallAtATime });
    await using rpc = new RpcClient(tcpTransport(await server.listen()));
    assert.ok(Buffer.from(await rpc.call(ECHO, data)).equals(data));
    assert.ok(heldBytes[0]! > data.length);
    assert.is(heldBytes[1], 0);
  });

test.run();
