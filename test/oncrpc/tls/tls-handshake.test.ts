/** Handshakes that a server refuses, that never end, and that come in bulk (RFC 9289 §5; limits). */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import tls, { type ConnectionOptions } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { bytes, hex } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { echoCall, echoReply } from "../../support/echo-messages.ts";
import { ECHO } from "../../support/echo-service.ts";
import { failureOf } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RawPeer } from "../../support/raw-peer.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";
import { PROPER, probeCall, secure, securePeer } from "../../support/tls-peer.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");
/** A TLS record of the type handshake that claims to be a ClientHello of 512 bytes. */
const HALF_HELLO = bytes("16030102 00010001 fc0303");

async function probed(echo: TlsEcho): Promise<RawPeer> {
  const peer = await RawPeer.connect(echo.address);
  await peer.exchange(probeCall(1));
  return peer;
}

/** The server refuses a handshake, says why, and serves others as before. */
async function isRefused(options: ConnectionOptions, expected: RegExp): Promise<void> {
  await TlsEcho.serve(async (echo) => {
    const good = echo.client();
    await good.call(ECHO, A);
    const peer = await probed(echo);
    const secured = await secure(peer, options).catch(() => undefined);
    secured?.send(echoCall(2, A));
    await (secured ?? peer).untilClosed();
    assert.equal(secured?.messages ?? [], []);
    await until(() => echo.failures.length === 1, "the failure is told");
    assert.match(echo.failures[0]!, expected);
    assert.equal(await good.call(ECHO, A), A);
    assert.is(echo.server.stats.tlsHandshakes, 1);
    assert.is(echo.server.stats.tlsHandshakesFailed, 1);
  });
}

testThatNeeds(LACK, "RFC 9289 §5: a client that does not say ALPN sunrpc is refused", async () => {
  await isRefused({ rejectUnauthorized: false }, /ALPN `sunrpc`/);
  await isRefused({ ...PROPER, ALPNProtocols: ["h2", "http/1.1"] }, /ALPN `sunrpc`/);
});

testThatNeeds(LACK, 'with alpn: "optional" it is served, but not one that wants something else', () =>
  TlsEcho.serve(
    async (echo) => {
      const isServed = async (): Promise<void> => {
        const peer = await securePeer(echo.address, { rejectUnauthorized: false });
        assert.is(hex(await peer.exchange(echoCall(2, A))), hex(echoReply(2, A)));
        peer.destroy();
      };
      await isServed();
      echo.server.setTls({ ...loopback(), ca: trusted().cert });
      await isServed();
      const other = await probed(echo);
      await secure(other, { ...PROPER, ALPNProtocols: ["h2"] }).catch(() => undefined);
      await until(() => echo.failures.length === 1, "the failure is told");
      assert.match(echo.failures[0]!, /ALPN `sunrpc`/);
    },
    { alpn: "optional" },
  ),
);

testThatNeeds(LACK, "RFC 9289 §5: one that says it among others is not", () =>
  TlsEcho.serve(async (echo) => {
    const peer = await securePeer(echo.address, { ...PROPER, ALPNProtocols: ["h2", "sunrpc"] });
    assert.is(hex(await peer.exchange(echoCall(2, A))), hex(echoReply(2, A)));
    peer.destroy();
  }),
);

testThatNeeds(LACK, "RFC 9289 §5: a client that speaks no TLS 1.3 is refused", () =>
  isRefused({ ...PROPER, maxVersion: "TLSv1.2" }, /TLS 1\.3/),
);

testThatNeeds(LACK, "garbage that begins like a handshake ends that connection, and no other", () =>
  TlsEcho.serve(async (echo) => {
    const good = await securePeer(echo.address);
    for (const garbage of [
      "16ffffff ffffffff",
      "16030100 04deadbe ef160301 0004dead beef",
      "16808080 80808080",
    ]) {
      const peer = await probed(echo);
      peer.send(bytes(garbage));
      await peer.untilClosed();
    }
    await until(() => echo.failures.length === 3, "the failures are told");
    assert.is(hex(await good.exchange(echoCall(2, A))), hex(echoReply(2, A)));
    good.destroy();
  }),
);

