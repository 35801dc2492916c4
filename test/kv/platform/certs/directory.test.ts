/** Certificates as people get them: each form works, or is refused with its cause. */

import { execFileSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../../src/cli/kv-client/certs/make-certificate.ts";
import { CertificateDirectory } from "../../../../src/kv/platform/certs/directory.ts";
import { certificates } from "../../../../src/kv/platform/certs/transport.ts";
import { refusalInTrial } from "../../../../src/kv/platform/certs/trial.ts";
import { endsSoon } from "../../../../src/kv/platform/certs/validity.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  type Certified,
  certificateFolder,
  type Wish,
} from "../../../support/certificates.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const SERVER: Wish = { altNames: "DNS:db1.example", keyUsages: "serverAuth,clientAuth" };
const HOUR_MS = 3_600_000;

/** What a server would say of a directory at its start. */
async function verdictOn(path: string): Promise<string> {
  const directory = new CertificateDirectory(path, "server");
  try {
    return (await refusalInTrial(directory, directory.read())) ?? "works";
  } catch (error) {
    return (error as Error).message;
  }
}

const verdict = (own: Certified, cert: string, ca: string) =>
  verdictOn(certificateFolder("server", { ...own, cert }, ca));

testThatNeeds(LACK, "a bundle in any order, and an issuing authority without its root, work", async () => {
  const root = new Authority("Root");
  const team = root.delegate("Team");
  const own = team.issue(SERVER);
  const again = ["req", "-x509", "-key", team.keyFile, "-subj", "/CN=Team", "-days", "1"];
  const byRoot = ["-CA", root.certFile, "-CAkey", root.keyFile];
  const teamBefore = execFileSync("openssl", [...again, ...byRoot], { encoding: "utf8" });
  for (const [cert, ca] of [
    [own.cert + team.cert, root.cert],
    [own.cert + teamBefore + team.cert, root.cert],
    [root.cert + team.cert + own.cert, root.cert],
    [own.cert, team.cert],
    [own.cert + team.cert, team.cert],
    [own.cert, team.cert + root.cert],
  ])
    assert.is(await verdict(own, cert!, ca!), "works");
  const renewed = certificateFolder("server", { ...own, cert: own.cert + teamBefore + team.cert }, root.cert);
  assert.is(new CertificateDirectory(renewed, "server").read().chain[1]!.certificate.toString(), team.cert);
  assert.match(await verdict(own, own.cert, root.cert), /issuer "CN=Team" is in neither.*intermediate/);
  assert.match(await verdict(own, own.cert.slice(0, 200) + team.cert, root.cert), /server.crt is truncated/);
});

testThatNeeds(
  LACK,
  "files work as they are saved, pasted or glued, and under the names of a Kubernetes secret",
  async () => {
    const [root, other] = [new Authority("Root"), new Authority("Other")];
    const own = root.issue(SERVER);
    const forms: Record<string, (pem: string) => string | Buffer> = {
      indented: (pem) => pem.replace(/^/gm, "    "),
      "one line": (pem) => pem.replaceAll("\n", " "),
      "from JSON": (pem) => JSON.stringify(pem),
      CR: (pem) => pem.replaceAll("\n", "\r"),
      "UTF-16": (pem) => Buffer.from(`\ufeff${pem}`, "utf16le"),
      trusted: (pem) => pem.replaceAll(" CERTIFICATE", " TRUSTED CERTIFICATE"),
      DER: (pem) =>
        pem.includes("PRIVATE KEY")
          ? createPrivateKey(pem).export({ type: "sec1", format: "der" })
          : new X509Certificate(pem).raw,
    };
    for (const [name, form] of Object.entries(forms)) {
      const path = certificateFolder("server", own, root.cert);
      for (const [file, pem] of Object.entries({
        "ca.crt": root.cert,
        "server.crt": own.cert,
        "server.key": own.key,
      }))
        writeFileSync(join(path, file), form(pem));
      assert.is(await verdictOn(path), "works", name);
    }
    const path = certificateFolder("server", own, other.cert.trimEnd() + root.cert);
    for (const ending of ["crt", "key"])
      renameSync(join(path, `server.${ending}`), join(path, `tls.${ending}`));
    assert.is(await verdictOn(path), "works");
  },
);

