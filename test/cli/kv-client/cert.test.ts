/** `kv_client cert` makes what TLS needs: also other programs than ours take it. */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../src/cli/kv-client/certs/make-certificate.ts";
import { certificateInPkcs12 } from "../../../src/cli/kv-client/certs/pkcs12.ts";
import { holderOf, hostsOf, urisOf } from "../../../src/kv/platform/certs/certificate.ts";
import { CertificateDirectory } from "../../../src/kv/platform/certs/directory.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const cluster = new FakeCluster(1);

function cert(directory: string, ...args: readonly string[]): Promise<CommandResult> {
  return runKvClient(cluster, ["cert", ...args, `--certs=${directory}`]);
}

async function made(directory: string, ...args: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await cert(directory, ...args);
  assert.is(exitCode, 0, stderr);
  return stdout;
}

async function refused(exitCode: number, directory: string, ...args: readonly string[]): Promise<string> {
  const result = await cert(directory, ...args);
  assert.is(result.exitCode, exitCode, result.stderr);
  assert.match(result.stderr, /^kv_client: .*\n$/, "it is not one line");
  return result.stderr;
}

const certificateIn = (...path: readonly string[]): X509Certificate =>
  new X509Certificate(readFileSync(join(...path)));

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "OpenSSL takes a server's and a client's certificate, each for what it is",
  async () => {
    const home = join(scratchDirectory(), "certs");
    await made(home, "ca");
    await made(home, "server", "db1.example.com", "10.0.0.1", "::1");
    await made(home, "client", "alice", "--group", "ops", "--group=dev");
    const verify = (file: string, ...flags: readonly string[]): string =>
      execFileSync("openssl", [
        ...["verify", "-x509_strict", "-CAfile", join(home, "ca.crt"), ...flags, join(home, file)],
      ]).toString();
    const server = "db1.example.com/server.crt";
    assert.match(verify(server, "-purpose", "sslserver", "-verify_hostname", "db1.example.com"), /OK/);
    assert.match(verify(server, "-purpose", "sslclient", "-verify_ip", "::1"), /OK/);
    assert.match(verify("alice/client.crt", "-purpose", "sslclient"), /OK/);
    assert.throws(() => verify("alice/client.crt", "-purpose", "sslserver"));
    assert.equal(holderOf(certificateIn(home, "alice", "client.crt")), {
      user: "alice",
      groups: ["ops", "dev"],
    });
  },
);

test("each directory has what one machine needs, and keys that only their owner can read", async () => {
  const home = join(scratchDirectory(), "certs");
  await made(home, "ca", "--days=100");
  assert.match(await made(home, "server", "db1", "--days=200"), /copy \S+db1 to db1.*--certs=\S+db1\n$/);
  await made(home, "client", "alice");
  for (const [directory, role] of [
    ["db1", "server"],
    ["alice", "client"],
  ] as const) {
    const path = join(home, directory);
    const { certificate } = new CertificateDirectory(path, role).read();
    assert.is(certificate.validTo, certificateIn(home, "ca.crt").validTo, "it outlives its authority");
    assert.is(statSync(join(path, `${role}.key`)).mode & 0o777, 0o600);
    assert.not(existsSync(join(path, "ca.key")));
  }
  assert.is(statSync(join(home, "ca.key")).mode & 0o777, 0o600);
});

test("a second authority does not replace the first; the same name again renews a certificate", async () => {
  const home = join(scratchDirectory(), "certs");
  await made(home, "ca");
  const before = readFileSync(join(home, "ca.crt"), "utf8");
  assert.match(await refused(1, home, "ca"), /exists: \S+ca.key/);
  assert.is(readFileSync(join(home, "ca.crt"), "utf8"), before);
  await made(home, "client", "alice");
  const first = certificateIn(home, "alice", "client.crt");
  await made(home, "client", "alice", "--group=ops");
  const second = certificateIn(home, "alice", "client.crt");
  assert.is.not(second.serialNumber, first.serialNumber);
  new CertificateDirectory(join(home, "alice"), "client").read();
});

test("an expired CA issues no certificates", async () => {
  const home = join(scratchDirectory(), "certs");
  await made(home, "ca", "--days=1");
  const { now } = Date;
  Date.now = () => now() + 2 * 86_400_000;
  try {
    assert.match(await refused(2, home, "client", "alice"), /expired.*cert ca/);
  } finally {
    Date.now = now;
  }
  assert.not(existsSync(join(home, "alice", "client.crt")));
});

test("what cannot be made is said, with what to do", async () => {
  const home = join(scratchDirectory(), "certs");
  assert.match(await refused(2, home, "client", "alice"), /ca.crt cannot be read.*kv_client cert ca/);
  await made(home, "ca");
  assert.match(await refused(2, home, "server", "db1:9001"), /without its port/);
  assert.match(await refused(2, home, "server", "*.example.com"), /is not a host/);
  assert.match(await refused(2, home, "client", "../alice"), /not a valid name/);
  assert.match(await refused(2, home, "client", "a/b"), /not a valid name/);
});

