/** A client that asks for TLS, and what it makes of the answers (RFC 9289 §4.1, §5, §6.1.1). */
import type { TLSSocketOptions } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcCancelledError,
  RpcClient,
  type RpcClientOptions,
  RpcServer,
  RpcTransportError,
  type TlsClientOptions,
  type TlsOutcome,
  tlsTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { type RawPeer, RawServer, record } from "../../support/raw-peer.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";
import { AUTH_TLS, secureServer, startTlsReply } from "../../support/tls-peer.ts";
import { turns, until } from "../../support/until.ts";
import { warningsOf } from "../../support/with-mocks.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");
const STARTTLS_WORDS = [0x5354_4152, 0x5454_4c53] as const;
/** The record of a probe, its header included. */
const PROBE_BYTES = 44;

/** A client, and a server in the hands of the test. */
class Scripted {
  readonly raw: RawServer;
  readonly client: RpcClient;
  readonly outcomes: TlsOutcome[] = [];
  private calls = 0;

  private constructor(raw: RawServer, tls: Partial<TlsClientOptions>, options: RpcClientOptions) {
    this.raw = raw;
    const transport = tlsTransport(raw, {
      prog: ECHO.prog,
      vers: ECHO.vers,
      onOutcome: (outcome) => this.outcomes.push(outcome),
      ...tls,
    });
    this.client = new RpcClient(transport, options);
  }

  static async run(
    use: (scripted: Scripted) => Promise<void>,
    tls: Partial<TlsClientOptions> = {},
    options: RpcClientOptions = {},
  ): Promise<void> {
    const raw = await RawServer.listen();
    const scripted = new Scripted(raw, tls, options);
    try {
      await use(scripted);
    } finally {
      scripted.client.close();
      await raw.close();
    }
  }

  /** Makes a call, and waits for the probe. */
  async probed(): Promise<{ call: Promise<Uint8Array>; peer: RawPeer; xid: number }> {
    const call = this.client.call(ECHO, A);
    call.catch(() => {});
    const peer = await this.raw.peer(this.calls++);
    const [probe] = await peer.receive(1);
    return { call, peer, xid: xidOf(probe!) };
  }
}

/** What a call fails with when the server answers the probe with `answer`. Nothing but the probe may have been sent. */
async function refusedWith(
  answer: (xid: number) => Uint8Array | "end" | "reset",
  tls: Partial<TlsClientOptions> = {},
): Promise<RpcTransportError> {
  let error: RpcTransportError | undefined;
  await Scripted.run(async (scripted) => {
    const { call, peer, xid } = await scripted.probed();
    const message = answer(xid);
    if (message === "end") peer.socket.end();
    else if (message === "reset") peer.socket.resetAndDestroy();
    else peer.send(message);
    error = await failureOfClass(RpcTransportError, call);
    assert.is(error.sent, false);
    await peer.untilClosed();
    assert.is(peer.socket.bytesRead, PROBE_BYTES);
    assert.equal(
      scripted.outcomes.map(({ outcome }) => outcome),
      ["failed"],
    );
  }, tls);
  return error!;
}

test("RFC 9289 §4.1: the client asks with a NULL call of its program, an empty AUTH_TLS credential, and waits", () =>
  Scripted.run(async ({ client, raw }) => {
    void client.connect().catch(() => {});
    const peer = await raw.peer(0);
    const [probe] = await peer.receive(1);
    assert.is(
      hex(probe!.slice(4)),
      "00000000 00000002 20000e40 00000003 00000000 00000007 00000000 00000000 00000000",
    );
    void client.call(ECHO, A).catch(() => {});
    await turns();
    assert.is(peer.socket.bytesRead, PROBE_BYTES);
  }));

test("RFC 9289 §6.1.1: require: a server that denies AUTH_TLS, as libtirpc does, is not called", async () => {
  for (const [authStat, name] of [
    [1, "AUTH_BADCRED"],
    [2, "AUTH_REJECTEDCRED"],
    [5, "AUTH_TOOWEAK"],
  ] as const) {
    const error = await refusedWith((xid) => record(words(xid, 1, 1, 1, authStat)));
    assert.is(error.code, "TLS_UNAVAILABLE");
    assert.match(error.message, /TLS is required, and the server does not offer it/);
    assert.match(error.message, name);
  }
});

