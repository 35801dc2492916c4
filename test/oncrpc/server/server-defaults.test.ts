import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  DEFAULT_SERVER_LIMITS,
  RpcClient,
  RpcServer,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { DEFAULT_DUPLICATE_CACHE_LIMITS } from "../../../src/oncrpc/udp/duplicate-cache.ts";
import { DEFAULT_UDP_LIMITS, udpSettings } from "../../../src/oncrpc/udp/udp-limits.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOf } from "../../support/failure.ts";

function allUndefined(options: object): object {
  return Object.fromEntries(Object.keys(options).map((name) => [name, undefined]));
}

test("options that are undefined get their defaults", async () => {
  const server = new RpcServer({ services: [echoService()], limits: allUndefined(DEFAULT_SERVER_LIMITS) });
  const address = allUndefined({ host: "", port: 0, ipv6Only: false, fd: 0 });
  const tcp = await server.listen(address);
  const udp = await server.listenUdp(address);
  assert.equal([tcp.host, udp.host], ["127.0.0.1", "127.0.0.1"]);
  for (const client of [new RpcClient(tcpTransport(tcp)), new RpcUdpClient(udp)]) {
    await client.call(NULL, undefined);
    client.close();
  }
  await server.close();
  const duplicateCache = allUndefined(DEFAULT_DUPLICATE_CACHE_LIMITS);
  assert.equal(udpSettings({ ...allUndefined(DEFAULT_UDP_LIMITS), duplicateCache }), udpSettings({}));
});

test("without onHandlerError, the error of a handler becomes a process warning", async () => {
  const server = new RpcServer({ services: [echoService(() => Promise.reject(new Error("planted")))] });
  const client = new RpcClient(tcpTransport(await server.listen()));
  const [[warning]] = await Promise.all([
    once(process, "warning"),
    failureOf(client.call(ECHO, Uint8Array.of(1))),
  ]);
  assert.match(warning.message, /ECHO.*127\.0\.0\.1/);
  assert.match(warning.detail, "planted");
  client.close();
  await server.close();
});

test.run();
