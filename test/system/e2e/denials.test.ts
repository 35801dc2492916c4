// test-limit-ms: 300000
/** A denial leaves nothing behind, is audited, and is not mistaken for an outage. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvDeniedError, KvRefusedError } from "../../../src/kv/index.ts";
import { certificates } from "../../../src/kv/platform/certs/transport.ts";
import { AuthStat } from "../../../src/oncrpc/index.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { type SecureHttp, startSecureHttp } from "../../support/http-cluster.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const auditFile = join(scratchDirectory(), "audit");
let secure: SecureHttp;

function runAs(user: string, ...args: string[]): Promise<CommandResult> {
  const { addresses } = secure.cluster;
  return runKvClient({ addresses }, [`--certs=${join(secure.home, user)}`, "--timeout=60s", ...args]);
}

test.before(async () => {
  secure = await startSecureHttp([`--audit=${auditFile}`]);
  await runAs("root", "access", "grant", "user:ann", "write", "drop/");
});

test.after(async () => {
  await secure.cluster.stop();
});

test("a write-only HTTP waiter with an Idempotency-Key leaves the queue when its wait ends", async () => {
  const { root, ann } = secure;
  const body = { ttlMs: 600_000, waitMs: 1 };
  assert.is(await root.outcome("POST locks/drop/l", { body }), "201");
  const headers = { "idempotency-key": "1" };
  assert.is(await ann.outcome("POST locks/drop/l", { body, headers }), "409 CONFLICT");
  assert.is((await root.ask("GET locks/drop/l")).json.queue.length, 1);
});

test("leaving a queue does not let a write-only user test other keys", async () => {
  const kv = secure.cluster.client({ transport: certificates(join(secure.home, "ann")) });
  const ahead = "drop/m/0000000000000008";
  const place = "drop/m/0000000000000009";
  const leaveIfExists = (key: string): Promise<unknown> =>
    kv.txn().if(key).exists().delete(place).else().commit();
  await leaveIfExists(ahead);
  for (const other of ["b", "b/0000000000000008", "drop/m/000000000000000a"])
    await failureOfClass(KvDeniedError, leaveIfExists(other));
  await failureOfClass(KvDeniedError, kv.txn().if(ahead).is("a guess").delete(place).else().commit());
});

test("a write-only user's range deletion keeps a lock, unless --with-locks is given", async () => {
  const kv = secure.cluster.client({ transport: certificates(join(secure.home, "ann")) });
  await kv.lock("drop/j", { ttlMs: 600_000 });
  const deleteAll = async (...flags: string[]): Promise<string> => {
    await kv.put("drop/j/a", "");
    return (await runAs("ann", "del", "--prefix=drop/j/", ...flags)).stdout;
  };
  assert.is(await deleteAll(), "OK 1 key is gone\n");
  assert.is(await deleteAll("--without-locks"), "OK 1 key is gone\n");
  assert.is(await deleteAll("--with-locks"), "OK 2 keys are gone\n");
});

test("an expiring numbered key is data for a user who may not see lease ids", async () => {
  await runAs("root", "access", "grant", "user:ann", "read,write", "queue/");
  await runAs("ann", "put", "queue/0000000000000001", "job", "--ttl=10m");
  assert.is(await secure.ann.outcome("DELETE places/queue/0000000000000001"), "410 GONE");
  assert.is((await runAs("ann", "del", "--prefix=queue/")).stdout, "OK 1 key is gone\n");
});

test("no form of access revoke removes a denial without --denial", async () => {
  const access = (line: string) => runAs("root", "access", ...line.split(" "));
  await access("grant user:bob read,write own/");
  await access("deny user:bob write config/");
  assert.is((await access("revoke user:bob read")).stderr, "");
  for (const [line, code] of [
    ["revoke user:bob write config/", 1],
    ["revoke user:bob write", 0],
    ["revoke user:bob", 1],
  ] as const) {
    const { exitCode, stderr } = await access(line);
    assert.is(exitCode, code, line);
    assert.match(stderr, /this denial stays: user:bob may not write "config\/".*--denial/, line);
  }
  await access("grant user:bob write own/");
  assert.is(
    (await access("revoke --denial user:bob")).stdout,
    'revoked: user:bob may not write "config/"...\n',
  );
  assert.is((await access("test user:bob write own/a")).stdout, "yes\n");
  assert.is((await access("revoke --denial user:bob")).exitCode, 1);
});

test("access revoke does not accept a revoked certificate again", async () => {
  await runAs("root", "cert", "revoke", "--serial", "ABC");
  for (const more of [[], ["read"], ["--denial"]]) {
    const { exitCode, stderr } = await runAs("root", "access", "revoke", "cert:ABC", ...more);
    assert.is(exitCode, 2);
    assert.match(stderr, "cert revoke --undo --serial ABC");
  }
  assert.is((await runAs("root", "cert", "revoke", "--undo", "--serial", "ABC")).exitCode, 0);
});

test("a rule with a star is rejected with the right spelling, and a real star is marked", async () => {
  for (const [line, advice] of [
    ["deny user:eve read app/secrets/*", "write app/secrets/, which"],
    ["grant user:eve read a/ user:eve read *", "write '', which"],
    ["deny user:eve read app/*/secrets/", "give each prefix in full"],
    ["deny user:* read app/", "use group:NAME"],
    ["grant group:e* admin", "use group:NAME"],
  ] as const) {
    const { exitCode, stderr } = await runAs("root", "access", ...line.split(" "));
    assert.is(exitCode, 2, line);
    assert.match(stderr, advice, line);
  }
  const kv = secure.cluster.client({ transport: certificates(join(secure.home, "root")) });
  const everyone = { who: "user:*", denied: true, may: 1, start: Buffer.of(), end: Buffer.of() };
  assert.match(
    (await failureOfClass(KvRefusedError, kv.access.change({ granted: [everyone] }))).message,
    "wildcard",
  );
  assert.not.match((await runAs("root", "access", "list")).stdout, /eve|\*/);

  await runAs("root", "access", "deny", "--hex", "user:eve", "read", "612a");
  assert.match((await runAs("root", "access", "list")).stdout, /"a\*"\.\.\. +\* is not a wildcard/);
  assert.match((await runAs("root", "access", "list", "-o", "json")).stdout, '"literalStar":true');
  assert.is((await runAs("root", "access", "revoke", "--denial", "user:eve", "read", "a*")).exitCode, 0);
});

