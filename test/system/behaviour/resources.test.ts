/** What an operator sees of a server's resources and clients, on both engines. */
// test-mostly-waits
// test-budget-s: 25
// test-limit-ms: 300000
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ClientList } from "../../../src/kv/front/diagnosis/client-list.ts";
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

async function ownMemoryIsShown(site: OperatedSite): Promise<void> {
  const [server] = JSON.parse((await site.fetch("bob", "/cluster.json")).body).servers;
  assert.ok(server.ownMemoryBytes > 0 && server.ownMemoryBytes < server.values.memory_bytes);
  assert.match(
    (await site.fetch("bob", "/metrics")).body,
    /^sundial_resource_usage_ratio.resource="memory". 0\./m,
  );
  const { stdout } = await site.command("bob", "status");
  assert.match(stdout, /\d MB /);
  assert.not.match(stdout, "mapped files");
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
  const { sentence, servers } = JSON.parse((await site.fetch("root", "/cluster.json")).body);
  for (const text of [sentence, await check("root", 1)])
    assert.match(text, /user "ann" holds 56\); close unused clients .*, or raise --max-connections/);
  assert.match(site.servers.log(), /refusing requests at .*, or raise --max-connections/);
  assert.ok(servers[0].isRefusing);

  site.closeStubs();
  await matching(/no longer refusing/, site.servers.log);
  assert.not.match(await check("root", 0), "connections");
}

async function clientsOf(site: OperatedSite): Promise<ClientList> {
  const { exitCode, stdout, stderr } = await site.command("root", "clients -o json");
  assert.is(exitCode, 0, stderr);
  return JSON.parse(stdout);
}

async function clientsAreSummed(site: OperatedSite, engine: Engine): Promise<void> {
  const { root, bob } = site.tenants;
  const bobIn = ({ clients }: ClientList) => clients.find(({ user }) => user === "bob")!;
  const untilBobHas = (counts: readonly number[]) =>
    eventually(`bob has ${counts}`, async () => {
      const row = bobIn(await clientsOf(site));
      assert.equal(
        [row.rpcConnections, row.httpConnections, row.watches, row.lockWaiters],
        counts,
        JSON.stringify(row),
      );
      return row;
    });
  const { revision } = await root.kv.put("bob/key", "2");
  const lock = await root.kv.lock("bob/lock", { ttlMs: 600_000 });
  const stubs = [await site.stub("bob", 0), await site.stub("bob", 1)];
  for (const stub of stubs) keepWatching(stub, revision + 1);
  const stream = await bob.http.open("GET events?prefix=bob/");
  const overHttp = bob.http.ask("POST locks/bob/lock", { body: { ttlMs: 600_000, waitMs: 60_000 } });
  await untilBobHas([2, 2, 3, 1]);
  const name = Buffer.from("bob/lock");
  const session = { session: Buffer.alloc(8, 7), sequence: 1 };
  const { result } = await stubs[1]!.lock({
    ...session,
    name,
    value: name,
    ttlMs: 600_000,
    onlyIfFree: false,
  });
  assert.ok("ok" in result);
  stubs[1]!.lockWait({ place: result.ok.place, waitMs: 60_000 }).catch(() => {});
  const row = await untilBobHas([2, 2, 3, 2]);
  assert.equal([row.address, row.servers.length, row.refusals], ["127.0.0.1", 2, 0]);
  assert.ok(row.certificateEndMs! > Date.now());
  await eventually("the page lists the watches at all members, or at its own gateway", async () => {
    const { watches } = bobIn(JSON.parse((await site.fetch("root", "/clients.json")).body));
    return watches === (engine === "etcd" ? 2 : 3) || undefined;
  });

  await lock.release();
  await overHttp;
  stream.destroy();
  site.closeStubs();
  assert.is((await site.command("bob", "clients")).exitCode, 4);
  assert.is((await site.fetch("bob", "/clients.json")).status, 403);
  assert.is((await bob.http.ask("GET keys/secret")).status, 403);
  assert.is((await untilBobHas([0, 0, 0, 0])).refusals, 4);
}

async function bytesAreCounted(site: OperatedSite): Promise<void> {
  const { root, ann, bob } = site.tenants;
  await root.kv.put("ann/large", Buffer.alloc(500_000));
  await eventually("both readers' rates include the large responses", async () => {
    await Promise.all([ann.kv.get("ann/large"), bob.http.ask("GET keys/ann/large")]);
    const readers = (await clientsOf(site)).clients.filter(({ user }) => user === "ann" || user === "bob");
    const heavy = readers.filter(
      (row) => row.callsPerSecond > 0 && row.bytesPerSecond > 5_000 * row.callsPerSecond,
    );
    return heavy.length === 2 || undefined;
  });
}

async function lostServerIsUnknown(site: OperatedSite): Promise<void> {
  await site.servers.killLast();
  const { clients, unknown } = await clientsOf(site);
  assert.equal(
    unknown.map(({ address }) => address),
    site.servers.addresses.slice(1),
  );
  assert.ok(clients.some(({ user }) => user === "root"));
}

const TESTS = Object.entries({
  "every resource in the table has a gauge": everyResourceHasAGauge,
  "status, the page and the metrics have the memory without mapped files": ownMemoryIsShown,
  "clients sums RPC and HTTP over all servers, for administrators only": clientsAreSummed,
  "clients counts the calls and the bytes of RPC and HTTP": bytesAreCounted,
  "one user's leaked watchers leave room for others, and are reported until they end":
    leakedWatchersAreReported,
  "clients needs no quorum, and lists a lost server as unknown": lostServerIsUnknown,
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
