/** How a server is asked for TLS, and what it says to that (RFC 9289 §4.1, §5.1.1). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Authenticate, AuthStat, RpcServer } from "../../../src/oncrpc/index.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { echoCall, echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, type EchoHandler, echoService } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { loopback, TlsEcho } from "../../support/tls-echo.ts";
import { AUTH_TLS, PROPER, probeCall, secure, securePeer, startTlsReply } from "../../support/tls-peer.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");
const WITH_PLAINTEXT = { require: false };

/** auth_stat (RFC 5531 §9). */
const AUTH_BADCRED = 1;
const AUTH_REJECTEDCRED = 2;
const AUTH_BADVERF = 3;

/** MSG_DENIED, AUTH_ERROR (RFC 5531 §9). */
function denial(xid: number, authStat: number): string {
  return hex(words(xid, 1, 1, 1, authStat));
}

async function serves(peer: RawPeer, xid: number): Promise<void> {
  assert.is(hex(await peer.exchange(echoCall(xid, A))), hex(echoReply(xid, A)));
}

/** A handler that notes which calls it saw, and answers those of the test's choice only when told to. */
class Seen {
  readonly xids: number[] = [];
  readonly secured: boolean[] = [];
  private readonly slow: readonly number[];
  private readonly answers = new Map<number, () => void>();

  constructor(...slow: readonly number[]) {
    this.slow = slow;
  }

  readonly handler: EchoHandler = (data, { xid, tls }) => {
    this.xids.push(xid);
    this.secured.push(tls !== undefined);
    if (!this.slow.includes(xid)) return data;
    return new Promise((resolve) => this.answers.set(xid, () => resolve(data)));
  };

  async answer(xid: number): Promise<void> {
    await until(() => this.answers.has(xid), `call ${xid} is in flight`);
    this.answers.get(xid)!();
  }
}

/** What is sent is dropped with the connection, and nothing comes back; nor does any call reach the handler. */
async function isDropped(data: Uint8Array, replies: number = 0): Promise<void> {
  const seen = new Seen();
  await TlsEcho.serve(
    async (echo) => {
      const peer = await RawPeer.connect(echo.address);
      if (replies > 0) await peer.exchange(probeCall(1));
      peer.send(data);
      await peer.untilClosed();
      // Not even an alert.
      assert.is(peer.chunks, replies);
      assert.equal(seen.xids, []);
      await until(() => echo.failures.length === 1, "the failure is told");
      assert.match(echo.failures[0]!, /plaintext after the AUTH_TLS probe/);
      assert.is(echo.server.stats.tlsHandshakesFailed, 1);
    },
    {},
    { services: [echoService(seen.handler)] },
  );
}

testThatNeeds(
  LACK,
  "RFC 9289 §4.1: a NULL call with an empty AUTH_TLS credential is answered STARTTLS, to the byte",
  () =>
    TlsEcho.serve(async ({ address }) => {
      const peer = await RawPeer.connect(address);
      peer.send(
        bytes(`80000028 00000001 00000000 00000002 20000e40 00000003 00000000
               00000007 00000000 00000000 00000000`),
      );
      const [reply] = await peer.receive(1);
      assert.is(hex(reply!), "00000001 00000001 00000000 00000000 00000008 53544152 54544c53 00000000");
      peer.destroy();
    }),
);

testThatNeeds(LACK, "RFC 9289 §5.1.1: the handshake and the calls follow on the same connection", () =>
  TlsEcho.serve(async ({ address, server }) => {
    const peer = await securePeer(address);
    await serves(peer, 2);
    assert.is(server.stats.connectionsAccepted, 1);
    assert.is(server.stats.tlsHandshakes, 1);
    peer.destroy();
  }),
);

testThatNeeds(
  LACK,
  "RFC 9289 §4.1: STARTTLS is said with PROG_UNAVAIL and PROG_MISMATCH, too, and TLS begins",
  () =>
    TlsEcho.serve(async ({ address }) => {
      for (const [asked, rest] of [
        [{ prog: 100_000 }, [1]],
        [{ vers: 9 }, [2, 3, 3]],
      ] as const) {
        const peer = await RawPeer.connect(address);
        const reply = await peer.exchange(probeCall(7, asked));
        assert.is(hex(reply), hex(concat(startTlsReply(7).slice(0, -4), words(...rest))));
        const secured = await secure(peer, PROPER);
        await serves(secured, 8);
        secured.destroy();
      }
    }),
);