test("access grant applies several grants together, or none of them", async () => {
  const grant = (...words: string[]) => runAs("root", "access", "grant", "group:ops", "admin", ...words);
  for (const wrong of [["x/"], ["user:cy", "read"], ["user:cy", "reed", "x/"], ["cy", "read", "x/"]])
    assert.is.not((await grant(...wrong)).exitCode, 0, wrong.join(" "));
  assert.not.match((await runAs("root", "access", "list")).stdout, "group:ops");
  const { stdout } = await grant("user:cy", "read,write", "user:", "user:di", "read", "");
  assert.match(stdout, /^group:ops may admin\nuser:cy may read,write "user:".*\nuser:di may read .*\n$/);
  assert.is((await runAs("root", "access", "test", "user:cy", "write", "user:x")).stdout, "yes\n");
});

test("access grant refuses a prefix that has a level of its own and reaches other keys", async () => {
  const kv = secure.cluster.client({ transport: certificates(join(secure.home, "root")) });
  for (const key of ["shop/port", "shop-payments/key", "web1/ip", "web2/ip"]) await kv.put(key, "1");
  for (const name of ["locks/shop", "locks/shop-eu"]) await kv.lock(name, { ttlMs: 600_000 });
  const grant = (...words: string[]) => runAs("root", "access", "grant", "user:flo", "read", ...words);
  const mayReadSibling = async (): Promise<boolean> =>
    (await runAs("root", "access", "test", "user:flo", "read", "shop-payments/key")).exitCode === 0;

  const { exitCode, stderr } = await grant("web", "user:flo", "read", "shop");
  assert.is(exitCode, 2);
  assert.match(stderr, /"shop-payments\/key".*--raw-prefix/);
  assert.not.match((await runAs("root", "access", "list")).stdout, "user:flo");
  for (const prefix of ["shop/", "shop-payments/other", "web", "locks/shop", "unused"])
    assert.is((await grant(prefix)).exitCode, 0, prefix);
  assert.not.ok(await mayReadSibling());
  await grant("shop", "--raw-prefix");
  assert.ok(await mayReadSibling());
});

