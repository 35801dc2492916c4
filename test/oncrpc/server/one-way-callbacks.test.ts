import { test } from "uvu";
import * as assert from "uvu/assert";
import { memoryStreamPair, RpcServer } from "../../../src/oncrpc/index.ts";
import { ECHO, ECHO_LIMIT_BYTES, echoService, NULL } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { until } from "../../support/until.ts";

const LARGE = new Uint8Array(ECHO_LIMIT_BYTES);
const oneWayService = echoService((data, context) => {
  context.noReply();
  return data;
});

test("a reply follows a one-way callback that fills the output buffer", async () => {
  const service = echoService(async (data, context) => {
    await new Promise(setImmediate);
    void context.caller!.send(ECHO, LARGE);
    return data;
  });
  const [near, far] = memoryStreamPair({ windowBytes: Number.POSITIVE_INFINITY });
  new RpcServer({ services: [service] }).serve(far);
  const connection = new RpcServer({ services: [oneWayService] }).serve(near)!;
  assert.equal(await connection.caller.call(ECHO, Uint8Array.of(1)), Uint8Array.of(1));
  connection.finish();
});

test("both sides can send large batches at the same time", async () => {
  const server = new RpcServer({ services: [oneWayService] });
  await Promise.all(
    memoryStreamPair().map(async (stream) => {
      const { caller } = server.serve(stream)!;
      for (let count = 0; count < 12; count++) await caller.send(ECHO, LARGE);
      await caller.call(NULL, undefined);
    }),
  );
  await server.close();
});

test("a connection on which the server sends one-way calls is not idle", () =>
  withStoppedTime(async (pass) => {
    const server = new RpcServer({ services: [], limits: { idleTimeoutMs: 20 } });
    const subscriber = new MemoryPeer();
    const busy = server.serve(subscriber.far)!;
    const quiet = server.serve(new MemoryPeer().far)!;
    pass(15);
    await busy.caller.send(NULL, undefined);
    await subscriber.receive(1);
    pass(15);
    await until(() => !quiet.isOpen, "the quiet connection is closed");
    assert.ok(busy.isOpen);
    subscriber.destroy();
    await server.close();
  }));

test.run();