testThatNeeds(LACK, "RFC 9289 §4.1: AUTH_TLS in a call other than NULL is denied with AUTH_BADCRED", () =>
  TlsEcho.serve(async ({ address }) => {
    const peer = await RawPeer.connect(address);
    assert.is(hex(await peer.exchange(probeCall(1, { proc: ECHO.proc }))), denial(1, AUTH_BADCRED));
    await serves(peer, 2);
    const secured = await securePeer(address);
    assert.is(hex(await secured.exchange(probeCall(3, { proc: ECHO.proc }))), denial(3, AUTH_BADCRED));
    await serves(secured, 4);
    for (const one of [peer, secured]) one.destroy();
  }, WITH_PLAINTEXT),
);

testThatNeeds(
  LACK,
  "RFC 9289 §4.1: a probe inside TLS is denied with AUTH_BADCRED, and the session goes on",
  () =>
    TlsEcho.serve(async ({ address }) => {
      const peer = await securePeer(address);
      assert.is(hex(await peer.exchange(probeCall(2))), denial(2, AUTH_BADCRED));
      peer.send(concat(record(probeCall(3)), record(echoCall(4, A))));
      assert.equal((await peer.receive(3)).slice(1).map(hex), [
        denial(3, AUTH_BADCRED),
        hex(echoReply(4, A)),
      ]);
      peer.destroy();
    }),
);

testThatNeeds(
  LACK,
  "RFC 9289 §4.1: a probe whose credential or verifier is not empty, or with arguments, is none",
  () =>
    TlsEcho.serve(async ({ address }) => {
      const peer = await RawPeer.connect(address);
      const call = [0, 2, ECHO.prog, ECHO.vers, 0] as const;
      const body = words(1, ...call, AUTH_TLS, 4, 0, 0, 0);
      assert.is(hex(await peer.exchange(body)), denial(1, AUTH_BADCRED));
      const verifierFlavor = words(2, ...call, AUTH_TLS, 0, 1, 0);
      assert.is(hex(await peer.exchange(verifierFlavor)), denial(2, AUTH_BADVERF));
      const verifierBody = words(3, ...call, AUTH_TLS, 0, 0, 4, 0);
      assert.is(hex(await peer.exchange(verifierBody)), denial(3, AUTH_BADVERF));
      const garbage = words(4, ...call, AUTH_TLS, 0, 0, 0, 0);
      assert.is(hex(await peer.exchange(garbage)), hex(words(4, 1, 0, 0, 0, 4)));
      await serves(peer, 5);
      peer.destroy();
    }, WITH_PLAINTEXT),
);

test("RFC 9289 §4.1: a server without TLS denies a probe with AUTH_ERROR, and goes on in plaintext", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const peer = await RawPeer.connect(await server.listen());
  assert.is(hex(await peer.exchange(probeCall(1))), denial(1, AUTH_REJECTEDCRED));
  await serves(peer, 2);
  peer.destroy();
  await server.close();
});

test("a hook that lets everybody in is not asked about AUTH_TLS, which is nobody", async () => {
  const asked: number[] = [];
  const authenticate: Authenticate = ({ proc }) => {
    asked.push(proc);
    return AuthStat.AUTH_OK;
  };
  const server = new RpcServer({ services: [echoService()], authenticate });
  const peer = await RawPeer.connect(await server.listen());
  for (const proc of [0, ECHO.proc])
    assert.is(hex(await peer.exchange(probeCall(proc, { proc }))), denial(proc, AUTH_REJECTEDCRED));
  await serves(peer, 2);
  assert.equal(asked, [ECHO.proc]);
  peer.destroy();
  await server.close();
});

testThatNeeds(LACK, "a stream that has no means to begin TLS is told that there is none", async () => {
  const server = new RpcServer({ services: [echoService()], tls: loopback() });
  const peer = new MemoryPeer();
  server.serve(peer.far);
  peer.send(record(probeCall(1)));
  assert.is(hex((await peer.receive(1))[0]!), denial(1, AUTH_REJECTEDCRED));
  await server.close();
});

testThatNeeds(
  LACK,
  "RFC 9289 §5.1.1: a call behind the probe, in the same segment, is dropped with the connection",
  () => isDropped(concat(record(probeCall(1)), record(echoCall(2, A)))),
);

