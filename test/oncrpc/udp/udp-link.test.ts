import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type HostPort,
  RpcServer,
  RpcTimeoutError,
  RpcTransportError,
  RpcUdpClient,
} from "../../../src/oncrpc/index.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { until } from "../../support/until.ts";

const ONE = Uint8Array.of(1);

/** Runs `use` with a healthy server, and a slow one that answers ECHO only after `release`. */
async function withServers(
  use: (stage: {
    client: RpcUdpClient;
    places: HostPort[];
    slow: RpcServer;
    healthy: RpcServer;
    release: () => void;
  }) => Promise<void>,
): Promise<void> {
  let release = (): void => {};
  const released = new Promise<Uint8Array>((resolve) => {
    release = () => resolve(ONE);
  });
  const slow = new RpcServer({ services: [echoService(() => released)], limits: { closeTimeoutMs: 1 } });
  const healthy = new RpcServer({ services: [echoService()] });
  const places = [await slow.listenUdp(), await healthy.listenUdp()];
  const client = new RpcUdpClient(
    { target: "test", locate: async () => [...places] },
    { retransmission: { minMs: 10, maxMs: 10 } },
  );
  try {
    await use({ client, places, slow, healthy, release });
  } finally {
    release();
    client.close();
    await Promise.all([slow.close(), healthy.close()]);
  }
}

function timeOut(client: RpcUdpClient): Promise<unknown> {
  return failureOfClass(RpcTimeoutError, client.call(ECHO, ONE, { timeoutMs: 5 }));
}

test("after a timeout new calls go to the next address, and waiting calls stay where they are", () =>
  withServers(async ({ client, slow, healthy, release }) => {
    const waiting = client.call(ECHO, ONE);
    await timeOut(client);
    await client.call(ECHO, ONE);
    const { duplicatesDropped } = slow.stats.udp;
    await until(
      () => slow.stats.udp.duplicatesDropped > duplicatesDropped,
      "the waiting call is retransmitted",
    );
    release();
    await waiting;
    assert.equal([slow.stats.udp.calls, healthy.stats.udp.calls], [2, 1]);
  }));

test("an address that has replied is left only after two timeouts in a row", () =>
  withServers(async ({ client, healthy }) => {
    await client.call(NULL, undefined);
    await timeOut(client);
    await timeOut(client);
    assert.is(healthy.stats.udp.calls, 0);
    assert.equal(await client.call(ECHO, ONE), ONE);
  }));

test("after a timeout the server is looked up again, and found at its new port", () =>
  withServers(async ({ client, places }) => {
    const newPlace = places.pop()!;
    await client.call(NULL, undefined);
    places[0] = newPlace;
    await timeOut(client);
    assert.equal(await client.call(ECHO, ONE), ONE);
  }));

test("an idle client's first call finds a server that has restarted on another port", () =>
  withServers(async ({ client, places, slow }) => {
    await client.call(NULL, undefined);
    await slow.close();
    places.shift();
    assert.equal(await client.call(ECHO, ONE), ONE);
  }));

test("a call that the old server may have executed is not sent to the new port", () =>
  withServers(async ({ client, places, slow, healthy }) => {
    await client.call(NULL, undefined);
    const failure = failureOfClass(RpcTransportError, client.call(ECHO, ONE));
    await until(() => slow.stats.udp.calls === 2, "the call has started");
    places.shift();
    await slow.close();
    await failure;
    assert.is(healthy.stats.udp.calls, 0);
  }));

test("the refusal of a later one-way call does not move an executed call to the new port", () =>
  withServers(async ({ places, slow, healthy }) => {
    const options = { timeoutMs: 7_200_000, retransmission: { minMs: 3_600_000, maxMs: 3_600_000 } };
    const client = new RpcUdpClient({ target: "test", locate: async () => [places.shift()!] }, options);
    await client.call(NULL, undefined);
    const failure = failureOfClass(RpcTransportError, client.call(ECHO, ONE));
    await until(() => slow.stats.udp.calls === 2, "the call has started");
    await slow.close();
    await client.send(ECHO, ONE);
    await failure.finally(() => client.close());
    assert.is(healthy.stats.udp.calls, 0);
  }));

test.run();
