import dns, { type LookupAddress } from "node:dns";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DEFAULT_DEADLINE } from "../../../../src/cli/kv-client/default-deadline.ts";
import { ClientCore } from "../../../../src/kv/client/client-core.ts";
import { realWorld, type TransportFactory } from "../../../../src/kv/client/client-world.ts";
import { KeepAlive } from "../../../../src/kv/client/locks/keep-alive.ts";
import { KV_NULL } from "../../../../src/kv/gen/kv.ts";
import { KvClient, KvStatus } from "../../../../src/kv/index.ts";
import { parseAddress } from "../../../../src/oncrpc/address.ts";
import { inPreferredOrder } from "../../../../src/oncrpc/stream/address-race.ts";
import { addressesOf } from "../../../../src/oncrpc/stream/look-up.ts";
import { eventually } from "../../../support/eventually.ts";
import { answering, FakeCluster } from "../../../support/fake-kv-server.ts";

const IPS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const systemLookup = dns.lookup;

/** Resolves every name to all servers, once `ready` has settled. Returns the names that were looked up. */
function fakeDns(ready: Promise<void> = Promise.resolve()): string[] {
  const names: string[] = [];
  const found = IPS.map((address) => ({ address, family: 4 }));
  const lookup = (
    host: string,
    _: unknown,
    callback: (error: null, found: LookupAddress[]) => void,
  ): void => {
    names.push(host);
    void ready.then(() => callback(null, found));
  };
  Object.assign(dns, { lookup });
  return names;
}

/** Chooses an address as TCP does, but connects in memory. */
function byName(cluster: FakeCluster): TransportFactory {
  return ({ host, port }) => ({
    target: host,
    async connect(signal) {
      const ip = inPreferredOrder(await addressesOf(host), port)[0]!;
      const stream = await cluster
        .transport(parseAddress(cluster.addresses[IPS.indexOf(ip)]!))
        .connect(signal);
      return Object.assign(stream, { peer: `${ip}:${port}` });
    },
  });
}

test.after.each(() => void Object.assign(dns, { lookup: systemLookup }));

test("calls move on from the addresses of a name whose servers have no quorum", async () => {
  fakeDns();
  const cluster = new FakeCluster(3);
  for (const server of cluster.servers.slice(0, 2)) server.standingFault = answering(KvStatus.KV_UNAVAILABLE);
  const kv = new KvClient({ servers: ["all.test:1"], transport: byName(cluster), timeoutMs: 60_000 });
  await Promise.all([kv.put("a", "1"), kv.put("b", "2")]);
  assert.is((await kv.put("c", "3")).revision, 3);
  kv.close();
});

test("status waits for a slow lookup until its timeout, and then names DNS as the cause", async () => {
  let respond = (): void => {};
  fakeDns(
    new Promise((resolve) => {
      respond = resolve;
    }),
  );
  const transport = byName(new FakeCluster(3));
  const kv = new KvClient({ servers: ["slow.test:2"], transport, timeoutMs: 60_000, tryTimeoutMs: 1 });
  const patient = kv.status();
  assert.match(JSON.stringify(await kv.status({ timeoutMs: 50 })), "DNS lookup");
  respond();
  assert.not.match(JSON.stringify(await patient), "DNS lookup");
  kv.close();
});

test("a slow lookup extends the default timeout, but not a timeout that the user chose", async () => {
  let respond = (): void => {};
  fakeDns(
    new Promise((resolve) => {
      respond = resolve;
    }),
  );
  const world = realWorld(byName(new FakeCluster(3)));
  const servers = ["slower.test:4"];
  const byDefault = new KvClient({
    servers,
    timeoutMs: 2_000,
    world,
    callPolicy: { deadline: DEFAULT_DEADLINE },
  });
  const chosen = new KvClient({ servers, timeoutMs: 2_500, world });
  try {
    const calls = Promise.allSettled([byDefault.put("a", "1"), byDefault.status()]);
    assert.match(await chosen.get("a").then(String, String), "DNS lookup");
    respond();
    const [put, status] = await calls;
    assert.is(put.status, "fulfilled");
    assert.match(JSON.stringify(status), '"up":true');
  } finally {
    byDefault.close();
    chosen.close();
  }
});

test("a client looks up its other servers when it starts to renew a lock", async () => {
  const names = fakeDns();
  const core = new ClientCore({ servers: ["a.test:3", "b.test:3"], transport: byName(new FakeCluster(3)) });
  await core.connections.data.preferred.rpc.call(KV_NULL, undefined);
  assert.equal(names, ["a.test"]);
  const since = { ms: core.world.bootMs(), timeOfDayMs: Date.now() };
  new KeepAlive(core, "the lock", { since, validMs: 60_000 }, async () => 60_000).end();
  await eventually("the lookup of the second server", () => names.find((name) => name === "b.test"));
  core.lifecycle.close();
});

test.run();