test("a revocation is named by status, by a lost lock and by the audit of HTTP requests", async () => {
  const home = join(secure.home, "ann");
  const lock = await secure.cluster.client({ transport: certificates(home) }).lock("drop/held");
  const lost = once(lock.signal, "abort");
  assert.match((await runAs("root", "cert", "revoke", home)).stderr, "CN=ann");

  assert.is(await secure.ann.outcome("PUT keys/drop/x?ttlMs=5000"), "403 DENIED");
  const line = /"user":"ann".*"request":"PUT \/v1\/keys\/drop\/x","outcome":"DENIED".*revoked/;
  await eventually("the request is audited", () => line.exec(readFileSync(auditFile, "utf8")) ?? undefined);

  // The server may close the connection before it responds.
  await eventually("status names the revocation", async () => {
    const { stderr } = await runAs("ann", "status", "--check");
    return /health is unknown.*revoked/.exec(stderr) ?? undefined;
  });
  await lost;
  assert.match(lock.signal.reason.message, "certificate was revoked");
});

test("a revoked client tries each server once, even if one is down", async () => {
  const cluster = new FakeCluster(2);
  cluster.servers[0]!.isDown = true;
  // A second attempt would succeed.
  cluster.servers[1]!.faults.push({ kind: "deny", isApplied: false, authStat: AuthStat.AUTH_BADCRED });
  const { exitCode, stderr } = await runKvClient(cluster, ["put", "key", "value"]);
  assert.is(exitCode, 4);
  assert.match(stderr, "revoked");
});

test("revoking a directory covers its replaced certificates, and --undo does not restore those", async () => {
  const directory = join(secure.home, "carol");
  const serials: string[] = [];
  for (const role of ["client", "client", "client", "server"]) {
    await runAs(".", "cert", role, "carol");
    serials.push(
      new X509Certificate(readFileSync(join(directory, `${role}.crt`))).serialNumber.replace(/^0+/, ""),
    );
  }
  const revokedAfter = async (...args: string[]): Promise<string[]> => {
    await runAs("root", "cert", "revoke", ...args);
    const { stdout } = await runAs("root", "access", "list");
    return serials.filter((serial) => stdout.includes(serial));
  };
  assert.equal(await revokedAfter(directory), serials);
  assert.equal(await revokedAfter(directory, "--undo"), serials.slice(0, 2));
  assert.equal(await revokedAfter(join(directory, "replaced.pem"), "--undo"), []);
});

test("revoking a directory covers a stale client.p12 that no renewal recorded", async () => {
  const directory = join(secure.home, "erin");
  await runAs(".", "cert", "client", "erin", "--p12");
  const { serialNumber } = new X509Certificate(readFileSync(join(directory, "client.crt")));
  await runAs(".", "cert", "client", "erin");
  rmSync(join(directory, "replaced.pem"));
  assert.match((await runAs("root", "cert", "revoke", directory)).stdout, serialNumber.replace(/^0+/, ""));
  const file = join(directory, "client.p12");
  for (const args of [[file, "--undo"], [file]])
    assert.match((await runAs("root", "cert", "revoke", ...args)).stdout, serialNumber.replace(/^0+/, ""));
});

test("access test rejects a name without user: or group:", async () => {
  assert.is((await runAs("root", "access", "test", "ann", "write", "drop/a")).exitCode, 2);
});

test("the last administrator cannot deny admin to her own group", async () => {
  await runAs(".", "cert", "client", "root", "--group=ops");
  const deny = (): Promise<CommandResult> => runAs("root", "access", "deny", "group:ops", "admin");
  assert.match((await deny()).stderr, "last administrator");
  assert.is((await runAs("root", "access", "grant", "user:dave", "admin")).exitCode, 0);
  await deny();
  assert.is((await runAs("root", "access", "list")).exitCode, 4);
});

test.run();