testThatNeeds(
  LACK,
  "handshakeTimeoutMs: whoever does not begin with the handshake, or does not end it, is disconnected",
  () =>
    TlsEcho.serveInStoppedTime(
      async (echo, pass) => {
        const good = await securePeer(echo.address);
        const [silent, half] = [await probed(echo), await probed(echo)];
        half.send(HALF_HELLO);
        pass(60);
        // Dripping does not help. The server has read the drop when it answers what was sent after it.
        half.send(bytes("00"));
        await good.exchange(echoCall(2, A));
        assert.equal(echo.failures, []);
        pass(1);
        await Promise.all([silent.untilClosed(), half.untilClosed()]);
        await until(() => echo.failures.length === 2, "the failures are told");
        for (const reason of echo.failures) assert.match(reason, /not finished in time/);
        assert.is(hex(await good.exchange(echoCall(2, A))), hex(echoReply(2, A)));
        good.destroy();
      },
      {},
      { limits: { handshakeTimeoutMs: 60 } },
    ),
);

testThatNeeds(LACK, "a connection that is reset in the handshake is forgotten", () =>
  TlsEcho.serve(async (echo) => {
    for (const sent of [bytes(""), bytes("16"), HALF_HELLO]) {
      const peer = await probed(echo);
      peer.send(sent);
      await new Promise((resolve) => peer.socket.write("", resolve));
      peer.socket.resetAndDestroy();
    }
    await until(() => echo.server.stats.connections === 0, "the connections are gone");
    assert.is(echo.server.stats.tlsHandshakesFailed, 3);
    const peer = await securePeer(echo.address);
    assert.is(hex(await peer.exchange(echoCall(2, A))), hex(echoReply(2, A)));
    peer.destroy();
  }),
);

testThatNeeds(LACK, "a ClientHello that comes byte by byte is one", () =>
  TlsEcho.serve(async (echo) => {
    const relay = await byteByByte(echo.address);
    const peer = await securePeer(relay.address);
    assert.is(hex(await peer.exchange(echoCall(2, A))), hex(echoReply(2, A)));
    peer.destroy();
    relay.close();
  }),
);

