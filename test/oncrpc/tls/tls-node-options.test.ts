/** The options of node:tls keep their meaning in servers and clients. */
// test-alone
import { constants } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { TlsClientOptions, TlsIdentity, TlsServerOptions } from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOf } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { optionWarningsOf } from "../../support/option-warnings.ts";
import { RawPeer } from "../../support/raw-peer.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";
import { PROPER, probeCall, secure, securePeer } from "../../support/tls-peer.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");
const REJECTED = "TLS_FAILED";
const CHACHA = "TLS_CHACHA20_POLY1305_SHA256";
const AES = "TLS_AES_128_GCM_SHA256";

/** The handler returns the subject of the caller's certificate. */
function serve(tls: Partial<TlsServerOptions>, use: (echo: TlsEcho) => Promise<void>): Promise<void> {
  const service = echoService((_, { tls }) => Buffer.from(tls?.peerCertificate?.subject ?? "anonymous"));
  return TlsEcho.serveInStoppedTime(use, tls, { services: [service] });
}

/** Returns the identity that the handler sees, or the code of the error. */
function identityOf(echo: TlsEcho, options: Partial<TlsClientOptions> = {}): Promise<string> {
  return echo
    .client(options)
    .call(ECHO, A)
    .then(
      (subject) => Buffer.from(subject).toString(),
      ({ code }) => code,
    );
}

async function suiteOf(echo: TlsEcho, options: Partial<TlsClientOptions> = {}) {
  const client = echo.client(options);
  await client.call(ECHO, A);
  return client.tls!.cipher;
}

testThatNeeds(LACK, "requestCert and rejectUnauthorized select the clients", async () => {
  const valid = trusted().issue({ commonName: "ann" });
  const revoked = trusted().issue({ commonName: "ann" });
  const crl = trusted().revocationList([revoked]);
  // The forger's CA has the name of the real one.
  const forged = new Authority("Trusted").issue({ commonName: "ann" });
  const required = ["CN=ann", REJECTED, REJECTED, REJECTED];
  const optional = ["CN=ann", "anonymous", REJECTED, REJECTED];
  const lenient = ["CN=ann", "anonymous", "anonymous", "anonymous"];
  const cases: [Partial<TlsServerOptions>, string[]][] = [
    [{}, optional],
    [{ requestCert: true }, required],
    [{ requestCert: true, rejectUnauthorized: true }, required],
    [{ requestCert: true, clientCertificates: "required" }, required],
    [{ requestCert: true, rejectUnauthorized: false }, lenient],
    [{ rejectUnauthorized: false }, lenient],
    [{ requestCert: false }, ["anonymous", "anonymous", "anonymous", "anonymous"]],
    [{ rejectUnauthorized: true, clientCertificates: "optional" }, optional],
  ];
  for (const [options, expected] of cases) {
    const seen: string[] = [];
    await serve({ ...options, crl }, async (echo) => {
      for (const identity of [valid, {}, revoked, forged]) seen.push(await identityOf(echo, identity));
    });
    assert.equal(seen, expected, JSON.stringify(options));
  }
});

testThatNeeds(LACK, "options for client certificates that cannot all apply are rejected", async () => {
  const cases: [Partial<TlsServerOptions>, RegExp][] = [
    [{ rejectUnauthorized: true }, /rejectUnauthorized alone/],
    [{ requestCert: "yes" as never }, /requestCert must be true or false/],
    [{ requestCert: true, clientCertificates: "optional" }, /combined with requestCert: true/],
    [{ requestCert: false, clientCertificates: "required" }, /combined with requestCert: false/],
    [
      { rejectUnauthorized: false, clientCertificates: "required" },
      /combined with rejectUnauthorized: false/,
    ],
    [{ requestCert: true, ca: undefined }, /the ca option must contain/],
  ];
  for (const [options, problem] of cases)
    assert.match(String(await failureOf(serve(options, async () => {}))), problem);
});

