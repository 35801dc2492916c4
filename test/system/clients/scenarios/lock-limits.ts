import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { withOlderGateway } from "./older-gateway.ts";
import { addressesOf, LONG, queueLength, type Scenarios } from "./stage.ts";

export const LOCK_LIMIT_SCENARIOS: Scenarios = {
  async "6.16: a lock with a limit has that many holders, and refuses another limit without a wait"({
    drive,
    kv,
  }) {
    const client = drive();
    const options = { ttlMs: LONG, limit: 2 };
    await kv.lock("pool", options);
    await client.says(
      "lock-with-limit pool 3 no-wait → error INVALID",
      "lock-with-limit pool 1 no-wait → error INVALID",
      "lock-with-limit pool 2 no-wait → #",
      "fenced pool-result → #",
      "release → -",
    );
    const second = await kv.lock("pool", options);
    await client.says("lock-with-limit pool 2 no-wait → error CONFLICT");
    const acquired = client.ask("lock-with-limit pool 2");
    await queueLength(kv, "pool", 3);
    await second.release();
    assert.ok(Number(await acquired) > second.ticket);
    await client.says("held → true");
  },

  async "6.16: a request with another limit waits until every holder's limit allows it"({ drive, kv }) {
    const plain = await kv.lock("deploy", { ttlMs: LONG });
    const acquired = drive().ask("lock-with-limit deploy 3");
    await queueLength(kv, "deploy", 2);
    await plain.release();
    assert.ok(Number(await acquired) > plain.ticket);
  },

  async "6.10, 6.16: a holder's range deletion spares the holders ahead of it"({ drive, kv }) {
    const { place } = await kv.lock("crew", { ttlMs: LONG, limit: 2 });
    await kv.put("crew/data", "");
    await drive().says("lock-with-limit crew 2 → #", "clear crew/ → 1", "held → true");
    assert.ok(await kv.get(place));
  },

  "6.18: a waiter with a limit leaves an older gateway, and pauses while no other server responds": ({
    drive,
    proxy,
    port,
    kv,
  }) =>
    withOlderGateway(port, async (older) => {
      const options = { ttlMs: LONG, limit: 2 };
      await kv.lock("upgraded", options);
      const second = await kv.lock("upgraded", options);
      proxy.targetPort = undefined;
      const acquired = drive({}, addressesOf(older.port, proxy.port)).ask("lock-with-limit upgraded 2");
      await queueLength(kv, "upgraded", 3);
      const releasedMs = performance.now();
      await second.release();
      await eventually("the waiter keeps polling", () => older.polls() >= 5 || undefined);
      // A slow machine only makes this longer.
      assert.ok(performance.now() - releasedMs >= 100 * (older.polls() - 2), "the waiter does not pause");
      proxy.targetPort = port;
      assert.ok(Number(await acquired) > second.ticket);
    }),
};
