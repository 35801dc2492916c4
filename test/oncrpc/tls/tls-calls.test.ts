/** Calls over TLS: what holds without it holds with it (RFC 9289 §5.1.1). */

import { connect, createServer } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type CallContext,
  duplexStream,
  RpcClient,
  RpcServer,
  RpcTransportError,
  type ServerLimits,
  tlsTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes, concat, hex } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { echoCall, echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, ECHO_LIMIT_BYTES, type EchoHandler, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RawPeer, RawServer, record } from "../../support/raw-peer.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";
import {
  PROPER,
  probeCall,
  secure,
  securePeer,
  secureServer,
  startTlsReply,
} from "../../support/tls-peer.ts";
import { turns, until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");

function serve(
  use: (echo: TlsEcho) => Promise<void>,
  handler: EchoHandler = (data) => data,
  limits: Partial<ServerLimits> = {},
): Promise<void> {
  return TlsEcho.serve(use, {}, { services: [echoService(handler)], limits });
}

/** The same, with a proxy in between. */
async function serveBehindProxy(
  use: (echo: TlsEcho, proxy: TcpProxy) => Promise<void>,
  limits: Partial<ServerLimits> = {},
): Promise<void> {
  await serve(
    async (echo) => {
      const proxy = await TcpProxy.listen(echo.address.port);
      try {
        await use(echo, proxy);
      } finally {
        await proxy.close();
      }
    },
    undefined,
    limits,
  );
}

testThatNeeds(LACK, "messages of all sizes come back as they were, the largest too", () =>
  serve(async (echo) => {
    const client = echo.client();
    for (const size of [0, 1, 16_383, 16_384, 16_385, 100_000, ECHO_LIMIT_BYTES]) {
      const data = Uint8Array.from({ length: size }, (_, i) => (i * 31) >> 3);
      assert.is(Buffer.compare(await client.call(ECHO, data), data), 0, `${size} bytes`);
    }
  }),
);

testThatNeeds(LACK, "hundreds of calls at a time, large and small, are answered each with its own", () =>
  serve(async (echo) => {
    const client = echo.client();
    const sizes = Array.from({ length: 400 }, (_, i) => (i % 10 === 0 ? 50_000 + i : i + 1));
    const replies = await Promise.all(
      sizes.map((size) => client.call(ECHO, new Uint8Array(size).fill(size))),
    );
    assert.equal(
      replies.map((reply) => [reply.length, reply[0]]),
      sizes.map((size) => [size, size & 0xff]),
    );
    assert.is(echo.server.stats.connectionsAccepted, 1);
    assert.is(client.stats.repliesDropped, 0);
  }),
);

testThatNeeds(LACK, "nothing of a call can be read on the way", () =>
  serveBehindProxy(async (_, proxy) => {
    const secret = Buffer.from("a rather long secret, to be found if it were there");
    const peer = await securePeer({ host: proxy.host, port: proxy.port });
    const call = record(echoCall(2, secret));
    const before = proxy.passed.length;
    peer.send(call);
    assert.is(hex((await peer.receive(1))[0]!), hex(echoReply(2, secret)));
    assert.ok(proxy.passed.length >= before + 2);
    const all = Buffer.concat(proxy.passed.map((one) => one.bytes));
    assert.is(all.indexOf(secret), -1);
    assert.is(all.indexOf(call.subarray(4, 28)), -1);
    peer.destroy();
  }),
);

/** An alert in TLS 1.3: two bytes, their type in one, and a tag of sixteen, as application data (RFC 8446 §5.2, §6). */
const ENCRYPTED_ALERT = /^17030300 13[0-9a-f ]{42}$/;

testThatNeeds(
  LACK,
  "RFC 9289 §5.1.1: a client that closes ends the session with an alert, and then the connection",
  () =>
    serveBehindProxy(async (echo, proxy) => {
      const client = echo.client({}, {}, { host: proxy.host, port: proxy.port });
      await client.call(ECHO, A);
      const before = proxy.passed.length;
      client.close();
      await until(() => echo.server.stats.connections === 0, "the connection is gone");
      const said = proxy.passed.slice(before).filter(({ from }) => from === "client");
      assert.is(said.length, 1);
      assert.match(hex(said[0]!.bytes), ENCRYPTED_ALERT);
    }),
);

testThatNeeds(LACK, "RFC 9289 §5.1.1: a server sends a TLS alert when it closes an idle connection", () =>
  serveBehindProxy(
    (_, proxy) =>
      withStoppedTime(async (pass) => {
        const peer = await securePeer({ host: proxy.host, port: proxy.port });
        await peer.exchange(echoCall(2, A));
        const before = proxy.passed.length;
        pass(61);
        await peer.untilClosed();
        const said = proxy.passed.slice(before).filter(({ from }) => from === "server");
        assert.is(said.length, 1);
        assert.match(hex(said[0]!.bytes), ENCRYPTED_ALERT);
        peer.destroy();
      }),
    { idleTimeoutMs: 60 },
  ),
);

testThatNeeds(LACK, "recordLimitBytes and recordTimeoutMs hold inside TLS", () =>
  serve(
    async (echo) => {
      const good = await securePeer(echo.address);
      const large = await securePeer(echo.address);
      large.send(bytes("800003e9"));
      await large.untilClosed();
      const slow = await securePeer(echo.address);
      slow.send(record(echoCall(2, A)).slice(0, 20));
      await slow.untilClosed();
      assert.is(hex(await good.exchange(echoCall(2, A))), hex(echoReply(2, A)));
      good.destroy();
    },
    undefined,
    { recordLimitBytes: 1000, recordTimeoutMs: 60 },
  ),
);

testThatNeeds(
  LACK,
  "a client that does not read its replies is no longer read from, and is disconnected in the end",
  async () => {
    let handled = 0;
    const calls = 400;
    await serve(
      async (echo) => {
        const peer = await RawPeer.connect(echo.address);
        await peer.exchange(probeCall(1));
        const secured = await secure(peer, PROPER, false);
        const data = new Uint8Array(64 * 1024);
        for (let i = 0; i < calls; i++) secured.send(record(echoCall(i, data)));
        await until(() => echo.server.stats.connections === 0, "the client is disconnected");
        assert.ok(handled > 0 && handled < calls, `${handled} calls were handled`);
        secured.destroy();
      },
      (data) => {
        handled += 1;
        return data;
      },
      { unsentLimitBytes: 100_000, writeTimeoutMs: 200 },
    );
  },
);

testThatNeeds(LACK, "a client that reads late gets all its replies", () =>
  serve(
    async (echo) => {
      const peer = await RawPeer.connect(echo.address);
      await peer.exchange(probeCall(1));
      const secured = await secure(peer, PROPER, false);
      const data = new Uint8Array(64 * 1024);
      const xids = Array.from({ length: 200 }, (_, i) => i);
      for (const xid of xids) secured.send(record(echoCall(xid, data)));
      await turns(200);
      secured.socket.resume();
      assert.equal((await secured.receive(xids.length)).map(xidOf), xids);
      secured.destroy();
    },
    undefined,
    { unsentLimitBytes: 100_000 },
  ),
);

testThatNeeds(
  LACK,
  "calls to a server that does not read fail when they fill the memory set aside for them",
  async () => {
    const raw = await RawServer.listen();
    const transport = tlsTransport(raw, { prog: ECHO.prog, vers: ECHO.vers, ca: trusted().cert });
    const client = new RpcClient(transport, { unsentLimitBytes: 1024 * 1024 });
    const connected = client.connect();
    const peer = await raw.peer(0);
    const [probe] = await peer.receive(1);
    peer.send(record(startTlsReply(xidOf(probe!))));
    const secured = secureServer(peer, { ...loopback(), ALPNProtocols: ["sunrpc"] });
    const [nullCall] = await secured.receive(1);
    secured.socket.pause();
    secured.send(
      record(concat(nullCall!.slice(0, 4), bytes("00000001 00000000 00000000 00000000 00000000"))),
    );
    await connected;
    let error: RpcTransportError | undefined;
    const data = new Uint8Array(ECHO_LIMIT_BYTES);
    while (error === undefined) {
      client.call(ECHO, data).catch((failure: RpcTransportError) => {
        error = failure;
      });
      await turns(2);
    }
    assert.is(error.code, "SEND_BUFFER_FULL");
    client.close();
    await raw.close();
  },
);

testThatNeeds(LACK, "a client whose connection broke asks for TLS again on the next one", () =>
  serveBehindProxy(async (echo, proxy) => {
    const client = echo.client({}, {}, { host: proxy.host, port: proxy.port });
    await client.call(ECHO, A);
    proxy.loseNextReply();
    const error = await failureOfClass(RpcTransportError, client.call(ECHO, A));
    assert.is(error.code, "CONNECTION_LOST");
    assert.is(error.sent, true);
    assert.equal(await client.call(ECHO, A), A);
    assert.ok(client.tls !== undefined);
    assert.is(echo.server.stats.tlsHandshakes, 2);
    const plain = proxy.passed.filter((one) => one.from === "client" && one.bytes[0] === 0x80);
    assert.equal(
      plain.map((one) => one.bytes.length),
      [44, 44],
    );
  }),
);

testThatNeeds(
  LACK,
  "a client that ends its side of the session right behind its last call gets the reply",
  () =>
    serve(
      async (echo) => {
        const peer = await securePeer(echo.address);
        peer.socket.end(record(echoCall(2, A)));
        assert.is(hex((await peer.receive(1))[0]!), hex(echoReply(2, A)));
        await peer.untilClosed();
        await until(() => echo.server.stats.connections === 0, "the connection is gone");
      },
      async (data, context) => {
        await new Promise<void>((resolve) => context.onGone(resolve));
        await turns();
        return data;
      },
    ),
);

testThatNeeds(
  LACK,
  "RFC 9289 §5.1.1: calls back go through the same session, and none in plaintext while it begins",
  async () => {
    const contexts: CallContext[] = [];
    const service = echoService((data, context) => {
      contexts.push(context);
      return data;
    });
    await TlsEcho.serve(
      async (echo) => {
        const peer = await RawPeer.connect(echo.address);
        await peer.exchange(echoCall(1, A));
        await peer.exchange(probeCall(2));
        const back = contexts[0]!.caller!.call(ECHO, bytes("62"));
        await turns(20);
        assert.is(peer.messages.length, 2);
        const secured = await secure(peer, PROPER);
        const [call] = await secured.receive(1);
        assert.is(hex(call!.slice(4)), hex(echoCall(0, bytes("62")).slice(4)));
        secured.send(record(echoReply(xidOf(call!), bytes("63"))));
        assert.equal(await back, bytes("63"));
        secured.destroy();
      },
      { require: false },
      { services: [service] },
    );
  },
);

testThatNeeds(
  LACK,
  "a stream of the client's side can be served, too: both call each other in one session",
  async () => {
    const inner: EchoHandler = async (data, { caller }) =>
      data.length > 1 ? data : caller!.call(ECHO, concat(data, data));
    await serve(async (echo) => {
      const transport = tlsTransport(echo.address, { prog: ECHO.prog, vers: ECHO.vers, ca: trusted().cert });
      const here = new RpcServer({ services: [echoService(inner)] });
      const connection = here.serve(await transport.connect(new AbortController().signal))!;
      assert.is(connection.tls?.protocol, "TLSv1.3");
      assert.equal(await connection.caller.call(ECHO, A), concat(A, A));
      await here.close();
    }, inner);
  },
);

testThatNeeds(LACK, "a server that calls before it answers anything is answered", async () => {
  const raw = await RawServer.listen();
  const transport = tlsTransport(raw, { prog: ECHO.prog, vers: ECHO.vers, ca: trusted().cert });
  const here = new RpcServer({ services: [echoService()] });
  const connecting = transport.connect(new AbortController().signal).then((stream) => here.serve(stream));
  const peer = await raw.peer(0);
  const [probe] = await peer.receive(1);
  peer.send(record(startTlsReply(xidOf(probe!))));
  const secured = secureServer(peer, { ...loopback(), ALPNProtocols: ["sunrpc"] });
  const [nullCall] = await secured.receive(1);
  const answer = concat(nullCall!.slice(0, 4), bytes("00000001 00000000 00000000 00000000 00000000"));
  secured.send(concat(record(echoCall(7, A)), record(echoCall(8, A)).slice(0, 9)));
  secured.send(concat(record(echoCall(8, A)).slice(9), record(answer), record(echoCall(9, A))));
  await connecting;
  const replies = (await secured.receive(4)).slice(1);
  assert.equal(
    replies.map(hex),
    [7, 8, 9].map((xid) => hex(echoReply(xid, A))),
  );
  await here.close();
  await raw.close();
});

testThatNeeds(LACK, "over a Unix-domain socket a client may ask for TLS as well", () =>
  serve(async (echo) => {
    const path = join(scratchDirectory(), "rpc.sock");
    await echo.server.listenUnix(path);
    const peer = new RawPeer(connect(path));
    await peer.exchange(probeCall(1));
    const secured = await secure(peer, PROPER);
    assert.is(hex(await secured.exchange(echoCall(2, A))), hex(echoReply(2, A)));
    secured.destroy();
  }),
);

testThatNeeds(LACK, "a client may request TLS over any Duplex that is served", () =>
  serve(async (echo) => {
    const path = join(scratchDirectory(), "pipe.sock");
    // A Duplex that is no socket: JavaScript passes the bytes on.
    const listener = createServer((socket) => {
      const duplex = new Duplex({
        read: () => void socket.resume(),
        write: (chunk, _, done) => void socket.write(chunk, done),
        final: (done) => void socket.end(done),
        destroy: (error, done) => {
          socket.destroy();
          done(error);
        },
      });
      socket.on("data", (chunk) => void (duplex.push(chunk) || socket.pause()));
      socket.on("end", () => duplex.push(null));
      socket.on("error", () => {});
      echo.server.serve(duplexStream(duplex, "pipe"));
    });
    await new Promise<void>((resolve) => listener.listen(path, resolve));
    const peer = new RawPeer(connect(path));
    await peer.exchange(probeCall(1));
    const secured = await secure(peer, PROPER);
    const data = new Uint8Array(300_000).fill(7);
    assert.is(hex(await secured.exchange(echoCall(2, data))), hex(echoReply(2, data)));
    secured.destroy();
    listener.close();
    await until(() => echo.server.stats.connections === 0, "the connection is gone");
  }),
);

test.run();
