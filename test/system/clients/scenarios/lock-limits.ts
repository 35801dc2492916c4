import * as assert from "uvu/assert";
import { LONG, queueLength, type Scenarios } from "./stage.ts";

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
};
