// test-limit-ms: 300000
/** Lock waiters at a server's limit on HTTP waits, and without read permission. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { type SecureHttp, startSecureHttp } from "../../support/http-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const body = { keepPlace: true, ttlMs: 600_000 };
const audit = join(scratchDirectory(), "audit");
let site: SecureHttp;

test.before(async () => {
  site = await startSecureHttp([`--audit=${audit}`, "--max-connections=64"]);
});
test.after(async () => {
  await site.cluster.stop();
});

test("a write-only user waits for a lock and releases it without a denied read of its queue", async () => {
  const { administer, ann, root, cluster, home } = site;
  await administer("access", "grant", "user:ann", "write", "locks/");
  const { url } = (await ann.ask("POST locks/locks/a", { body })).json;
  const flags = [`--server=${cluster.addresses[0]}`, `--certs=${join(home, "ann")}`, "--timeout=60s"];
  const job = run([process.execPath, KV_CLIENT, ...flags, "lock", "locks/a", "--ttl=10m", "--", "true"]);
  await eventually("the command waits", async () => (await root.ask("GET locks/locks/a")).json.queue[1]);
  assert.is(await ann.outcome(`DELETE ${url.slice("/v1/".length)}`), "200");
  assert.is((await job).code, 0);

  assert.is(await ann.outcome("PUT keys/last-request"), "403 DENIED");
  const logged = (): string => readFileSync(audit, "utf8");
  await eventually("the audit log is complete", () => logged().includes("last-request") || undefined);
  assert.equal(logged().match(/KV_ENTRIES|KV_LOCK_HOLDERS/g), null);
});

test("at the limit on waits, a waiter is renewed, and learns that it holds the lock or has lost it", async () => {
  const { root } = site;
  const holder = (await root.ask("POST locks/full", { body })).json;
  const waiter = (await root.ask("POST locks/full", { body })).json;
  const resume = `POST ${waiter.waitUrl.slice("/v1/".length)}`;
  while ((await root.outcome("GET watch?waitMs=0")) === "200") await root.events("key=w");

  const leftMs = async (): Promise<number> => (await root.ask("GET locks/full")).json.queue[1].leftMs;
  await eventually("a refused wait extends the entry", async () => {
    const beforeMs = await leftMs();
    const { status, headers } = await root.ask(resume);
    assert.equal([status, headers["retry-after"]], [503, "1"]);
    return (await leftMs()) > beforeMs || undefined;
  });
  await root.ask(`DELETE ${holder.url.slice("/v1/".length)}`);
  assert.is(await root.outcome(resume), "201");
  await root.ask(`DELETE ${waiter.url.slice("/v1/".length)}`);
  assert.is(await root.outcome(resume), "410 GONE");
});

test.run();
