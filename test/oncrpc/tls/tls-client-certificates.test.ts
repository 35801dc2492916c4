/** Which hosts a server lets call it over TLS, and what it knows of them (RFC 9289 §4.2, §5.2.1). */
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Authenticate,
  AuthStat,
  type CallContext,
  type RpcClient,
  type RpcClientOptions,
  RpcDeniedError,
  RpcTransportError,
  type TlsClientOptions,
  type TlsServerOptions,
  type TlsSession,
} from "../../../src/oncrpc/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { bytes, hex } from "../../support/bytes.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, type Certified } from "../../support/certificates.ts";
import { ROOT, run } from "../../support/child-programs.ts";
import { echoCall, echoReply } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RawPeer } from "../../support/raw-peer.ts";
import { TlsEcho, trusted } from "../../support/tls-echo.ts";
import { PROPER, securePeer } from "../../support/tls-peer.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");

/** Run where Node trusts the authority of CERT_FILE as it does the world's. The client relies on that, the server must not. */
const WITHOUT_CA = `
  import { readFileSync } from "node:fs";
  import { RpcClient, RpcServer, tlsTransport } from "../src/oncrpc/index.ts";
  import { ECHO, echoService } from "./support/echo-service.ts";
  const cert = readFileSync(process.env.CERT_FILE, "utf8");
  const key = readFileSync(process.env.KEY_FILE, "utf8");
  const reasons = [];
  const onOutcome = ({ reason }) => reasons.push(reason ?? "");
  const server = new RpcServer({ services: [echoService()], tls: { cert, key, onOutcome } });
  const address = await server.listen();
  for (const identity of [{}, { cert, key }]) {
    const client = new RpcClient(tlsTransport(address, { prog: ECHO.prog, vers: ECHO.vers, ...identity }));
    console.log(await client.call(ECHO, Buffer.from("a")).then(() => "called", ({ code }) => code));
    client.close();
  }
  console.log(reasons.join(" "));
  await server.close();
`;

/** A server that notes the sessions that calls come in. No handshake times out, however slow the machine is. */
async function serve(
  tls: Partial<TlsServerOptions>,
  use: (echo: TlsEcho, sessions: (TlsSession | undefined)[]) => Promise<void>,
): Promise<void> {
  const sessions: (TlsSession | undefined)[] = [];
  const service = echoService((data, { tls: session }) => {
    sessions.push(session);
    return data;
  });
  await TlsEcho.serveInStoppedTime((echo) => use(echo, sessions), tls, { services: [service] });
}

/** What a call of a client with this identity fails with, and what the server says about it. */
async function refusal(
  echo: TlsEcho,
  identity: Partial<TlsClientOptions>,
): Promise<{ error: RpcTransportError; reason: string }> {
  const before = echo.failures.length;
  const client = echo.client(identity);
  const error = await failureOfClass(RpcTransportError, client.call(ECHO, A));
  assert.is(error.sent, false);
  client.close();
  await until(() => echo.failures.length > before, "the server has said why");
  return { error, reason: echo.failures.at(-1)! };
}

testThatNeeds(
  LACK,
  "RFC 9289 §4.2: a handler knows the host of its caller by the certificate, which was found to be good",
  () =>
    serve({ clientCertificates: "required" }, async (echo, sessions) => {
      const me = trusted().issue({ commonName: "host-7", altNames: "DNS:host-7.example" });
      const client = echo.client(me);
      assert.equal(await client.call(ECHO, A), A);
      const [session] = sessions;
      assert.is(session!.protocol, "TLSv1.3");
      assert.match(session!.cipher, /^TLS_/);
      const certificate = session!.peerCertificate!;
      assert.is(certificate.subject, "CN=host-7");
      assert.is(certificate.issuer, "CN=Trusted");
      assert.is(certificate.subjectAltName, "DNS:host-7.example");
      assert.match(certificate.fingerprint256, /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/);
      assert.match(client.tls!.peerCertificate!.subject, "CN=server");
    }),
);

testThatNeeds(
  LACK,
  "RFC 9289 §4.2: by default a client may be anonymous: the server asks for a certificate, and takes none for none",
  () =>
    serve({}, async (echo, sessions) => {
      assert.equal(await echo.client().call(ECHO, A), A);
      assert.is(sessions[0]!.peerCertificate, undefined);
      assert.is(sessions[0]!.protocol, "TLSv1.3");
    }),
);

