/** Which replies a UDP client accepts from a server with several addresses. */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcTimeoutError,
  RpcTransportError,
  RpcUdpClient,
  type RpcUdpClientOptions,
} from "../../../src/oncrpc/index.ts";
import { hex, words } from "../../support/bytes.ts";
import { echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOfLoopbackSubnet, testThatNeeds } from "../../support/needs.ts";
import { turns, until } from "../../support/until.ts";

const CALLED = "127.0.0.2";
const SEND_ONCE = { minMs: 600_000, maxMs: 600_000 };
const SHORT = { timeoutMs: 50 };

interface Server {
  readonly called: Socket;
  readonly otherAddress: Socket;
  readonly otherPort: Socket;
  readonly received: Buffer[];
  /** The socket that sends the replies. Without one, the server is silent. */
  replier: Socket | undefined;
}

async function bound(host: string, port: number): Promise<Socket> {
  const socket = createSocket("udp4");
  await once(socket.bind(port, host), "listening");
  return socket;
}

async function withServer(
  options: RpcUdpClientOptions,
  use: (client: RpcUdpClient, server: Server) => Promise<void>,
) {
  const called = await bound(CALLED, 0);
  const { port } = called.address();
  const otherAddress = await bound("127.0.0.3", port);
  const otherPort = await bound("127.0.0.3", 0);
  const server: Server = { called, otherAddress, otherPort, received: [], replier: undefined };
  called.on("message", (message: Buffer, from: RemoteInfo) => {
    server.received.push(message);
    server.replier?.send(words(message.readUInt32BE(0), 1, 0, 0, 0, 0), from.port, from.address);
  });
  const client = new RpcUdpClient({ host: CALLED, port }, { retransmission: SEND_ONCE, ...options });
  try {
    await use(client, server);
  } finally {
    client.close();
    for (const socket of [called, otherAddress, otherPort]) await socket[Symbol.asyncDispose]();
  }
}

const timesOut = (client: RpcUdpClient) =>
  failureOfClass(RpcTimeoutError, client.call(NULL, undefined, SHORT));

testThatNeeds(lackOfLoopbackSubnet(), "a reply from another address counts if it has the server's port", () =>
  withServer({}, async (client, server) => {
    server.replier = server.otherPort;
    await timesOut(client);
    server.replier = server.otherAddress;
    await client.call(NULL, undefined);
    assert.is(client.local?.host, "127.0.0.1");
  }),
);

testThatNeeds(lackOfLoopbackSubnet(), "anyAddress: false accepts only the address that was called", () =>
  withServer({ anyAddress: false }, async (client, server) => {
    server.replier = server.otherAddress;
    await timesOut(client);
    server.replier = server.called;
    await client.call(NULL, undefined);
  }),
);

testThatNeeds(lackOfLoopbackSubnet(), "anyAddress: true always accepts any address and port", () =>
  withServer({ anyAddress: true }, async (client, server) => {
    for (const replier of [server.called, server.otherAddress, server.otherPort]) {
      server.replier = replier;
      await client.call(NULL, undefined);
    }
  }),
);

testThatNeeds(
  lackOfLoopbackSubnet(),
  "after a reply from the called address, other addresses are ignored until two calls have timed out",
  () =>
    withServer({}, async (client, server) => {
      server.replier = server.called;
      await client.call(NULL, undefined);
      server.replier = server.otherAddress;
      await timesOut(client);
      await timesOut(client);
      await client.call(NULL, undefined);
    }),
);

testThatNeeds(lackOfLoopbackSubnet(), "an unanswered call is followed by a call of procedure 0", () =>
  withServer({}, async (client, { received }) => {
    client.call(ECHO, Uint8Array.of(1)).catch(() => {});
    await until(() => received.length === 2, "the probe arrives");
    assert.is(hex(received[1]!.subarray(4)), hex(words(0, 2, ECHO.prog, ECHO.vers, 0, 0, 0, 0, 0)));
  }),
);

testThatNeeds(
  lackOfLoopbackSubnet(),
  "a call fails without a retransmission if a server that replied from another address has stopped",
  () =>
    withServer({}, async (client, server) => {
      server.replier = server.otherAddress;
      await client.call(NULL, undefined);
      server.called.close();
      assert.is(
        (await failureOfClass(RpcTransportError, client.call(NULL, undefined))).code,
        "CONNECT_FAILED",
      );
    }),
);

test("a reply counts if the server closed its port just afterwards, and the system reports that first", async () => {
  // Without a lookup, Node sends a datagram at once.
  const server = createSocket({ type: "udp4", lookup: (address, _, done) => done(null, address, 4) });
  await Promise.all([once(server, "listening"), server.bind(0, "127.0.0.1")]);
  const address = { host: "127.0.0.1", port: server.address().port };
  const client = new RpcUdpClient(address, { retransmission: SEND_ONCE });
  server.once("message", (message: Buffer, from: RemoteInfo) => {
    server.send(words(message.readUInt32BE(0), 1, 0, 0, 0, 0), from.port, from.address);
    server.close();
    client.call(NULL, undefined).catch(() => {});
  });
  await client.call(NULL, undefined).finally(() => client.close());
});

testThatNeeds(
  lackOfLoopbackSubnet(),
  "a probe's reply from the called address excludes other addresses",
  () =>
    withServer({}, async (client, { called, otherAddress }) => {
      const result = client.call(ECHO, Uint8Array.of(0));
      const [call, caller] = await once(called, "message");
      const [probe, prober] = await once(called, "message");
      const reply = async (socket: Socket, message: Uint8Array, to: RemoteInfo): Promise<void> => {
        await new Promise((resolve) => socket.send(message, to.port, to.address, resolve));
        await turns();
      };
      await reply(called, words(xidOf(probe), 1, 0, 0, 0, 0), prober);
      await reply(otherAddress, echoReply(xidOf(call), Uint8Array.of(1)), caller);
      await reply(called, echoReply(xidOf(call), Uint8Array.of(2)), caller);
      assert.equal([...(await result)], [2]);
    }),
);

test.run();