testThatNeeds(LACK, "a server reads every list in crl, and needs a current list from each CA", async () => {
  const root = new Authority("Root");
  const issuer = root.delegate("Issuer");
  const valid = issuer.issue({ commonName: "ann" });
  const revoked = issuer.issue();
  const lists = [root.revocationList(), issuer.revocationList([revoked])];
  const ca = [root.cert, issuer.cert];
  for (const crl of [lists, lists.join(""), Buffer.from(lists.join("").replaceAll("\n", "\r\n"))])
    await serve({ ca, crl }, async (echo) => {
      assert.is(await identityOf(echo, valid), "CN=ann");
      assert.is(await identityOf(echo, revoked), REJECTED);
      assert.match(echo.failures[0]!, /it was revoked/);
    });
  for (const [crl, reason] of [
    [lists[1]!, /no revocation list in the crl option/],
    [[lists[0]!, issuer.revocationList([], "formerly")], /revocation list in the crl option has expired/],
    [[root.revocationList([issuer]), lists[1]!].join(""), /CERT_REVOKED/],
  ] as const)
    await serve({ ca, crl }, async (echo) => {
      assert.is(await identityOf(echo, valid), REJECTED);
      assert.match(echo.failures[0]!, reason);
    });
});

testThatNeeds(
  LACK,
  "setTls and renewal keep the options and the latest crl, until they get another",
  async () => {
    for (const way of ["setTls", "renewal"]) {
      const authority = new Authority("Clients");
      const [first, second] = [authority.issue(), authority.issue({ commonName: "bob" })];
      const identity = { ...loopback(), ca: authority.cert };
      let pending: TlsIdentity | undefined;
      const crl = authority.revocationList([first]);
      await serve(
        { ...identity, crl, requestCert: true, ciphers: CHACHA, renewal: () => pending },
        async (echo) => {
          const renew = (next: TlsIdentity): void => {
            if (way === "setTls") echo.server.setTls(next);
            else pending = next;
          };
          renew(identity);
          assert.is(await identityOf(echo, first), REJECTED);
          assert.is(await identityOf(echo), REJECTED);
          assert.is(await suiteOf(echo, second), CHACHA);
          renew({ ...identity, crl: authority.revocationList([second]) });
          assert.is(await identityOf(echo, second), REJECTED);
          renew(identity);
          assert.is(await identityOf(echo, second), REJECTED);
          assert.throws(
            () => echo.server.setTls({ ...identity, crl: "ca.crl" }),
            /crl has no revocation list/,
          );
          assert.throws(() => echo.server.setTls(loopback()), /ca option/);
          assert.is(await identityOf(echo, second), REJECTED);
          renew({ ...identity, crl: [] });
          assert.is(await identityOf(echo, second), "CN=bob");
        },
      );
    }
  },
);

testThatNeeds(LACK, "a revoked client cannot resume its earlier session", () => {
  return serve({ requestCert: true }, async (echo) => {
    const me = trusted().issue();
    const options = { ...PROPER, cert: me.cert, key: me.key };
    const before = await securePeer(echo.address, options);
    await before.exchange(echoCall(2, A));
    const session = (before.socket as TLSSocket).getSession();
    assert.ok(session);
    before.destroy();
    echo.server.setTls({ ...loopback(), ca: trusted().cert, crl: trusted().revocationList([me]) });
    const after = await securePeer(echo.address, { ...options, session });
    await until(() => echo.outcomes.length === 2, "the server has judged the second handshake");
    after.destroy();
    assert.match(echo.failures.join(), /it was revoked/);
  });
});

testThatNeeds(LACK, "a new crl applies to a client that has already sent the probe", () =>
  serve({ requestCert: true }, async (echo) => {
    const me = trusted().issue();
    const plain = await RawPeer.connect(echo.address);
    await plain.exchange(probeCall(1));
    echo.server.setTls({ ...loopback(), ca: trusted().cert, crl: trusted().revocationList([me]) });
    const secured = await secure(plain, { ...PROPER, cert: me.cert, key: me.key });
    await until(() => echo.outcomes.length === 1, "the server has judged the handshake");
    secured.destroy();
    assert.match(echo.failures.join(), /it was revoked/);
  }),
);

testThatNeeds(LACK, "an empty crl file is rejected, as a string and as a Buffer", async () => {
  for (const crl of ["", Buffer.alloc(0)]) {
    assert.match(String(await failureOf(serve({ crl }, async () => {}))), /crl has no revocation list/);
    await serve({}, async (echo) => {
      assert.throws(() => echo.server.setTls({ ...loopback(), crl }), /crl has no revocation list/);
      assert.throws(() => echo.client({ crl }), /crl has no revocation list/);
    });
  }
});

