import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvConditionsError } from "../../../../src/kv/index.ts";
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
      assert.is(await kv.count(), resources.length - at);
      await resource[Symbol.asyncDispose]();
    }
    assert.is(await kv.count(), 0);
    await cache[Symbol.asyncDispose]();
    assert.throws(
      () => cache.get("leased"),
      (error: { code: string }) => error.code === "ABORTED",
    );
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

simulated(
  "a lock is acquired although an overlapping deletion that it waited for has failed",
  async ({ kv }) => {
    const deleting = kv.txn().if("missing").exists().deleteRange({ prefix: "locks/" }).commit();
    const [lock] = await Promise.all([kv.lock("locks/job"), failureOfClass(KvConditionsError, deleting)]);
    assert.ok(await kv.get(lock.place));
  },
);

test.run();