testThatNeeds(LACK, "RFC 5280 §4.1.2.6: a certificate with an empty subject is as good as any", () =>
  serve({ clientCertificates: "required" }, async (echo, sessions) => {
    const me = trusted().issue({ commonName: "", altNames: "critical,DNS:web.example" });
    assert.equal(await echo.client(me).call(ECHO, A), A);
    const { subject, subjectAltName } = sessions[0]!.peerCertificate!;
    // The empty subject is undefined or an empty string, depending on the build of Node.js.
    assert.equal([subject ?? "", subjectAltName], ["", "DNS:web.example"]);
  }),
);

testThatNeeds(LACK, "required: a client without a certificate is refused", () =>
  serve({ clientCertificates: "required" }, async (echo, sessions) => {
    const { error, reason } = await refusal(echo, {});
    assert.is(error.code, "TLS_FAILED");
    // The alert may be lost with the connection.
    assert.match(
      error.message,
      /requires a certificate, but none was presented|it may require a certificate/,
    );
    assert.match(reason, /a certificate is required, but the peer presented none/);
    assert.equal(sessions, []);
  }),
);

testThatNeeds(
  LACK,
  "RFC 9289 §4.2: a certificate that is not good is refused, also where none would do",
  async () => {
    const stranger = new Authority("Stranger").issue({ commonName: "host-7" });
    const expired = trusted().issue({ valid: "formerly" });
    const future = trusted().issue({ valid: "later" });
    const server = trusted().issue({ keyUsages: "serverAuth" });
    for (const clientCertificates of ["optional", "required"] as const)
      await serve({ clientCertificates }, async (echo, sessions) => {
        for (const [identity, expected] of [
          [stranger, /no trusted authority has signed it/],
          [expired, /it has expired \(CERT_HAS_EXPIRED\)/],
          [future, /it is not valid yet/],
          [server, /its extended key usage does not allow it \(INVALID_PURPOSE\); it needs clientAuth/],
        ] as const) {
          const { error, reason } = await refusal(echo, identity);
          assert.match(error.message, /it may not accept this client's certificate/);
          assert.match(reason, /the client's certificate is not accepted/);
          assert.match(reason, expected);
        }
        assert.equal(sessions, []);
        assert.is(echo.server.stats.tlsHandshakes, 0);
        assert.is(echo.server.stats.tlsHandshakesFailed, 4);
        // Others are not concerned.
        assert.equal(await echo.client(trusted().issue()).call(ECHO, A), A);
      });
  },
);

testThatNeeds(
  LACK,
  "a server without `ca` accepts no certificate, not even of the authorities that Node trusts; and says so",
  async () => {
    const { certFile, keyFile } = trusted().issue({ altNames: "IP:127.0.0.1" });
    const { stdout, stderr } = await run(
      [process.execPath, await Bundles.ofScript(WITHOUT_CA, join(ROOT, "test"))],
      {
        env: { NODE_EXTRA_CA_CERTS: trusted().certFile, CERT_FILE: certFile, KEY_FILE: keyFile },
      },
    );
    const [anonymous, shown, reason] = stdout.split("\n");
    assert.is(anonymous, "called", stderr);
    assert.is(shown, "TLS_FAILED", stderr);
    assert.match(reason!, /no trusted authority has signed it .*ca option/);
  },
);

testThatNeeds(
  LACK,
  "many handshakes at a time, good and bad, fast and slow: each connection has its own certificate",
  () =>
    serve({}, async (echo, sessions) => {
      const good = Array.from({ length: 12 }, (_, i) => trusted().issue({ commonName: `host-${i}` }));
      const bad = new Authority("Stranger").issue();
      const clients: RpcClient[] = [];
      const called = async (identity: Certified | undefined): Promise<string> => {
        const client = echo.client(identity ?? {});
        clients.push(client);
        return client.call(ECHO, A).then(
          () => "called",
          () => "failed",
        );
      };
      const rounds = [0, 1, 2].flatMap(() =>
        good.flatMap((one) => [called(one), called(bad), called(undefined)]),
      );
      const results = await Promise.all(rounds);
      assert.equal(
        results,
        results.map((_, i) => (i % 3 === 1 ? "failed" : "called")),
      );
      const names = sessions.map((session) => session?.peerCertificate?.subject ?? "nobody").sort();
      const expected = [0, 1, 2].flatMap(() => [
        ...good.map((_, i) => `CN=host-${i}`),
        ...good.map(() => "nobody"),
      ]);
      assert.equal(names, expected.sort());
      // And each keeps its own.
      sessions.length = 0;
      for (const client of clients.filter((_, i) => i % 3 === 0)) await client.call(ECHO, A);
      assert.equal(
        sessions.map((session) => session?.peerCertificate?.subject),
        [0, 1, 2].flatMap(() => good.map((_, i) => `CN=host-${i}`)),
      );
    }),
);

testThatNeeds(
  LACK,
  "RFC 9289 §6.3: a hook lets in the users of the hosts that it knows, and denies those of others",
  async () => {
    const authenticate: Authenticate = ({ credential, tls }) => {
      if (credential.flavor !== "sys") return AuthStat.AUTH_TOOWEAK;
      return tls?.peerCertificate?.checkHost("known.example") === undefined
        ? AuthStat.AUTH_REJECTEDCRED
        : { credential: { ...credential, machineName: tls.peerCertificate.subject } };
    };
    const seen: CallContext["credential"][] = [];
    const services = [
      echoService((data, { credential }) => {
        seen.push(credential);
        return data;
      }),
    ];
    await TlsEcho.serve(
      async (echo) => {
        const credential = { flavor: "sys", stamp: 0, machineName: "me", uid: 7, gid: 7, gids: [] } as const;
        const options: RpcClientOptions = { credential };
        const known = trusted().issue({ commonName: "known", altNames: "DNS:known.example" });
        assert.equal(await echo.client(known, options).call(ECHO, A), A);
        assert.equal(seen, [{ ...credential, machineName: "CN=known" }]);
        for (const identity of [{}, trusted().issue({ altNames: "DNS:other.example" })]) {
          const error = await failureOfClass(RpcDeniedError, echo.client(identity, options).call(ECHO, A));
          assert.is(error.authStat, AuthStat.AUTH_REJECTEDCRED);
        }
      },
      {},
      { services, authenticate },
    );
  },
);

testThatNeeds(
  LACK,
  "RFC 9289 §4.1: require: calls in plaintext are denied with AUTH_TOOWEAK, NULL too; those in TLS are not",
  async () => {
    await TlsEcho.serve(
      async (echo) => {
        const peer = await RawPeer.connect(echo.address);
        const tooWeak = (xid: number): string =>
          hex(bytes(`0000000${xid} 00000001 00000001 00000001 00000005`));
        assert.is(hex(await peer.exchange(echoCall(1, A))), tooWeak(1));
        const nullCall = bytes(
          "00000002 00000000 00000002 20000e40 00000003 00000000 00000000 00000000 00000000 00000000",
        );
        assert.is(hex(await peer.exchange(nullCall)), tooWeak(2));
        assert.equal(
          echo.outcomes.map(({ outcome }) => outcome),
          ["plaintext"],
        );
        const secured = await securePeer(echo.address);
        assert.is(hex(await secured.exchange(echoCall(3, A))), hex(echoReply(3, A)));
        peer.destroy();
        secured.destroy();
      },
      { require: true },
    );
  },
);

testThatNeeds(
  LACK,
  "setTls: later connections see the new certificate, and are judged by the new authorities; others stay",
  () =>
    serve({}, async (echo) => {
      const before = echo.client();
      await before.call(ECHO, A);
      const next = new Authority("Next");
      const shown = next.issue({ commonName: "renewed", altNames: "IP:127.0.0.1" });
      echo.server.setTls({ ...shown, ca: next.cert });
      assert.equal(await before.call(ECHO, A), A);
      assert.is(before.tls!.peerCertificate!.subject, "CN=server");
      const after = echo.client({ ca: next.cert, ...next.issue() });
      assert.equal(await after.call(ECHO, A), A);
      assert.is(after.tls!.peerCertificate!.subject, "CN=renewed");
      const { reason } = await refusal(echo, { ...trusted().issue(), ca: next.cert });
      assert.match(reason, /no trusted authority has signed it/);
    }),
);

testThatNeeds(LACK, "no session is resumed, so each connection has its certificate checked", () =>
  serve({ clientCertificates: "required" }, async ({ address }) => {
    const { cert, key } = trusted().issue();
    let session: Buffer | undefined;
    for (const xid of [2, 3]) {
      const peer = await securePeer(address, { ...PROPER, cert, key, session });
      await peer.exchange(echoCall(xid, A));
      const socket = peer.socket as TLSSocket;
      const isResumed = socket.isSessionReused();
      session = socket.getSession();
      socket.destroy();
      assert.not(isResumed);
    }
  }),
);

test.run();