testThatNeeds(LACK, "listenUdp warns if the server denies all plaintext calls", async () => {
  const warningsWith = (require: boolean | undefined) =>
    optionWarningsOf(() =>
      serve(
        { clientCertificates: "required", require },
        async ({ server }) => void (await server.listenUdp()),
      ),
    );
  assert.equal(await warningsWith(false), []);
  assert.match((await warningsWith(undefined)).join(), "every UDP call is denied");
});

testThatNeeds(LACK, "a client rejects a server that its crl lists", () => {
  const shown = trusted().issue({ altNames: "IP:127.0.0.1" });
  return serve(shown, async (echo) => {
    assert.is(await identityOf(echo, { crl: trusted().revocationList() }), "anonymous");
    const crl = trusted().revocationList([shown]);
    for (const mode of ["require", "try"] as const)
      assert.match(String(await failureOf(echo.client({ crl, mode }).connect())), /it was revoked/);
  });
});

testThatNeeds(LACK, "rejectUnauthorized: false makes a client accept any server, but not its identity", () =>
  serve({}, async (echo) => {
    const warnings = await optionWarningsOf(async () => {
      for (const wrong of [{ ca: new Authority("Other").cert }, { servername: "other.example" }]) {
        for (const rejectUnauthorized of [undefined, true, 0 as never])
          assert.is(await identityOf(echo, { ...wrong, rejectUnauthorized, requestCert: true }), REJECTED);
        const client = echo.client({ ...wrong, rejectUnauthorized: false });
        await client.call(ECHO, A);
        assert.is(client.tls!.peerCertificate, undefined);
      }
      const client = echo.client({ rejectUnauthorized: false });
      await client.call(ECHO, A);
      assert.is(client.tls!.peerCertificate!.subject, "CN=server");
    });
    assert.is(warnings.length, 1);
    assert.match(warnings[0]!, /rejectUnauthorized: false, so it accepts any server/);
  }),
);

testThatNeeds(LACK, "ciphers limits the suites of either side", async () => {
  await serve({}, async (echo) => {
    for (const ciphers of [CHACHA, AES]) assert.is(await suiteOf(echo, { ciphers }), ciphers);
  });
  await serve({ ciphers: `HIGH:${CHACHA}` }, async (echo) => {
    assert.is(await suiteOf(echo), CHACHA);
    assert.is(await identityOf(echo, { ciphers: AES }), REJECTED);
    await until(() => echo.failures.length > 0, "the server has reported the failure");
    assert.match(echo.failures[0]!, /none of the allowed cipher suites/);
  });
});

testThatNeeds(LACK, "RFC 9289 §5: both sides use TLS 1.3, also with a lower minVersion", async () => {
  for (const options of [{ minVersion: "TLSv1.3", maxVersion: "TLSv1.3" }, { minVersion: "TLSv1.2" }])
    await serve(options, async (echo) => {
      const client = echo.client(options);
      await client.call(ECHO, A);
      assert.is(client.tls!.protocol, "TLSv1.3");
      const refusal = await failureOf(securePeer(echo.address, { ...PROPER, maxVersion: "TLSv1.2" }));
      assert.match(String(refusal), /protocol version/);
    });
});

testThatNeeds(LACK, "RFC 9289 §5: both sides reject options that ask for an older version", async () => {
  const cases: [object, RegExp][] = [
    [{ maxVersion: "TLSv1.2" }, /maxVersion cannot be TLSv1.2; RPC always uses TLS 1.3/],
    [{ minVersion: "1.3" }, /minVersion cannot be 1.3/],
    [{ secureProtocol: "TLSv1_2_method" }, /unknown option (tls.)?secureProtocol/],
    [{ secureOptions: constants.SSL_OP_NO_TLSv1_3 }, /unknown option (tls.)?secureOptions/],
    [{ ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" }, /ciphers must name a TLS 1.3 suite/],
  ];
  for (const [options, problem] of cases) {
    assert.match(String(await failureOf(serve(options, async () => {}))), problem);
    await serve({}, async (echo) => assert.throws(() => echo.client(options), problem));
  }
});

test.run();
