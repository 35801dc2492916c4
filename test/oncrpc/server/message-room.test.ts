/** Large calls wait for memory, and their connections stay open. */
import { Duplex } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { duplexStream, RpcServer } from "../../../src/oncrpc/index.ts";
import { varOpaqueCodec } from "../../../src/xdr/index.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const CALL_BYTES = 1_000_000;
const CHUNK_BYTES = 20_000;

/** A server that records the first byte of each call. Its handler waits for `ready`. */
function serverWithSlots(slots: number, ready?: Promise<void>) {
  const served: number[] = [];
  const service = echoService(async (data, context) => {
    // A lasting listener makes the connection read ahead, which must not bypass the slots.
    context.onGone(() => {});
    served.push(data[0]!);
    await ready;
    return new Uint8Array(0);
  });
  const recordLimitBytes = CALL_BYTES + 100;
  const limits = { recordLimitBytes, unfinishedLimitBytes: 2 * slots * recordLimitBytes };
  return { served, server: new RpcServer({ services: [service], oneCallAtATime: true, limits }) };
}

const call = (id: number, bytes = CALL_BYTES) => record(echoCall(id, new Uint8Array(bytes).fill(id)));

/** Connects a client that sends `data` in small chunks, as fast as the server reads them. */
function upload(server: RpcServer, data: Uint8Array) {
  let sentBytes = 0;
  const stream = new Duplex({
    read() {
      const chunk = data.subarray(sentBytes, sentBytes + CHUNK_BYTES);
      sentBytes += chunk.length;
      if (chunk.length > 0) setImmediate(() => this.push(chunk));
    },
    write: (_chunk, _encoding, done) => done(),
  });
  server.serve(duplexStream(stream));
  return { stream, isSent: () => sentBytes === data.length };
}

test("uploads that together exceed unfinishedLimitBytes all succeed", async () => {
  const { server, served } = serverWithSlots(2);
  for (let id = 1; id <= 12; id++) upload(server, call(id));
  await until(() => served.length + server.stats.connectionsGivenUp >= 12, "all uploads have ended");
  assert.is(server.stats.connectionsGivenUp, 0);
  await server.close();
});

test("batches on connections that listen for a disconnect all succeed", async () => {
  const { server, served } = serverWithSlots(2);
  for (let id = 1; id <= 8; id++) upload(server, Buffer.concat([call(id, 100), call(id), call(id)]));
  await until(() => served.length === 24 || server.stats.connectionsGivenUp > 0, "all uploads have ended");
  assert.is(server.stats.connectionsGivenUp, 0);
  await server.close();
});

test("uploads do not pile up behind a slow call", async () => {
  let finish!: () => void;
  const ready = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const { server, served } = serverWithSlots(2, ready);
  const clients = Array.from({ length: 20 }, (_, id) => upload(server, call(id)));
  await until(() => served.length === 1, "the first call has started");
  await turns((10 * CALL_BYTES) / CHUNK_BYTES);
  const sent = clients.filter((client) => client.isSent()).length;
  assert.ok(sent <= 5, `${sent} calls fit into a limit of four, and the one that may finish beyond it`);
  finish();
  await until(() => served.length === 20, "all calls have run");
  await server.close();
});

test("long batches take turns", async () => {
  const { server, served } = serverWithSlots(1);
  for (const id of [1, 2]) upload(server, Buffer.concat([call(id), call(id), call(id)]));
  await until(() => served.length === 6, "all calls have run");
  assert.equal(served, [1, 2, 1, 2, 1, 2]);
  await server.close();
});

test("stalled uploads delay no small call, and their room passes on when they disconnect", async () => {
  const { server, served } = serverWithSlots(1);
  const stalled = Array.from({ length: 12 }, () => upload(server, call(1).subarray(0, CALL_BYTES - 4)));
  await turns((10 * CALL_BYTES) / CHUNK_BYTES);
  const impatient = upload(server, call(2));
  upload(server, call(3));
  upload(server, call(4, 100));
  await turns((3 * CALL_BYTES) / CHUNK_BYTES);
  assert.equal(served, [4]);
  for (const { stream } of [impatient, ...stalled]) stream.destroy();
  await until(() => served.includes(3), "the waiting call has run");
  await server.close();
});

test("a stalled upload does not delay other large calls", async () => {
  let served = 0;
  const service = echoService(() => {
    served += 1;
    return new Uint8Array(0);
  });
  const limits = { recordLimitBytes: 6 << 20, unfinishedLimitBytes: 16 << 20 };
  const server = new RpcServer({ services: [service], oneCallAtATime: true, limits });
  const stalled = upload(server, call(1).subarray(0, CALL_BYTES / 2));
  await until(stalled.isSent, "half of the call is sent");
  upload(server, call(2));
  for (let id = 3; id < 27; id++) upload(server, call(id, 120_000));
  await until(() => served === 25, "the other calls have run");
  stalled.stream.destroy();
  await server.close();
});

test("a burst that fills the room finishes beside an older upload that is slow", async () => {
  let served = 0;
  const handler = () => {
    served += 1;
    return new Uint8Array(0);
  };
  const procedure = { ...ECHO, args: varOpaqueCodec() };
  const service = { ...echoService(), procedures: new Map([[ECHO.proc, { procedure, handler }]]) };
  const limits = { recordLimitBytes: 6 << 20, unfinishedLimitBytes: 14 << 20 };
  const server = new RpcServer({ services: [service], oneCallAtATime: true, limits });
  const slow = upload(server, call(1).subarray(0, CALL_BYTES / 2));
  await until(slow.isSent, "half of the call is sent");
  for (const id of [2, 3, 4]) upload(server, call(id, 5 * CALL_BYTES));
  await until(() => served === 3, "the other calls have run");
  assert.is(server.stats.connectionsGivenUp, 0);
  slow.stream.destroy();
  await server.close();
});

test("a waiting handler learns of a disconnect behind large calls", async () => {
  let isGone = false;
  const service = echoService(async (_data, context) => {
    await new Promise<void>((resolve) => context.onGone(resolve));
    isGone = true;
    return new Uint8Array(0);
  });
  const server = new RpcServer({ services: [service], oneCallAtATime: true });
  const client = upload(server, Buffer.concat([call(1, 100), call(2, 200_000), call(3, 200_000)]));
  await until(client.isSent, "the server has read all calls");
  await turns(2);
  client.stream.push(null);
  await until(() => isGone, "the handler has ended");
  await server.close();
});

test("concurrent handlers of large calls can wait for each other, although they hold more than the room for uploads", async () => {
  const CALLS = 12;
  let started = 0;
  let replies = 0;
  const service = echoService(async (data) => {
    started += 1;
    await until(() => started === CALLS, "all handlers have started");
    replies += 1;
    return data;
  });
  const limits = { recordLimitBytes: CALL_BYTES + 100, unfinishedLimitBytes: 4 * CALL_BYTES };
  const server = new RpcServer({ services: [service], limits });
  for (let id = 1; id <= CALLS; id++) upload(server, call(id));
  await until(() => replies === CALLS, "all handlers have ended");
  assert.is(server.stats.connectionsGivenUp, 0);
  await server.close();
});

test.run();
