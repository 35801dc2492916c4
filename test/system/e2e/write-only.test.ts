/** Every kind of put works with write permission alone, and `ifExists` does not bring an expired key back. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, type KvClient, KvConflictError, KvDeniedError } from "../../../src/kv/index.ts";
import { failureOfClass } from "../../support/failure.ts";
import { type SecureHttp, startSecureHttp } from "../../support/http-cluster.ts";

const ttlMs = 600_000;
let site: SecureHttp;
let admin: KvClient;
let writer: KvClient;

test.before(async () => {
  site = await startSecureHttp();
  await site.administer("access", "grant", "user:ann", "write", "w/");
  admin = site.cluster.client({ transport: certificates(join(site.home, "root")) });
  writer = site.cluster.client({ transport: certificates(join(site.home, "ann")) });
});

test.after(async () => void (await site.cluster.stop()));

test("keepLease updates a live key and rejects an expired one", async () => {
  for (const kv of [admin, writer]) {
    const options = { keepLease: true };
    const lease = await kv.leases.grant(ttlMs);
    await kv.put("w/session", "one", { lease });
    await kv.put("w/session", "two", options);
    assert.is((await admin.get("w/session"))?.value.toString(), "two");
    await lease.end();
    assert.is((await failureOfClass(KvConflictError, kv.put("w/session", "late", options))).modRevision, 0);
    assert.is(await admin.get("w/session"), undefined);
  }
});

test("a write-only caller gets NaN for unknown numbers, and the true revision in a conflict", async () => {
  const created = await writer.put("w/key", "one", { ttlMs, ifAbsent: true });
  assert.equal([created.prevRevision, created.keyVersion], [0, 1]);
  const changed = await writer.put("w/key", "two", { ttlMs });
  assert.equal([changed.prevRevision, changed.keyVersion], [Number.NaN, Number.NaN]);
  const stale = writer.put("w/key", "three", { ttlMs, ifRevision: created.revision });
  assert.is((await failureOfClass(KvConflictError, stale)).modRevision, changed.revision);
  assert.is((await admin.get("w/key"))?.value.toString(), "two");
});

test("write permission reveals no value, and no revision of another key", async () => {
  for (const txn of [
    writer.txn().if("w/key").is("two").put("w/key", ""),
    writer.txn().if("secret").exists().put("w/key", ""),
    writer.txn().if("secret").exists().put("secret", ""),
    writer.txn().get("w/key").put("w/key", ""),
  ])
    await failureOfClass(KvDeniedError, txn.commit());
  await failureOfClass(KvDeniedError, writer.put("app/readable", "", { ttlMs }));
});

test("HTTP writes with a TTL, a condition or an Idempotency-Key need no read permission", async () => {
  for (const [line, headers, outcome] of [
    ["PUT keys/w/http?keepTtl", { "if-match": "*" }, "412 CONFLICT"],
    ["PUT keys/w/http?keepTtl", {}, "409 CONFLICT"],
    [`PUT keys/w/http?ttlMs=${ttlMs}`, { "idempotency-key": "1" }, "201"],
    [`PUT keys/w/http?ttlMs=${ttlMs}`, { "idempotency-key": "1" }, "201"],
    [`PUT keys/w/http?ttlMs=${ttlMs}`, {}, "200"],
    ["PUT keys/w/http?keepTtl", { "if-match": "*" }, "200"],
    ["PUT keys/w/http", { "if-none-match": "*" }, "412 CONFLICT"],
    ["GET keys/w/http", {}, "403 DENIED"],
    ["DELETE keys/w/http", { "if-match": "*" }, "200"],
  ] as const)
    assert.is(await site.ann.outcome(line, { headers }), outcome, line);
});

test("kv_client takes --if-exists, and --keep-ttl creates no key", async () => {
  const as = (user: string, ...args: string[]) =>
    site.cluster.kvClient(`--certs=${join(site.home, user)}`, "--timeout=60s", ...args);
  assert.is((await as("ann", "put", "w/cli", "1", "--keep-ttl", "--if-exists")).code, 1);
  assert.is((await as("root", "incr", "w/cli", "--if-exists")).code, 1);
  assert.match((await as("ann", "put", "w/cli", "1", "--keep-ttl")).stderr, "there is no key");
  await admin.put("w/cli", "1");
  const { stdout } = await as("ann", "put", "w/cli", "2", "--ttl=1h", "--if-exists", "--output=json");
  assert.is(JSON.parse(stdout).prevRevision, null);
  assert.is((await as("ann", "del", "--prefix", "w/cli")).code, 0);
});

test.run();