test("RFC 9289 §4.1: require: nor is one that speaks another version of RPC, or has the program and no STARTTLS", async () => {
  const answers: readonly (readonly number[])[] = [
    [1, 0, 2, 2],
    [0, 0, 0, 0],
    [0, 0, 0, 1],
    [0, 0, 0, 2, 1, 1],
  ];
  for (const answer of answers) {
    const error = await refusedWith((xid) => record(words(xid, 1, ...answer)));
    assert.is(error.code, "TLS_UNAVAILABLE");
    assert.match(error.message, /TLS is required, and the server does not offer it/);
  }
});

test("RFC 9289 §4.1: only AUTH_NONE with exactly the bytes STARTTLS says that TLS may begin", async () => {
  const verifiers: readonly (readonly number[])[] = [
    [1, 8, ...STARTTLS_WORDS],
    [AUTH_TLS, 8, ...STARTTLS_WORDS],
    [0, 8, STARTTLS_WORDS[0], STARTTLS_WORDS[1] + 1],
    [0, 4, STARTTLS_WORDS[0]],
    [0, 12, ...STARTTLS_WORDS, 0],
    [0, 7, STARTTLS_WORDS[0], 0x5454_4c00],
    [0, 8, 0x7374_6172, 0x7474_6c73],
  ];
  for (const verifier of verifiers) {
    const error = await refusedWith((xid) => record(words(xid, 1, 0, ...verifier, 0)));
    assert.is(error.code, "TLS_UNAVAILABLE");
  }
});

test("require: a server that ends the connection instead of an answer is not called", async () => {
  for (const end of ["end", "reset"] as const) {
    const error = await refusedWith(() => end);
    assert.is(error.code, "TLS_UNAVAILABLE");
    assert.match(error.message, /the AUTH_TLS probe got no valid reply/);
  }
});

test("what is not the reply to the probe is no answer, whatever the mode", async () => {
  const answers: readonly ((xid: number) => Uint8Array)[] = [
    (xid) => record(startTlsReply(xid + 1)),
    (xid) => record(words(xid, 0, 2, ECHO.prog, ECHO.vers, 0, 0, 0, 0, 0)),
    (xid) => record(startTlsReply(xid).slice(0, 20)),
    (xid) => record(words(xid, 1, 0, 0, 401)),
    () => record(new Uint8Array(0)),
    () => words(0x8000_0000 + 513),
    () => Buffer.from("HTTP/1.1 400 Bad Request\r\n\r\n"),
  ];
  for (const mode of ["require", "try"] as const)
    for (const answer of answers) {
      const error = await refusedWith(answer, { mode });
      assert.is(error.code, "TLS_UNAVAILABLE");
      assert.match(error.message, /the AUTH_TLS probe got no valid reply/);
    }
});

test("RFC 9289 §5.1.1: bytes in plaintext behind STARTTLS end the connection, before a ClientHello is sent", async () => {
  for (const mode of ["require", "try"] as const)
    for (const extra of [record(echoReply(1, A)), bytes("80"), words(0)]) {
      const error = await refusedWith((xid) => concat(record(startTlsReply(xid)), extra), { mode });
      assert.match(error.message, /extra plaintext followed the answer/);
    }
});

test("a server that does not answer the probe: CONNECT_TIMEOUT, and nothing else was sent", () =>
  Scripted.run(
    async (scripted) => {
      const { call, peer } = await scripted.probed();
      const error = await failureOfClass(RpcTransportError, call);
      assert.is(error.code, "CONNECT_TIMEOUT");
      await peer.untilClosed();
      assert.is(peer.socket.bytesRead, PROBE_BYTES);
    },
    {},
    { connectTimeoutMs: 30 },
  ));

test("close: a client that waits for the answer, or for the handshake, hangs up at once", async () => {
  for (const isAnswered of [false, true])
    await Scripted.run(async (scripted) => {
      const { call, peer, xid } = await scripted.probed();
      if (isAnswered) {
        peer.send(record(startTlsReply(xid)));
        await until(() => peer.socket.bytesRead > PROBE_BYTES, "the ClientHello came");
      }
      scripted.client.close();
      await failureOfClass(RpcCancelledError, call);
      await peer.untilClosed();
    });
});