/** Passes what a client sends on to a server, one byte in a segment. */
async function byteByByte(target: { host: string; port: number }): Promise<{
  address: { host: string; port: number };
  close: () => void;
}> {
  const server = createServer((near: Socket) => {
    const far = connect(target).setNoDelay(true);
    for (const socket of [near, far]) socket.on("error", () => {});
    far.pipe(near);
    near.on("data", (chunk: Buffer) => {
      for (const byte of chunk) far.write(Buffer.of(byte));
    });
    near.on("close", () => far.destroy());
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  return { address: { host: "127.0.0.1", port }, close: () => void server.close() };
}

testThatNeeds(LACK, "close: handshakes under way do not hold the server up", async () => {
  let peers: RawPeer[] = [];
  await TlsEcho.serve(async (echo) => {
    peers = [await probed(echo), await probed(echo)];
    peers[1]!.send(HALF_HELLO);
    await echo.server.close();
  });
  for (const peer of peers) await peer.untilClosed();
});

testThatNeeds(
  LACK,
  "connectionsLimit: handshakes that are not begun make room for new connections, the oldest first",
  () =>
    TlsEcho.serve(
      async (echo) => {
        const first = await probed(echo);
        const second = await probed(echo);
        const third = await securePeer(echo.address);
        await first.untilClosed();
        assert.is(second.closed, false);
        assert.is(hex(await third.exchange(echoCall(2, A))), hex(echoReply(2, A)));
        assert.is(echo.server.stats.connectionsEvicted, 1);
        for (const peer of [second, third]) peer.destroy();
      },
      {},
      { limits: { connectionsLimit: 2 } },
    ),
);

testThatNeeds(
  LACK,
  "handshakes that fail, by the hundred, beside one that does not: each is told, nothing is left",
  () =>
    TlsEcho.serve(async (echo) => {
      const good = echo.client();
      await good.call(ECHO, A);
      const bad = async (i: number): Promise<void> => {
        const peer = await probed(echo);
        if (i % 4 === 0) await failureOf(secure(peer, { ...PROPER, maxVersion: "TLSv1.2" }));
        else if (i % 4 === 1) peer.send(bytes("16030100 04deadbe ef"));
        else if (i % 4 === 2) peer.socket.resetAndDestroy();
        else peer.send(bytes("80000004 00000000"));
        await peer.untilClosed();
      };
      for (let round = 0; round < 5; round++) {
        await Promise.all(Array.from({ length: 20 }, (_, i) => bad(i)));
        assert.equal(await good.call(ECHO, A), A);
      }
      await until(() => echo.server.stats.connections === 1, "the connections are gone");
      assert.is(echo.server.stats.tlsHandshakesFailed, 100);
      assert.is(echo.failures.length, 100);
    }),
);

/** Handshakes that are begun and not ended, by as many connections. */
async function halfDone(echo: TlsEcho, count: number): Promise<RawPeer[]> {
  const peers = await Promise.all(Array.from({ length: count }, () => probed(echo)));
  for (const peer of peers) peer.send(HALF_HELLO);
  return peers;
}

testThatNeeds(LACK, "certificates are read once, however many handshakes are under way, or fail", () =>
  TlsEcho.serve(async (echo) => {
    const { createSecureContext } = tls;
    let contexts = 0;
    tls.createSecureContext = (options) => {
      contexts += 1;
      return createSecureContext(options);
    };
    try {
      const peers = await halfDone(echo, 40);
      for (const peer of peers) peer.socket.end();
      await until(() => echo.server.stats.tlsHandshakesFailed === 40, "the failures are told");
      assert.is(contexts, 0);
      const good = await securePeer(echo.address);
      // The client's own.
      assert.is(contexts, 1);
      good.destroy();
    } finally {
      tls.createSecureContext = createSecureContext;
    }
  }),
);

testThatNeeds(LACK, "handshakesLimit: a client waits until another handshake is done or has failed", () =>
  TlsEcho.serveInStoppedTime(
    async (echo) => {
      const half = await halfDone(echo, 3);
      await until(() => echo.server.stats.tlsHandshakesWaiting === 1, "one has to wait");
      const secured = [1, 2].map(() => securePeer(echo.address));
      await until(() => echo.server.stats.tlsHandshakesWaiting === 3, "so have those that come later");
      // The limit is that of the offer, and a renewal gives no other.
      echo.server.setTls({ ...loopback(), ca: trusted().cert });
      const later = securePeer(echo.address);
      await until(() => echo.server.stats.tlsHandshakesWaiting === 4, "and those that come after that");
      // Who waited for a turn ends as well, and does not keep it.
      for (const peer of half) peer.socket.end();
      await until(() => echo.server.stats.tlsHandshakesFailed === 3, "those that have ended are told");
      for (const peer of await Promise.all([...secured, later])) {
        assert.is(hex(await peer.exchange(echoCall(2, A))), hex(echoReply(2, A)));
        peer.destroy();
      }
      assert.is(echo.server.stats.tlsHandshakesWaiting, 0);
      for (const peer of half) peer.destroy();
    },
    { handshakesLimit: 2 },
  ),
);

testThatNeeds(LACK, "a client that leaves while it waits for its handshake gets none", () =>
  TlsEcho.serveInStoppedTime(
    async (echo) => {
      const [first, ...waiting] = await halfDone(echo, 3);
      await until(() => echo.server.stats.tlsHandshakesWaiting === 2, "two have to wait");
      for (const peer of waiting) peer.socket.end();
      await until(() => echo.server.stats.tlsHandshakesWaiting === 0, "they have left the queue");
      assert.is(echo.server.stats.tlsHandshakesFailed, 2, "the first still has its turn");
      for (const peer of [first!, ...waiting]) peer.destroy();
    },
    { handshakesLimit: 1 },
  ),
);

testThatNeeds(
  LACK,
  "handshakeTimeoutMs: whoever waits for others is disconnected with them, and others are served",
  () =>
    TlsEcho.serveInStoppedTime(
      async (echo, pass) => {
        const half = await halfDone(echo, 5);
        await until(() => echo.server.stats.tlsHandshakesWaiting === 4, "all but one wait");
        pass(201);
        for (const peer of half) await peer.untilClosed();
        await until(() => echo.failures.length === 5, "the failures are told");
        assert.is(echo.server.stats.tlsHandshakesWaiting, 0);
        const good = await securePeer(echo.address);
        assert.is(hex(await good.exchange(echoCall(2, A))), hex(echoReply(2, A)));
        good.destroy();
      },
      { handshakesLimit: 1 },
      { limits: { handshakeTimeoutMs: 200 } },
    ),
);

testThatNeeds(
  LACK,
  'with probe: "optional" a connection may begin with the handshake, as stunnel does',
  async () => {
    const begin = (echo: TlsEcho): Promise<RawPeer> =>
      RawPeer.connect(echo.address).then((peer) => secure(peer, { rejectUnauthorized: false }));
    await TlsEcho.serve(
      async (echo) => {
        const peer = await begin(echo);
        assert.is(hex(await peer.exchange(echoCall(2, A))), hex(echoReply(2, A)));
        peer.destroy();
        assert.equal(await echo.client().call(ECHO, A), A, "the probe is answered as before");
        // Behind a call in plaintext it is none: whoever stands between could have made that call.
        const mixed = await RawPeer.connect(echo.address);
        await mixed.exchange(echoCall(1, A));
        mixed.socket.write(HALF_HELLO);
        await mixed.untilClosed();
      },
      { probe: "optional", alpn: "optional" },
    );
    await TlsEcho.serve(async (echo) => {
      assert.ok((await failureOf(begin(echo))) instanceof Error);
    });
  },
);

testThatNeeds(LACK, "a thousand clients that stop in the middle of their handshake keep nobody out", () =>
  TlsEcho.serveInStoppedTime(async (echo, pass) => {
    const waiting = (count: number): Promise<void> =>
      until(() => echo.server.stats.tlsHandshakesWaiting === count, `${count} wait for their turn`);
    const stopped = await halfDone(echo, 1_000);
    await waiting(1_000 - 256);
    const answer = echo.client().call(ECHO, A);
    // Three seconds: sooner than the handshakes of the others are given up, which takes ten.
    for (const begun of [256, 512, 768]) {
      await waiting(1_001 - begun);
      pass(1_000);
    }
    await waiting(0);
    assert.equal(await answer, A);
    assert.is(echo.server.stats.tlsHandshakesFailed, 0);
    for (const peer of stopped) peer.destroy();
  }),
);

testThatNeeds(
  LACK,
  "what `renewal` returns serves the next connection, unless it cannot be used",
  async () => {
    const other = trusted().issue({ commonName: "second", altNames: "IP:127.0.0.1" });
    let next: { cert: string; key: string } | undefined;
    await TlsEcho.serve(
      async (echo) => {
        const shown = async (): Promise<string | undefined> => {
          const client = echo.client();
          await client.call(ECHO, A);
          client.close();
          const last = echo.outcomes.at(-1);
          assert.is(last?.outcome, "secured");
          const peer = await securePeer(echo.address);
          const subject = (peer.socket as tls.TLSSocket).getPeerX509Certificate()?.subject;
          peer.destroy();
          return subject;
        };
        assert.is(await shown(), "CN=server");
        next = { cert: other.cert, key: loopback().key };
        assert.is(await shown(), "CN=server");
        next = other;
        assert.is(await shown(), "CN=second");
      },
      { renewal: () => next && { ...next, ca: trusted().cert } },
    );
  },
);

test.run();
