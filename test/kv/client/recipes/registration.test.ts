import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, simulated } from "../stage.ts";

simulated(
  "a registration keeps its key through an outage of all servers",
  async ({ cluster, kv, other, sleep, warnings }) => {
    const registration = await kv.register("web", "me", { ttlMs: 5_000 });
    const before = await other.get("web");
    for (const server of cluster.servers) server.crash();
    await sleep(30_000);
    assert.not.ok(registration.isRegistered);
    await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
    await sleep(15_000);
    assert.equal(
      [await other.get("web"), registration.isRegistered, warnings],
      [before, true, ["SUNDIAL_OUTAGE"]],
    );
  },
);

simulated(
  "a key that expired during a partition and a compaction returns, with one warning",
  async ({ cluster, kv, other, sleep, cutOff, warnings }) => {
    await kv.register("web", "me", { ttlMs: 2_000 });
    cutOff();
    await sleep(5_000);
    assert.is(await other.get("web"), undefined);
    await other.compact((await other.put("k", "")).revision);
    cluster.network.heal();
    await sleep(10_000);
    assert.is((await other.entry("web"))?.lease?.ttlMs, 2_000);
    assert.equal(warnings, ["SUNDIAL_REGISTRATION"]);
  },
);

simulated(
  "a registration waits for a crashed predecessor, but never takes a permanent key",
  async ({ kv, other }) => {
    await other.put("web", "predecessor", { ttlMs: 2_000 });
    await other.put("taken", "owner");
    const registration = await kv.register("web", "me", { ttlMs: 2_000 });
    assert.is(await codeOf(kv.register("taken", "me", { ttlMs: 2_000 })), "CONFLICT");
    assert.equal(
      (await other.getMany(["web", "taken"])).map((pair) => String(pair?.value)),
      ["me", "owner"],
    );
    await registration.close();
    assert.ok((await other.leases.list().next()).done);
  },
);

simulated("the wait for a crashed predecessor outlasts an outage", async ({ cluster, kv, other, sleep }) => {
  await other.put("web", "predecessor", { ttlMs: 10_000 });
  const registering = kv.register("web", "me");
  await sleep(500);
  for (const server of cluster.servers) server.crash();
  await sleep(30_000);
  await Promise.all(cluster.servers.map((server) => cluster.startServer(server)));
  assert.ok((await registering).isRegistered);
});

simulated("a registration does not wait for an owner that renews its lease", async ({ kv, other }) => {
  for (const ttlMs of [2_000, 3_000, 60_000]) {
    await other.register(`web/${ttlMs}`, "owner", { ttlMs });
    assert.is(await codeOf(kv.register(`web/${ttlMs}`, "me", { ttlMs: 3_000 })), "CONFLICT");
  }
});

simulated("a lease that ends before the put is replaced", async ({ kv, other }) => {
  const { create } = kv.leases;
  kv.leases.create = async (...args) => {
    kv.leases.create = create;
    const id = await kv.leases.create(...args);
    await other.leases.revoke(id);
    return id;
  };
  await kv.register("web", "me");
  assert.is((await other.entry("web"))?.lease?.ttlMs, 10_000);
});

simulated(
  "a registration that is cancelled at any moment leaves no key and no lease",
  async ({ kv, other, sleep }) => {
    await (await kv.register("web", "me")).close();
    for (let delayMs = 0; delayMs < 30; delayMs += 2) {
      const controller = new AbortController();
      const registering = kv.register("web", "me", { signal: controller.signal });
      void sleep(delayMs).then(() => controller.abort());
      await registering.then(
        (registration) => registration.close(),
        (error) => assert.is(error.code, "ABORTED"),
      );
      await sleep(200);
      assert.equal([await other.count(), (await other.leases.list().next()).done], [0, true]);
    }
  },
);

simulated("a permanent error ends a registration visibly", async ({ kv, other, sleep }) => {
  const codes: string[] = [];
  const registration = await kv.register("web", "me", { onLoss: ({ code }) => codes.push(code) });
  await other.update((tx) => tx.put("web", "a put that keeps the lease is no loss"));
  await sleep(1_000);
  assert.equal(codes, []);
  kv.core.connections.data.shared.cluster += 1;
  await sleep(5_000);
  assert.equal(
    [codes, registration.signal.reason.code, registration.isRegistered],
    [["OTHER_CLUSTER"], "OTHER_CLUSTER", false],
  );
});

simulated(
  "a key that was lost while the store was full returns when there is space",
  async ({ kv, other, sleep }) => {
    const registration = await kv.register("web", "me", { onLoss() {} });
    await other.put("large", "x".repeat(1_000));
    await other.changeSettings({ quotaBytes: 100 });
    await other.delete("web");
    await sleep(5_000);
    assert.equal([await other.get("web"), registration.signal.aborted], [undefined, false]);
    await other.delete("large");
    await sleep(5_000);
    assert.ok(registration.isRegistered);
  },
);

simulated(
  "a value that is set while the key is being put again is not lost",
  async ({ kv, other, sleep }) => {
    const registration = await kv.register("web", "first");
    for (let delayMs = 0; delayMs < 60; delayMs++) {
      await other.delete("web");
      await sleep(delayMs);
      await Promise.all([registration.setValue("earlier"), registration.setValue(String(delayMs))]);
      await sleep(500);
      assert.is(String((await other.get("web"))?.value), String(delayMs));
    }
  },
);

test.run();