test("RFC 9289 §5: the client speaks TLS 1.3 and nothing older, and says that it wants RPC: ALPN sunrpc", () =>
  Scripted.run(async (scripted) => {
    const { peer, xid } = await scripted.probed();
    const hello: Buffer[] = [];
    peer.socket.removeAllListeners("data");
    peer.socket.on("data", (chunk: Buffer) => hello.push(chunk));
    peer.send(record(startTlsReply(xid)));
    await until(() => hello.length > 0, "the ClientHello came");
    const text = Buffer.concat(hello).toString("hex");
    assert.match(text, /^1603/);
    // Extension 16: a list of seven bytes with one name of six (RFC 7301 §3.1).
    assert.match(text, `001000090007 06${Buffer.from("sunrpc").toString("hex")}`.replace(" ", ""));
    // Extension 43: one version, 0x0304 (RFC 8446 §4.2.1).
    assert.match(text, "002b0003020304");
  }));

/** What a call fails with whose server begins TLS with these options. */
async function failsWith(
  server: TLSSocketOptions,
  tls: Partial<TlsClientOptions> = {},
): Promise<RpcTransportError> {
  let error: RpcTransportError | undefined;
  await Scripted.run(
    async (scripted) => {
      const { call, peer, xid } = await scripted.probed();
      peer.send(record(startTlsReply(xid)));
      const secured = secureServer(peer, server);
      error = await failureOfClass(RpcTransportError, call);
      assert.is(error.sent, false);
      await secured.untilClosed();
      assert.equal(secured.messages, []);
      assert.equal(
        scripted.outcomes.map(({ outcome }) => outcome),
        ["failed"],
      );
    },
    { ca: trusted().cert, ...tls },
  );
  return error!;
}

testThatNeeds(LACK, "RFC 9289 §5: a server without TLS 1.3 is refused, in both modes", async () => {
  for (const mode of ["require", "try"] as const) {
    const error = await failsWith(
      { ...loopback(), ALPNProtocols: ["sunrpc"], maxVersion: "TLSv1.2" },
      { mode },
    );
    assert.is(error.code, "TLS_FAILED");
    assert.match(error.message, /TLS 1\.3/);
  }
});

testThatNeeds(
  LACK,
  "RFC 9289 §5: a server that does not choose ALPN sunrpc is refused, before a call is sent",
  async () => {
    const without = await failsWith(loopback());
    assert.is(without.code, "TLS_FAILED");
    assert.match(without.message, /ALPN `sunrpc`/);
    const other = await failsWith({ ...loopback(), ALPNProtocols: ["h2"] });
    assert.is(other.code, "TLS_FAILED");
    assert.match(other.message, /ALPN `sunrpc`/);
  },
);

testThatNeeds(LACK, 'with alpn: "optional" a server that says nothing of ALPN is called', () =>
  Scripted.run(
    async (scripted) => {
      const { call, peer, xid } = await scripted.probed();
      peer.send(record(startTlsReply(xid)));
      const secured = secureServer(peer, loopback());
      const [ping] = await secured.receive(1);
      secured.send(record(words(xidOf(ping!), 1, 0, 0, 0, 0)));
      const [, echo] = await secured.receive(2);
      secured.send(record(echoReply(xidOf(echo!), A)));
      assert.equal(await call, A);
    },
    { ca: trusted().cert, alpn: "optional" },
  ),
);

test("RFC 9289 §6.1.1: what is not TLS in answer to the ClientHello ends in TLS_FAILED, in both modes", async () => {
  for (const mode of ["require", "try"] as const)
    await Scripted.run(
      async (scripted) => {
        const { call, peer, xid } = await scripted.probed();
        peer.send(record(startTlsReply(xid)));
        await until(() => peer.socket.bytesRead > PROBE_BYTES, "the ClientHello came");
        peer.send(record(words(xid, 1, 0, 0, 0, 0)));
        const error = await failureOfClass(RpcTransportError, call);
        assert.is(error.code, "TLS_FAILED");
        assert.is(error.sent, false);
        assert.match(error.message, /the received data is not TLS/);
        await peer.untilClosed();
        assert.is(scripted.raw.peers.length, 1);
      },
      { mode },
    );
});

test("a server that ends the connection in the handshake: TLS_FAILED, in both modes", async () => {
  for (const mode of ["require", "try"] as const)
    await Scripted.run(
      async (scripted) => {
        const { call, peer, xid } = await scripted.probed();
        peer.send(record(startTlsReply(xid)));
        await until(() => peer.socket.bytesRead > PROBE_BYTES, "the ClientHello came");
        peer.destroy();
        const error = await failureOfClass(RpcTransportError, call);
        assert.is(error.code, "TLS_FAILED");
        assert.match(error.message, /ended the connection/);
      },
      { mode },
    );
});

