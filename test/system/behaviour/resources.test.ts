/** What an operator sees of a server's resources and clients, on both engines. */
// test-mostly-waits
// test-budget-s: 25
// test-limit-ms: 300000
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus, type KvV1Client, type KvWatchArgs } from "../../../src/kv/gen/kv.ts";
import { RESOURCE_NAMES } from "../../../src/kv/protocol/resources.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK } from "../../support/real-etcd.ts";
import { OperatedSite } from "./operated-site.ts";
import { isSelected } from "./selected-engine.ts";

type Engine = "sundial" | "etcd";

function watchOf(key: string, from: number, waitMs: number): KvWatchArgs {
  const spans = [{ start: Buffer.from(key), end: Buffer.from(key) }];
  return { cluster: 0, from, spans, flags: 0, waitMs, gatherMs: 0 };
}

/** Keeps a watch waiting until the stub is closed. */
function keepWatching(stub: KvV1Client, from: number): void {
  stub.watch(watchOf("ann/quiet", from, 60_000)).then(
    () => keepWatching(stub, from),
    () => {},
  );
}

/** Waits until a text matches, and returns it. */
function matching(pattern: RegExp, read: () => Promise<string> | string): Promise<string> {
  return eventually(String(pattern), async () => {
    const text = await read();
    assert.match(text, pattern, text);
    return text;
  });
}

async function everyResourceHasAGauge(site: OperatedSite, engine: Engine): Promise<void> {
  const nativeAt = RESOURCE_NAMES.indexOf("data");
  const expected = RESOURCE_NAMES.filter(
    (name, at) => at < nativeAt || name.startsWith("etcd_") === (engine === "etcd"),
  );
  await site.tenants.ann.kv.put("ann/session", "1", { ttlMs: 600_000 });
  await site.tenants.ann.kv.get("ann/session");
  const { body } = await site.fetch("bob", "/metrics");
  assert.equal(
    [...body.matchAll(/^sundial_resource_used.resource="(\w+)"/gm)].map(([, name]) => name),
    expected,
  );
  assert.is(/^sundial_leases 1$/m.test(body), engine === "sundial");
}

async function leakedWatchersAreReported(site: OperatedSite): Promise<void> {
  const metrics = async (): Promise<string> => (await site.fetch("bob", "/metrics")).body;
  const check = (user: "root" | "bob", exitCode: number): Promise<string> =>
    eventually(`status --check exits with ${exitCode}`, async () => {
      const result = await site.command(user, "status --check");
      return result.exitCode === exitCode ? result.stderr : undefined;
    });
  const { revision } = await site.tenants.root.kv.put("bob/key", "1");
  for (let leaked = 0; leaked < 56; leaked++) {
    const stub = await site.stub("ann");
    await stub.null();
    keepWatching(stub, revision + 1);
  }
  await matching(/used.resource="watchers". 56/, metrics);
  assert.match(await check("root", 0), "is near the limit on watching connections (56 of 56");

  const bob = await site.stub("bob");
  assert.is((await bob.watch(watchOf("bob/key", revision + 1, 1))).result.status, KvStatus.KV_OK);
  const ann = await site.stub("ann");
  await matching(/largest holder .* user "ann" holds 56/, async () => {
    await ann.watch(watchOf("ann/quiet", revision + 1, 1));
    return site.servers.log();
  });
  assert.match(
    await check("root", 1),
    /keeps refusing .* watching connections \(56 of 56; user "ann" holds 56/,
  );
  assert.match(await metrics(), 'sundial_alarm{alarm="at_limit"} 1');
  assert.not.match(await check("bob", 1), '"ann"');
  const page = await matching(/keeps refusing/, async () => (await site.fetch("bob", "/cluster.json")).body);
  assert.not.match(page, /\bann\b/);

  site.closeStubs();
  await matching(/no longer refusing/, site.servers.log);
  assert.not.match(await check("root", 0), "connections");
}

const TESTS = Object.entries({
  "every resource in the table has a gauge": everyResourceHasAGauge,
  "one user's leaked watchers leave room for others, and are reported until they end":
    leakedWatchersAreReported,
});

for (const engine of ["sundial", "etcd"] as const) {
  if (!isSelected(engine)) continue;
  const lack = lackOfLinux() ?? (engine === "etcd" ? ETCD_LACK : undefined);
  let starting: Promise<OperatedSite> | undefined;
  for (const [at, [name, body]] of TESTS.entries())
    testThatNeeds(lack, `${engine}: ${name}`, async () => {
      starting ??= OperatedSite.start(engine);
      const site = await starting;
      try {
        await body(site, engine);
      } finally {
        site.closeStubs();
        if (at === TESTS.length - 1) await site.stop();
      }
    });
}

test.run();