test("cert show tells until when each is valid, and what is wrong", async () => {
  const root = scratchDirectory();
  const [home, other] = [join(root, "certs"), join(root, "other")];
  assert.match(await refused(2, home, "show"), /cannot be read.*--certs/);
  const { now } = Date;
  Date.now = () => now() - 355 * 86_400_000;
  try {
    await made(home, "ca");
    await made(home, "server", "db1", "10.0.0.1");
  } finally {
    Date.now = now;
  }
  await made(home, "client", "alice", "--group=ops");
  await made(home, "client", "bob");
  await made(other, "ca");
  copyFileSync(join(other, "ca.crt"), join(home, "alice", "ca.crt"));
  chmodSync(join(home, "bob", "client.key"), 0o644);
  const shown = JSON.parse(await made(home, "show", "--output=json")) as {
    file: string;
    notes: string[];
    names: string[];
    groups: string[];
  }[];
  const of = (file: string): (typeof shown)[number] => shown.find((one) => one.file === join(home, file))!;
  assert.equal(of("db1/server.crt").names, ["db1", "10.0.0.1"]);
  assert.match(of("db1/server.crt").notes.join(), /^ends in \d+ days$/);
  assert.equal(of("alice/client.crt").groups, ["ops"]);
  assert.match(
    of("alice/client.crt").notes.join(),
    /is not signed by \S+ca.crt: its issuer "CN=Sundial authority/,
  );
  assert.match(of("bob/client.crt").notes.join(), /others can read \S+client.key: chmod 600/);
  assert.match(await made(home, "show"), /^FILE +KIND +FOR +GROUPS +UNTIL +NOTE\n/);
});

test("no command overwrites the ca.crt of another CA, or recommends doing so", async () => {
  const home = scratchDirectory();
  await made(home, "ca");
  await made(home, "client", "alice");
  const alice = join(home, "alice");
  assert.not.match(await refused(2, alice, "client", "bob"), "cert ca");
  assert.match(await refused(1, alice, "ca"), "ca.crt");
  assert.equal(certificateIn(alice, "ca.crt").raw, certificateIn(home, "ca.crt").raw);
  assert.not.ok(existsSync(join(alice, "ca.key")));

  await made(join(home, "staging"), "ca");
  assert.match(await refused(1, home, "server", "staging"), "ca.crt");
});

test("a renewal warns about the previous certificate and a stale client.p12", async () => {
  const home = scratchDirectory();
  await made(home, "ca");
  await made(home, "client", "alice", "--p12");
  const { serialNumber } = certificateIn(home, "alice", "client.crt");
  const { stderr } = await cert(home, "client", "alice");
  for (const part of [serialNumber, "client.p12"]) assert.match(stderr, part);
});

test("a renewal keeps a client's groups and URI, unless --replace-names is given", async () => {
  const home = scratchDirectory();
  const names = (): string[] => {
    const certificate = certificateIn(home, "alice", "client.crt");
    return [...holderOf(certificate)!.groups.toSorted(), ...urisOf(certificate)];
  };
  await made(home, "ca");
  await made(home, "client", "alice", "--group=ops", "--group=dev", "--uri=urn:a:b");
  await made(home, "client", "alice");
  assert.equal(names(), ["dev", "ops", "urn:a:b"]);
  const added = await cert(home, "client", "alice", "--group=dev", "--group=qa");
  assert.match(added.stderr, "kept the group ops, the URI urn:a:b from");
  assert.equal(names(), ["dev", "ops", "qa", "urn:a:b"]);
  assert.match(await refused(1, home, "client", "alice", "--uri=urn:c:d"), /urn:a:b.*--replace-names/);
  assert.equal(names(), ["dev", "ops", "qa", "urn:a:b"]);
  const replaced = await cert(home, "client", "alice", "--group=qa", "--replace-names");
  assert.match(replaced.stderr, "removed the group dev, the group ops, the URI urn:a:b");
  assert.equal(names(), ["qa"]);
});

test("a renewal keeps each host of a server once, unless --replace-names is given", async () => {
  const home = scratchDirectory();
  const hosts = (): readonly string[] => hostsOf(certificateIn(home, "db1", "server.crt"));
  await made(home, "ca");
  await made(home, "server", "db1", "10.0.0.1", "KV.example.com", "fd00::a", "::1");
  await made(home, "server", "db1", "kv.example.com", "fd00::a");
  assert.equal(hosts(), ["db1", "kv.example.com", "FD00:0:0:0:0:0:0:A", "10.0.0.1", "0:0:0:0:0:0:0:1"]);
  await made(home, "server", "db1", "--replace-names");
  assert.equal(hosts(), ["db1"]);
});

test("an unreadable certificate is renewed only with --replace-names", async () => {
  const home = scratchDirectory();
  const key = (): string => readFileSync(join(home, "db1", "server.key"), "utf8");
  await made(home, "ca");
  await made(home, "server", "db1");
  const before = key();
  writeFileSync(join(home, "db1", "server.crt"), "damaged");
  assert.match(await refused(1, home, "server", "db1"), "--replace-names");
  assert.is(key(), before);
  await made(home, "server", "db1", "--replace-names");
  assert.is.not(key(), before);
});

