/** What is wrong with certificates and keys is said when a server or a transport is made, and in words. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcServer,
  RpcTlsOptionsError,
  type TlsCommonOptions,
  type TlsServerOptions,
  tlsTransport,
} from "../../../src/oncrpc/index.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runProgram } from "../../support/program.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const PEM = (what: string, inside: string): string =>
  `-----BEGIN ${what}-----\n${inside}\n-----END ${what}-----\n`;

function isRefused(make: () => unknown, expected: RegExp): void {
  try {
    make();
  } catch (error) {
    assert.instance(error, RpcTlsOptionsError);
    assert.is((error as RpcTlsOptionsError).code, "BAD_TLS_OPTIONS");
    assert.match((error as Error).message, expected);
    assert.not.match((error as Error).message, "\n");
    return;
  }
  throw new Error(`nothing was thrown; expected ${expected}`);
}

function server(tls: TlsServerOptions): RpcServer {
  return new RpcServer({ services: [echoService()], tls });
}

function serverRefuses(tls: TlsServerOptions, expected: RegExp): void {
  isRefused(() => server(tls), expected);
}

function clientRefuses(identity: TlsCommonOptions, expected: RegExp): void {
  const address = { host: "localhost", port: 1 };
  isRefused(() => tlsTransport(address, { prog: ECHO.prog, vers: ECHO.vers, ...identity }), expected);
}

/** Both take the same identities. */
function bothRefuse(identity: TlsCommonOptions, expected: RegExp): void {
  serverRefuses(identity, expected);
  clientRefuses(identity, expected);
}

testThatNeeds(
  LACK,
  "a server needs a certificate and a key; a client may have neither, but not one of them",
  () => {
    const { cert, key } = loopback();
    serverRefuses({}, /a server needs cert and key/);
    serverRefuses({ cert }, /a server needs cert and key/);
    clientRefuses({ cert }, /the cert option requires the key option/);
    clientRefuses({ key }, /the key option requires the cert option/);
  },
);

testThatNeeds(LACK, "what is no certificate, or no key, is told by the name of its option", () => {
  const { cert, key, certFile, keyFile } = loopback();
  bothRefuse({ cert: certFile, key }, /cert has no certificate in PEM form.*contents/);
  bothRefuse({ cert, key: keyFile }, /key has no private key in PEM form.*contents/);
  bothRefuse({ cert: key, key }, /cert has no certificate/);
  bothRefuse({ cert, key: cert }, /key has no private key/);
  bothRefuse({ cert: PEM("CERTIFICATE", "AAAA"), key }, /the certificate in cert cannot be read/);
  bothRefuse({ cert: cert + PEM("CERTIFICATE", "AAAA"), key }, /certificate 2 in cert cannot be read/);
  bothRefuse({ cert, key: PEM("PRIVATE KEY", "AAAA") }, /key cannot be read/);
});

testThatNeeds(LACK, "authorities that cannot be read are not silently nobody", () => {
  const { cert, key } = loopback();
  bothRefuse({ cert, key, ca: trusted().certFile }, /ca has no certificate in PEM form/);
  bothRefuse({ cert, key, ca: "" }, /ca has no certificate/);
  bothRefuse({ cert, key, ca: [trusted().cert, key] }, /ca has no certificate/);
  bothRefuse({ cert, key, ca: PEM("CERTIFICATE", "AAAA") }, /the certificate in ca cannot be read/);
});

testThatNeeds(LACK, "a key that belongs to another certificate is refused", () => {
  const other = trusted().issue();
  bothRefuse({ cert: loopback().cert, key: other.key }, /key is not the private key of cert/);
});

testThatNeeds(LACK, "an encrypted key needs its passphrase", async () => {
  const { cert, keyFile } = loopback();
  const encrypt = ["pkcs8", "-topk8", "-in", keyFile, "-passout", "pass:sesame"];
  const { stdout: key } = await runProgram("openssl", encrypt);
  bothRefuse({ cert, key }, /key cannot be read: .*passphrase/);
  bothRefuse({ cert, key, passphrase: "wrong" }, /key cannot be read: .*passphrase/);
  const ready = server({ cert, key, passphrase: "sesame" });
  await ready.close();
});

testThatNeeds(LACK, "a server that requires certificates must know who signs them", () => {
  const { cert, key } = loopback();
  serverRefuses({ cert, key, clientCertificates: "required" }, /ca option/);
});

testThatNeeds(LACK, "handshakesLimit must let somebody in", () => {
  const { cert, key } = loopback();
  for (const handshakesLimit of [0, -1, 1.5, Number.NaN])
    serverRefuses({ cert, key, handshakesLimit }, /handshakesLimit is .*; it must be an integer/);
});

testThatNeeds(LACK, "PEM may be text or bytes", async () => {
  const { cert, key } = loopback();
  await TlsEcho.serve(
    async (echo) => {
      const client = echo.client({ ca: Buffer.from(trusted().cert) });
      assert.equal(await client.call(ECHO, Buffer.from("a")), new Uint8Array([0x61]));
    },
    { cert: Buffer.from(cert), key: Buffer.from(key), ca: [Buffer.from(trusted().cert)] },
  );
});

testThatNeeds(
  LACK,
  "setTls with something unusable changes nothing; without TLS there is nothing to change",
  () =>
    TlsEcho.serve(async (echo) => {
      const { cert } = loopback();
      isRefused(
        () => echo.server.setTls({ cert, key: trusted().issue().key }),
        /key is not the private key of cert/,
      );
      assert.equal(await echo.client().call(ECHO, Buffer.from("a")), new Uint8Array([0x61]));
      const plain = new RpcServer({ services: [echoService()] });
      assert.throws(() => plain.setTls(loopback()), /tls option/);
      await plain.close();
    }),
);

testThatNeeds(LACK, "a misspelled value does not turn a check off", () => {
  for (const name of ["clientCertificates", "alpn", "require"])
    for (const value of ["require", "true", 1])
      serverRefuses({ ...loopback(), [name]: value }, new RegExp(`${name} must be`));
});

testThatNeeds(LACK, "a revocation list or a cipher list that cannot be used is not dropped", () => {
  const { cert, key } = loopback();
  const list = trusted().revocationList();
  bothRefuse({ cert, key, crl: "ca.crl" }, /crl has no revocation list in PEM form.*contents/);
  bothRefuse({ cert, key, crl: Buffer.alloc(0) }, /crl has no revocation list/);
  bothRefuse({ cert, key, crl: [list, cert] }, /crl has no revocation list/);
  bothRefuse({ cert, key, crl: list + list.slice(0, 100) }, /crl has an incomplete revocation list/);
  bothRefuse({ cert, key, crl: PEM("X509 CRL", "AAAA") }, /CRL/);
  bothRefuse({ cert, key, ciphers: "TLS_NONE" }, /ciphers cannot be used: .*TLS_NONE/);
});

test.run();
