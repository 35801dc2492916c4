/** Which certificates of servers a client accepts (RFC 9289 §5.2.1), and what it says of those that it does not. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcTransportError, type TlsClientOptions } from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  type Certified,
  type Wish,
} from "../../support/certificates.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { TlsEcho, trusted } from "../../support/tls-echo.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");
const LOOPBACK = "DNS:localhost,IP:127.0.0.1";

/** Calls a server that shows `shown`, by the name `host`. */
async function call(
  shown: Pick<Certified, "cert" | "key">,
  tls: Partial<TlsClientOptions>,
  use: (result: Promise<Uint8Array>) => Promise<void>,
): Promise<void> {
  const handled: number[] = [];
  const service = echoService((data, { xid }) => {
    handled.push(xid);
    return data;
  });
  await TlsEcho.serve(
    async (echo) => use(echo.client(tls).call(ECHO, A)),
    { cert: shown.cert, key: shown.key },
    { services: [service] },
  );
}

async function isAccepted(wish: Wish, tls: Partial<TlsClientOptions> = {}): Promise<void> {
  await call(trusted().issue(wish), tls, async (result) => assert.equal(await result, A));
}

async function isRefused(
  shown: Pick<Certified, "cert" | "key">,
  expected: RegExp,
  tls: Partial<TlsClientOptions> = {},
): Promise<void> {
  for (const mode of ["require", "try"] as const)
    await call(shown, { ...tls, mode }, async (result) => {
      const error = await failureOfClass(RpcTransportError, result);
      assert.is(error.code, "TLS_FAILED");
      assert.is(error.sent, false);
      assert.match(error.message, /the server's certificate is not accepted/);
      assert.match(error.message, expected);
    });
}

testThatNeeds(
  LACK,
  "a server certificate that is signed by an authority of `ca`, for the address or the name that is meant, is accepted",
  async () => {
    await isAccepted({ altNames: LOOPBACK });
    await isAccepted({ altNames: "IP:127.0.0.1" });
    await isAccepted({ altNames: "DNS:nfs.example" }, { servername: "nfs.example" });
    await isAccepted({ altNames: "DNS:other.example,DNS:nfs.example" }, { servername: "nfs.example." });
    await isAccepted({ altNames: "DNS:nfs.example" }, { servername: "NFS.example" });
  },
);

testThatNeeds(
  LACK,
  "a server certificate from an untrusted CA is rejected, with advice on how to trust it",
  async () => {
    const stranger = new Authority("Stranger");
    const shown = stranger.issue({ altNames: LOOPBACK });
    await isRefused(shown, /no trusted authority has signed it .*pass its root CA as the option ca/);
    await isRefused(shown, /no trusted authority/, { ca: [] });
    await call(shown, { ca: [trusted().cert, stranger.cert] }, async (result) =>
      assert.equal(await result, A),
    );
    await call(shown, { ca: trusted().cert + stranger.cert }, async (result) =>
      assert.equal(await result, A),
    );
  },
);

testThatNeeds(LACK, "a self-signed server certificate is rejected unless it is itself trusted", async () => {
  const self = new Authority("Self", LOOPBACK);
  const shown = { cert: self.cert, key: self.key };
  await isRefused(shown, /DEPTH_ZERO_SELF_SIGNED_CERT/);
  await call(shown, { ca: self.cert }, async (result) => assert.equal(await result, A));
});

testThatNeeds(LACK, "RFC 5280 §6.1: one that has expired, or is not valid yet, is not", async () => {
  await isRefused(
    trusted().issue({ altNames: LOOPBACK, valid: "formerly" }),
    /it has expired \(CERT_HAS_EXPIRED\)/,
  );
  await isRefused(
    trusted().issue({ altNames: LOOPBACK, valid: "later" }),
    /it is not valid yet \(CERT_NOT_YET_VALID\)/,
  );
});

testThatNeeds(
  LACK,
  "RFC 9289 §5.2.1: one for another host is not; the error says for which it is",
  async () => {
    const other = trusted().issue({ altNames: "DNS:nfs.example,IP:127.0.0.2" });
    await isRefused(
      other,
      /it is for another host .*127\.0\.0\.1 was expected, but it is for DNS:nfs\.example, IP Address:127\.0\.0\.2/,
    );
    await isRefused(other, /files\.example was expected/, { servername: "files.example" });
  },
);

testThatNeeds(
  LACK,
  "RFC 9289 §5.2.1: an address must be an iPAddress, a name a DNS name: the common name does not count",
  async () => {
    await isRefused(trusted().issue({ commonName: "127.0.0.1" }), /it has no subjectAltName/);
    await isRefused(trusted().issue({ altNames: "DNS:127.0.0.1" }), /127\.0\.0\.1 was expected/);
    await isRefused(trusted().issue({ commonName: "nfs.example" }), /it has no subjectAltName/, {
      servername: "nfs.example",
    });
  },
);

testThatNeeds(
  LACK,
  "RFC 9289 §5.2.1: names in certificates have no wildcard; one that has is for no host",
  () =>
    isRefused(trusted().issue({ altNames: "DNS:*.example" }), /it is for DNS:\*\.example/, {
      servername: "nfs.example",
    }),
);

testThatNeeds(
  LACK,
  "RFC 5280 §4.2.1.12: one whose extended key usage is not for servers is not",
  async () => {
    await isAccepted({ altNames: LOOPBACK, keyUsages: "serverAuth" });
    // id-kp-rpcTLSServer of RFC 9289, beside what TLS has always wanted.
    await isAccepted({ altNames: LOOPBACK, keyUsages: "serverAuth,1.3.6.1.5.5.7.3.34" });
    await isRefused(
      trusted().issue({ altNames: LOOPBACK, keyUsages: "clientAuth" }),
      /its extended key usage does not allow it \(INVALID_PURPOSE\); it needs serverAuth/,
    );
  },
);

testThatNeeds(
  LACK,
  "a certificate that an intermediate authority has signed is accepted together with that one's",
  async () => {
    const between = trusted().delegate("Between");
    const leaf = between.issue({ altNames: LOOPBACK });
    await call({ ...leaf, cert: leaf.cert + between.cert }, {}, async (result) =>
      assert.equal(await result, A),
    );
    await isRefused(leaf, /no trusted authority has signed it/);
  },
);

testThatNeeds(
  LACK,
  "RFC 4007 §11: the zone of an address is no part of what a certificate is for",
  async () => {
    await isAccepted({ altNames: "IP:fe80::1" }, { servername: "fe80::1%eth0" });
    await isRefused(trusted().issue({ altNames: "IP:fe80::1" }), /another host/, {
      servername: "fe80::2%eth0",
    });
  },
);

testThatNeeds(LACK, "a name with a leading dot or a NUL is that of no host", async () => {
  const shown = trusted().issue({ altNames: "DNS:db1.example.com" });
  for (const servername of [".example.com", "db1.example.com\0.other"])
    await isRefused(shown, /another host/, { servername });
});

test.run();
