/** How long a connection stays open after the server has sent its last reply and ended its side. */
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcServer } from "../../../src/oncrpc/index.ts";
import type { ServerConnection } from "../../../src/oncrpc/server/server-connection.ts";
import { bytes } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const CALL = record(echoCall(1, bytes("61")));
const LINGER_MS = 2000;

for (const [title, sendsAgain, closeTimeoutMs, staysOpen] of [
  ["a peer that still sends calls is not reset, because replies may be in transit", true, 60_000, true],
  ["a peer that still sends calls is disconnected after closeTimeoutMs", true, LINGER_MS, false],
  ["a silent peer is disconnected without waiting for closeTimeoutMs", false, 60_000, false],
] as const)
  test(title, async () => {
    const service = echoService((data) => {
      connection.finish();
      return data;
    });
    const server = new RpcServer({ services: [service], limits: { closeTimeoutMs } });
    const peer = new MemoryPeer();
    const connection = server.serve(peer.far) as ServerConnection;
    peer.send(CALL);
    await until(() => peer.ended, "the server has ended its side");
    const endedMs = performance.now();
    if (sendsAgain) peer.send(CALL);
    await turns(5);
    connection.sweep(endedMs + LINGER_MS);
    const { isOpen } = connection;
    peer.end();
    await server.close();
    assert.is(isOpen, staysOpen);
  });

test("close delivers a reply that the kernel still holds, although the client sends another call", async () => {
  const reply = new Uint8Array(500_000);
  const server = new RpcServer({ services: [echoService(() => reply)], onDroppedCall: () => {} });
  const { host, port } = await server.listen();
  const socket = connect({ host, port, allowHalfOpen: true });
  socket.write(CALL);
  await once(socket, "readable");
  const closing = server.close();
  await turns(5);
  socket.write(CALL);
  await turns(5);
  let received = 0;
  for await (const chunk of socket) received += chunk.length;
  await closing;
  assert.ok(received > reply.length, `${received} bytes arrived`);
});

test.run();