test("RFC 9289 §4.1: try: with a server that says that it has no TLS, calls go on in plaintext, on the same connection", async () => {
  const server = new RpcServer({ services: [echoService((_, { tls }) => Buffer.from(String(tls)))] });
  const outcomes: TlsOutcome[] = [];
  const client = new RpcClient(
    tlsTransport(await server.listen(), {
      prog: ECHO.prog,
      vers: ECHO.vers,
      mode: "try",
      onOutcome: (outcome) => outcomes.push(outcome),
    }),
  );
  const results = await Promise.all(Array.from({ length: 20 }, () => client.call(ECHO, A)));
  assert.is(Buffer.concat(results).toString(), "undefined".repeat(20));
  assert.is(client.tls, undefined);
  assert.is(server.stats.connectionsAccepted, 1);
  assert.equal(
    outcomes.map(({ outcome }) => outcome),
    ["plaintext"],
  );
  assert.match((outcomes[0] as { reason: string }).reason, "AUTH_REJECTEDCRED");
  client.close();
  await server.close();
});

testThatNeeds(
  LACK,
  "try: a server that has TLS is called over TLS, and one that is not trusted is not called at all",
  () =>
    TlsEcho.serve(async (echo) => {
      const client = echo.client({ mode: "try" });
      assert.equal(await client.call(ECHO, A), A);
      assert.is(client.tls?.protocol, "TLSv1.3");
      const stranger = echo.client({ mode: "try", ca: [] });
      const error = await failureOfClass(RpcTransportError, stranger.call(ECHO, A));
      assert.is(error.code, "TLS_FAILED");
      assert.equal(
        echo.outcomes.filter(({ outcome }) => outcome === "plaintext"),
        [],
      );
    }),
);

testThatNeeds(
  LACK,
  "the environment variable NODE_TLS_REJECT_UNAUTHORIZED does not turn the check of certificates off",
  () =>
    TlsEcho.serve(async (echo) => {
      process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = "0";
      try {
        const warnings = await warningsOf(async () => {
          const error = await failureOfClass(RpcTransportError, echo.client({ ca: [] }).call(ECHO, A));
          assert.is(error.code, "TLS_FAILED");
        });
        assert.match(warnings.join(), "NODE_TLS_REJECT_UNAUTHORIZED", "Node.js has seen the variable");
      } finally {
        delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
      }
    }),
);

/** Connects, and returns the number of round trips that the transport reported before its last one. */
async function connectSteps(echo: TlsEcho, tls: Partial<TlsClientOptions>): Promise<number> {
  const transport = tlsTransport(echo.address, {
    prog: ECHO.prog,
    vers: ECHO.vers,
    ca: trusted().cert,
    ...tls,
  });
  let steps = 0;
  const stream = await transport.connect(new AbortController().signal, undefined, () => steps++);
  assert.ok(stream.tls);
  stream.destroy();
  return steps;
}

testThatNeeds(LACK, 'probe: "fallback" saves a round trip if the server does not need the probe', () =>
  TlsEcho.serve(
    async (echo) => {
      assert.is(await connectSteps(echo, {}), 3);
      assert.is(await connectSteps(echo, { probe: "fallback" }), 2);
    },
    { probe: "optional" },
  ),
);

testThatNeeds(LACK, 'probe: "fallback" reaches a server that needs the probe, and reports no failure', () =>
  TlsEcho.serve(async (echo) => {
    const outcomes: string[] = [];
    await connectSteps(echo, { probe: "fallback", onOutcome: ({ outcome }) => outcomes.push(outcome) });
    assert.equal(outcomes, ["secured"]);
  }),
);

testThatNeeds(
  LACK,
  'probe: "fallback" sends no call and does not reconnect if a certificate is rejected',
  () =>
    TlsEcho.serve(
      async (echo) => {
        const proxy = await TcpProxy.listen(echo.address.port);
        const wrongName = { servername: "other.example" };
        const noCertificate = {};
        for (const tls of [wrongName, noCertificate]) {
          const client = echo.client({ ...tls, probe: "fallback", mode: "try" }, {}, proxy);
          const error = await failureOfClass(RpcTransportError, client.call(ECHO, A));
          assert.equal([error.code, error.sent], ["TLS_FAILED", false]);
        }
        await proxy.close();
        assert.is(proxy.connections, 2);
      },
      { probe: "optional", clientCertificates: "required" },
    ),
);

test.run();
