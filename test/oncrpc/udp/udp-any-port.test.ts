import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcTimeoutError, RpcTransportError, RpcUdpClient } from "../../../src/oncrpc/index.ts";
import { words } from "../../support/bytes.ts";
import { NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOfLoopbackSubnet, testThatNeeds } from "../../support/needs.ts";

async function bound(host: string): Promise<Socket> {
  const socket = createSocket("udp4");
  socket.bind(0, host);
  await once(socket, "listening");
  return socket;
}

/** A server that takes calls on one socket, and replies by another. */
async function withOddServer(replyHost: string, run: (port: number) => Promise<void>): Promise<void> {
  const calls = await bound("127.0.0.1");
  const replies = await bound(replyHost);
  calls.on("message", (message: Buffer, from: RemoteInfo) => {
    replies.send(words(message.readUInt32BE(0), 1, 0, 0, 0, 0), from.port, from.address);
  });
  try {
    await run(calls.address().port);
  } finally {
    calls.close();
    replies.close();
  }
}

test("a reply from another port of the server counts when that is asked for, as rpcbind needs it", () =>
  withOddServer("127.0.0.1", async (port) => {
    const client = new RpcUdpClient({ host: "127.0.0.1", port }, { anyPort: true });
    await client.call(NULL, undefined);
    client.close();
    const strict = new RpcUdpClient({ host: "127.0.0.1", port }, { timeoutMs: 100 });
    await failureOfClass(RpcTimeoutError, strict.call(NULL, undefined));
    strict.close();
  }));

testThatNeeds(lackOfLoopbackSubnet(), "a reply from another address never counts", () =>
  withOddServer("127.0.0.2", async (port) => {
    const client = new RpcUdpClient({ host: "127.0.0.1", port }, { anyPort: true, timeoutMs: 100 });
    await failureOfClass(RpcTimeoutError, client.call(NULL, undefined));
    client.close();
  }),
);

test("a port that is none is an error of the transport, too", async () => {
  for (const port of [0, 65_536]) {
    const client = new RpcUdpClient({ host: "127.0.0.1", port }, { anyPort: true });
    assert.is((await failureOfClass(RpcTransportError, client.call(NULL, undefined))).code, "CONNECT_FAILED");
    client.close();
  }
});

test.run();