testThatNeeds(LACK, "what the handshake would refuse is refused at the start", async () => {
  const root = new Authority("Root");
  const below = (wish: Wish, inner?: Wish): Promise<string> => {
    const team = root.delegate("Team", wish);
    const issuer = inner === undefined ? team : team.delegate("Inner", inner);
    const own = issuer.issue(SERVER);
    return verdict(own, own.cert + issuer.cert + team.cert, root.cert);
  };
  assert.is(await below({ extensions: ["nameConstraints=critical,permitted;DNS:example"] }), "works");
  assert.match(
    await below({ extensions: ["nameConstraints=critical,permitted;DNS:other"] }),
    /nameConstraints/,
  );
  assert.match(
    await below({ isAuthority: false, extensions: ["basicConstraints=CA:TRUE,pathlen:0"] }, {}),
    /pathlen/,
  );
  assert.match(await below({ isAuthority: false }), /basicConstraints/);
  assert.match(await below({ keyUsages: "serverAuth" }), /extendedKeyUsage/);
  assert.match(await below({ extensions: ["keyUsage=digitalSignature"] }), /may not sign/);
  assert.match(await below({ valid: "formerly" }), /CA .*Team.* has expired/);
});

testThatNeeds(
  LACK,
  "a certificate ends soon in the last tenth of its life, and 30 days before at the earliest",
  () => {
    const root = new Authority();
    const isEnding = (livedHours: number, leftHours: number): boolean => {
      const valid = [Date.now() - livedHours * HOUR_MS, Date.now() + leftHours * HOUR_MS] as const;
      return endsSoon(new X509Certificate(root.issue({ valid }).cert));
    };
    assert.equal(
      [
        isEnding(0, 24),
        isEnding(20, 4),
        isEnding(22, 2),
        isEnding(80_000, 31 * 24),
        isEnding(80_000, 29 * 24),
      ],
      [false, false, true, false, true],
    );
  },
);

testThatNeeds(
  LACK,
  "RFC 5280 §4.2.1.2: the authority's own key identifier is copied; IPv6 addresses stay whole",
  async () => {
    const team = new Authority().delegate("Team", { extensions: ["subjectKeyIdentifier=00112233"] });
    const hosts = ["64:ff9b::192.0.2.33"];
    const { certificate } = await makeCertificate({ kind: "server", hosts }, 1, {
      certificate: team.cert,
      key: team.key,
    });
    const made = new X509Certificate(certificate);
    assert.ok(made.checkIssued(new X509Certificate(team.cert)));
    assert.ok(made.checkIP("64:ff9b::c000:221"));
  },
);

testThatNeeds(LACK, "of two certificates for the same key, the one that expires last is used", () => {
  const root = new Authority("Root");
  const own = root.issue(SERVER);
  const again = ["req", "-x509", "-key", own.keyFile, "-subj", "/CN=test", "-days", "1"];
  const byRoot = ["-CA", root.certFile, "-CAkey", root.keyFile];
  const older = execFileSync("openssl", [...again, ...byRoot], { encoding: "utf8" });
  for (const cert of [older + own.cert, own.cert + older]) {
    const path = certificateFolder("server", { ...own, cert }, root.cert);
    assert.is(new CertificateDirectory(path, "server").read().certificate.toString(), own.cert);
  }
});

testThatNeeds(LACK, "a key that OpenSSL finds too short is refused at once, by its file's name", async () => {
  const root = new Authority("Root");
  const path = certificateFolder("client", root.issue({ keyKind: "rsa:1024" }), root.cert);
  const advice = /client\.key is refused by OpenSSL .*key too small.*kv_client cert client/;
  assert.throws(() => certificates(path), advice);
  const own = root.issue({ ...SERVER, keyKind: "rsa:1024" });
  assert.match(await verdict(own, own.cert, root.cert), /server\.key is refused by OpenSSL .*key too small/);
});

test.run();