testThatNeeds(
  LACK,
  "RFC 9289 §5.1.1: so is half a record behind it, a second probe, or a record that breaks the rules",
  async () => {
    await isDropped(concat(record(probeCall(1)), record(echoCall(2, A)).slice(0, 9)));
    await isDropped(concat(record(probeCall(1)), bytes("80")));
    await isDropped(concat(record(probeCall(1)), record(probeCall(2))));
    await isDropped(concat(record(probeCall(1)), words(0)));
    // A reply would have been to a call in plaintext, and there is no plaintext any more.
    await isDropped(concat(record(probeCall(1)), record(echoReply(2, A))));
  },
);

testThatNeeds(LACK, "RFC 9289 §4.1: so is a ClientHello that does not wait for the answer", () =>
  isDropped(concat(record(probeCall(1)), bytes("16030100 05010000 0103"))),
);

testThatNeeds(
  LACK,
  "RFC 9289 §5.1.1: so is a call, or another probe, in place of the ClientHello",
  async () => {
    await isDropped(record(echoCall(2, A)), 1);
    await isDropped(record(probeCall(2)), 1);
    await isDropped(bytes("00"), 1);
    // The handshake that follows does not save it.
    await isDropped(concat(record(echoCall(2, A)), bytes("16030100 05010000 0103")), 1);
  },
);

testThatNeeds(
  LACK,
  "RFC 9289 §5.1.1: calls before the probe are answered in plaintext, and before it",
  async () => {
    const seen = new Seen();
    await TlsEcho.serve(
      async ({ address, outcomes }) => {
        const peer = await RawPeer.connect(address);
        peer.send(concat(record(echoCall(1, A)), record(echoCall(2, A)), record(probeCall(3))));
        const replies = await peer.receive(3);
        assert.equal(
          replies.map(hex),
          [1, 2].map((xid) => hex(echoReply(xid, A))).concat(hex(startTlsReply(3))),
        );
        const secured = await secure(peer, PROPER);
        await serves(secured, 4);
        assert.equal(seen.xids, [1, 2, 4]);
        assert.equal(seen.secured, [false, false, true]);
        assert.equal(
          outcomes.map(({ outcome }) => outcome),
          ["plaintext", "secured"],
        );
        secured.destroy();
      },
      WITH_PLAINTEXT,
      { services: [echoService(seen.handler)] },
    );
  },
);

testThatNeeds(
  LACK,
  "a probe waits for the calls before it to be answered: nothing in plaintext follows STARTTLS",
  async () => {
    const seen = new Seen(1);
    await TlsEcho.serve(
      async ({ address }) => {
        const peer = await RawPeer.connect(address);
        peer.send(concat(record(echoCall(1, A)), record(probeCall(2))));
        await seen.answer(1);
        assert.equal((await peer.receive(2)).map(xidOf), [1, 2]);
        const secured = await secure(peer, PROPER);
        await serves(secured, 3);
        secured.destroy();
      },
      WITH_PLAINTEXT,
      { services: [echoService(seen.handler)] },
    );
  },
);

testThatNeeds(
  LACK,
  "what comes behind a probe that waits is dropped with the connection; the call before is answered",
  async () => {
    const seen = new Seen(1);
    await TlsEcho.serve(
      async (echo) => {
        const peer = await RawPeer.connect(echo.address);
        peer.send(concat(record(echoCall(1, A)), record(probeCall(2)), record(echoCall(3, A))));
        await seen.answer(1);
        await peer.untilClosed();
        assert.equal(peer.messages.map(xidOf), [1]);
        assert.equal(seen.xids, [1]);
        assert.match(echo.failures[0]!, /plaintext after the AUTH_TLS probe/);
      },
      WITH_PLAINTEXT,
      { services: [echoService(seen.handler)] },
    );
  },
);

testThatNeeds(LACK, "a client that asks for TLS and ends its side is disconnected, whenever it does so", () =>
  TlsEcho.serve(async (echo) => {
    const atOnce = await RawPeer.connect(echo.address);
    atOnce.socket.end(record(probeCall(1)));
    await atOnce.untilClosed();
    const later = await RawPeer.connect(echo.address);
    await later.exchange(probeCall(1));
    later.socket.end();
    await later.untilClosed();
    await until(() => echo.server.stats.connections === 0, "both connections are closed");
    assert.is(echo.server.stats.tlsHandshakesFailed, 2);
    assert.equal(echo.failures.length, 2);
  }),
);

test.run();