test("a certificate that was copied to a new CA's directory keeps its groups there", async () => {
  const old = scratchDirectory();
  const home = scratchDirectory();
  await made(old, "ca");
  await made(home, "ca");
  await made(old, "client", "bob", "--group=guests");
  cpSync(join(old, "bob"), join(home, "bob"), { recursive: true });
  await made(home, "client", "bob");
  const certificate = certificateIn(home, "bob", "client.crt");
  assert.ok(certificate.checkIssued(certificateIn(home, "ca.crt")));
  assert.equal(holderOf(certificate)?.groups, ["guests"]);
});

test("while a CA is being replaced, new directories trust both CAs", async () => {
  const old = scratchDirectory();
  const home = scratchDirectory();
  await made(old, "ca");
  await made(home, "ca");
  appendFileSync(join(home, "ca.crt"), readFileSync(join(old, "ca.crt")));
  await made(home, "client", "bob");
  assert.is(
    readFileSync(join(home, "bob", "ca.crt"), "utf8"),
    `${certificateIn(home, "ca.crt")}${certificateIn(old, "ca.crt")}`,
  );
});

test("a renewal keeps each file's permissions, and warns if all users can read the key", async () => {
  const home = scratchDirectory();
  await made(home, "ca");
  await made(home, "client", "bob", "--p12");
  const files = ["ca.crt", "client.crt", "client.key", "client.p12"].map((name) => join(home, "bob", name));
  const permissions = () => files.map((file) => statSync(file)).map(({ uid, gid, mode }) => [uid, gid, mode]);
  for (const file of files) chmodSync(file, 0o640);
  const before = permissions();
  await made(home, "client", "bob", "--p12");
  assert.equal(permissions(), before);
  chmodSync(join(home, "bob", "client.key"), 0o644);
  assert.match((await cert(home, "client", "bob")).stderr, "chmod 600");
});

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "client.crt and client.p12 hold the intermediate CA, but not the root",
  async () => {
    const home = scratchDirectory();
    const root = new Authority("Root");
    const issuer = root.delegate("Issuer");
    writeFileSync(join(home, "ca.crt"), issuer.cert + root.cert);
    writeFileSync(join(home, "ca.key"), issuer.key);
    const password = /password (\w+)/.exec(await made(home, "client", "bob", "--p12"))![1];
    const file = join(home, "bob", "client.p12");
    const listing = execFileSync("openssl", [
      "pkcs12",
      "-nokeys",
      "-in",
      file,
      "-passin",
      `pass:${password}`,
    ]);
    const names = [...listing.toString().matchAll(/^subject=.*CN ?= ?(\w+)/gm)].map(([, name]) => name);
    assert.equal(names, ["bob", "Issuer"]);
    const chain = join(home, "bob", "client.crt");
    assert.is(readFileSync(chain, "utf8"), `${certificateIn(chain)}${new X509Certificate(issuer.cert)}`);
    assert.match(
      (await cert(home, "client", "bob")).stderr,
      certificateInPkcs12(readFileSync(file)).serialNumber,
    );
    assert.is(holderOf(certificateInPkcs12(readFileSync(file)))?.user, "bob");
  },
);

test("--uri is stored unchanged, and must be able to name a user", async () => {
  const home = join(scratchDirectory(), "certs");
  await made(home, "ca");
  for (const uri of [
    "spiffe://example.org/".padEnd(2_048, "x"),
    "HTTPS://Example.org:443/a,b'/../%7e",
    "urn:a:b",
  ]) {
    await made(home, "client", "ops", `--uri=${uri}`, "--replace-names");
    assert.equal(urisOf(certificateIn(home, "ops", "client.crt")), [uri]);
  }
  for (const uri of ["", "ops", "spiffe://example.org", "urn:a#b"])
    assert.match(await refused(2, home, "client", "ops", `--uri=${uri}`), "--uri: ");
  assert.match(await refused(2, home, "client", "urn:a:b"), "NAME --uri=urn:a:b");
});

test("cert show escapes the control characters in a certificate's names", async () => {
  const home = scratchDirectory();
  const user = "ann\x1b[2J\u202e";
  const { certificate } = await makeCertificate({ kind: "client", user, groups: ["a\nb", "CORP\\ops"] }, 365);
  writeFileSync(join(home, "ann.crt"), certificate);
  assert.match(await made(home, "show"), String.raw`ann\x1b[2J\u202e  a\nb, CORP\ops`);
  assert.equal(JSON.parse(await made(home, "show", "-o", "json"))[0].names, [user]);
});

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "cert revoke notes that a CA's revocation covers its certificates, and advises nothing else",
  async () => {
    const file = join(scratchDirectory(), "issuer.crt");
    writeFileSync(file, new Authority("Root").delegate("Issuer").cert);
    const { exitCode, stderr } = await runKvClient(new FakeCluster(1), ["cert", "revoke", file]);
    assert.is(exitCode, 0, stderr);
    assert.match(stderr, /, a CA: the change applies to every certificate below it\n$/);
  },
);

test.run();
