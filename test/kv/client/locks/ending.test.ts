import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvLostError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { simulated } from "../stage.ts";

simulated(
  "disposal removes the keys of a lease, a lock and a registration, and closes a cache",
  async ({ kv }) => {
    const lease = await kv.leases.grant(60_000);
    await kv.put("leased", "", { lease });
    const resources = [lease, await kv.lock("job"), await kv.register("me", "")];
    const cache = await kv.cache();
    for (const [at, resource] of resources.entries()) {
      assert.is(await kv.count({ withLocks: true }), resources.length - at);
      await resource[Symbol.asyncDispose]();
    }
    assert.is(await kv.count({ withLocks: true }), 0);
    await cache[Symbol.asyncDispose]();
    assert.throws(
      () => cache.get("leased"),
      (error: { code: string }) => error.code === "ABORTED",
    );
  },
);

simulated("a block fails if its lock has expired, but release() does not", async ({ kv, sleep, cutOff }) => {
  const released = await kv.lock("released", { ttlMs: 2_000 });
  const block = async (): Promise<void> => {
    await using _lock = await kv.lock("job", { ttlMs: 2_000 });
    cutOff();
    await sleep(3_000);
  };
  await failureOfClass(KvLostError, block());
  await released.release();
});

simulated("a block succeeds if it outlasts the TTL after its own release", async ({ kv, sleep }) => {
  await using lock = await kv.lock("job", { ttlMs: 2_000 });
  await lock.release();
  await sleep(3_000);
  assert.is(await kv.count({ withLocks: true }), 0);
});

simulated(
  "a block's own error is kept, and ends a leader unless the block's lock was lost",
  async ({ kv, other }) => {
    const bug = new Error("a bug");
    let runs = 0;
    const leading = kv.lead("locks/cron", async () => {
      await using inner = await kv.lock("locks/inner");
      if (++runs === 1) await other.delete(inner.place);
      throw bug;
    });
    assert.is(await leading.catch((error: unknown) => error), bug);
    assert.is(runs, 2);
  },
);

simulated(
  "a lease that is ended during an outage expires by itself",
  async ({ cluster, kv, other, sleep, cutOff }) => {
    const lease = await kv.leases.grant(5_000, { keepAlive: false });
    await kv.put("leased", "", { lease });
    cutOff();
    await lease.end();
    cluster.network.heal();
    await sleep(10_000);
    assert.is(await other.get("leased"), undefined);
  },
);

test.run();
