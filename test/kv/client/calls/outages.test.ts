/** How long-lived clients get through outages, compactions and the replacement of servers. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { simulated } from "../stage.ts";

for (const preferNearest of [false, true])
  simulated(
    `a watch, a lock and a lease follow when all servers are replaced (preferNearest: ${preferNearest})`,
    async ({ cluster, connect, sleep }) => {
      const old = [...cluster.servers];
      const addresses = [old[0]!.address];
      const kv = connect("follower", { servers: addresses, discoverMembers: true, preferNearest });
      const lock = await kv.lock("locks/held");
      const lease = await kv.leases.grant(10_000);
      const change = kv.watch({ key: "k" }).next();
      for (const server of old) {
        const added = cluster.install(await kv.cluster.addMember(cluster.nextAddress));
        addresses.push(added.address);
        await cluster.startServer(added);
        await sleep(5_000);
        await kv.cluster.removeMember(server.id);
      }
      await sleep(15_000);
      await kv.put("k", "v", { lease });
      assert.equal([String((await change).value?.value), lock.isHeld], ["v", true]);
      assert.equal(
        (await kv.status()).map(({ address }) => address),
        addresses,
      );
    },
  );

simulated(
  "watches log one warning per long outage, unless the client has onOutage",
  async ({ cluster, connect, sleep, warnings }) => {
    const reports: boolean[] = [];
    const clients = [
      connect("a", { timeoutMs: 240_000 }),
      connect("b", { onOutage: (error) => reports.push(error !== undefined) }),
    ];
    for (const kv of clients) for (const key of "xy") void kv.watch({ key }).next();
    await sleep(1_000);
    for (const [outageMs, count] of [
      [4_000, 0],
      [30_000, 1],
      [30_000, 2],
    ] as const) {
      for (const server of cluster.servers) server.crash("process");
      await sleep(outageMs);
      await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
      await sleep(8_000);
      assert.is(warnings.length, count);
    }
    assert.equal(reports, [true, false, true, false]);
  },
);

simulated(
  "an idle watch survives a compaction that is followed by a crash",
  async ({ cluster, kv, sleep }) => {
    const change = kv.watch({ key: "quiet" }).next();
    await sleep(500);
    await kv.put("other", "1");
    await kv.compact((await kv.put("other", "2")).revision);
    await sleep(500);
    for (const server of cluster.servers) server.crash("process");
    await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
    await kv.put("quiet", "v");
    assert.is(String((await change).value?.value), "v");
  },
);

test.run();
