/** How calls, locks and leases end. The shared scenarios in test/system/clients cover the rules for all languages. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KvCancelledError,
  type KvClient,
  KvLostError,
  KvUnavailableError,
} from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { simulated } from "../stage.ts";

simulated("shutdown finishes queued calls and calls with several steps", async ({ kv, other }) => {
  const puts = Array.from({ length: 1_100 }, (_, at) => kv.put(`k${at}`, "v"));
  await Promise.all([
    ...puts,
    kv.put("k-put", "v", { ttlMs: 60_000 }),
    kv.add("k-add", 1, { ttlMs: 60_000 }),
    kv.shutdown(),
    kv.shutdown(),
  ]);
  assert.is(await other.count({ prefix: "k" }), 1_102);
});

simulated("shutdown finishes a change of the preferred leaders", async ({ kv, other }) => {
  await Promise.all([kv.cluster.preferLeaders([2]), kv.shutdown()]);
  assert.equal(await other.cluster.preferredLeaders(), [2]);
});

simulated("shutdown waits for the server's response to a change of permissions", async ({ kv, other }) => {
  const change = (client: KvClient): Promise<unknown> => client.access.change({}).catch(String);
  const [outcome] = await Promise.all([change(kv), kv.shutdown()]);
  assert.is(outcome, await change(other));
});

simulated("a commit ignores operations that are added while it is in flight", async ({ kv }) => {
  const transaction = kv.txn().add("n");
  const committed = transaction.commit();
  transaction.add("m");
  assert.equal((await committed).results, [1]);
});

simulated("shutdown ends a loop of calls, and a watch", async ({ cluster, kv }) => {
  const loop = async (): Promise<void> => {
    for (;;) await kv.add("n");
  };
  const ends = [loop(), kv.watch({ key: "quiet" }).next()].map((call) =>
    failureOfClass(KvCancelledError, call),
  );
  const startMs = cluster.clock.nowMs;
  await kv.shutdown();
  assert.ok(cluster.clock.nowMs - startMs < 1_000);
  for (const { code, uncertain } of await Promise.all(ends))
    assert.equal([code, uncertain], ["CLOSED", false]);
});

simulated("shutdown keeps a lock until its callback has finished", async ({ kv, other, sleep }) => {
  const work = async (): Promise<void> => {
    await sleep(4_000);
    await kv.add("done");
  };
  const working = kv.withLock("jobs", work, { ttlMs: 2_000 });
  await sleep(500);
  const [seen] = await Promise.all([other.withLock("jobs", () => other.get("done")), working, kv.shutdown()]);
  assert.is(seen?.value.toString(), "1");
});

simulated("shutdown keeps a lock until its `await using` block has ended", async ({ kv, other, sleep }) => {
  const work = async (): Promise<void> => {
    await using lock = await kv.lock("jobs", { ttlMs: 2_000 });
    await sleep(4_000);
    assert.ok(lock.stopping.aborted);
    await kv.add("done");
  };
  const working = work();
  await sleep(500);
  const [seen] = await Promise.all([other.withLock("jobs", () => other.get("done")), working, kv.shutdown()]);
  assert.is(seen?.value.toString(), "1");
  assert.is(await other.count({ withLocks: true }), 1);
});

simulated("a shutdown aborts the signal of a lock without a block, which is still held", async ({ kv }) => {
  const lock = await kv.lock("jobs");
  const shutdown = kv.shutdown();
  assert.instance(lock.signal.reason, KvLostError);
  assert.ok(lock.isHeld);
  await Promise.all([lock.release(), shutdown]);
});

simulated(
  "a lock that is left to the shutdown expires after the shutdown's timeout",
  async ({ cluster, kv, other, warnings }) => {
    await kv.lock("jobs", { ttlMs: 2_000 });
    const startMs = cluster.clock.nowMs;
    await kv.shutdown({ timeoutMs: 5_000 });
    assert.is(cluster.clock.nowMs - startMs, 5_000);
    assert.is(await other.count({ withLocks: true }), 1);
    assert.equal(warnings, ["SUNDIAL_LOCK_NOT_RELEASED"]);
    await other.lock("jobs", { waitMs: 3_000 });
  },
);

simulated(
  "the end of the client's block neither waits long for a lock, nor hands it on in the middle of a step",
  async ({ cluster, kv, other, warnings }) => {
    const startMs = cluster.clock.nowMs;
    {
      await using client = kv;
      await client.lock("jobs", { ttlMs: 5_000 });
    }
    assert.ok(cluster.clock.nowMs - startMs < 1_000);
    assert.is(await other.count({ withLocks: true }), 1);
    assert.equal(warnings, ["SUNDIAL_LOCK_NOT_RELEASED"]);
    await other.lock("jobs", { waitMs: 6_000 });
  },
);

simulated(
  "the end of the client's block lets a holder that watches its signal release",
  async ({ kv, other, warnings }) => {
    {
      await using client = kv;
      const lock = await client.lock("jobs");
      lock.stopping.addEventListener("abort", () => void lock.release());
    }
    assert.is(await other.count({ withLocks: true }), 0);
    assert.equal(warnings, []);
  },
);

simulated(
  "the end of the client's block releases no lock that a shutdown is waiting for",
  async ({ kv, other, sleep }) => {
    const lock = await kv.lock("jobs");
    const ends = [kv.shutdown(), kv[Symbol.asyncDispose]()];
    await sleep(3_000);
    assert.is(await other.count({ withLocks: true }), 1);
    await Promise.all([lock.release(), ...ends]);
    assert.is(await other.count({ withLocks: true }), 0);
  },
);

simulated("a shutdown does not wait for a lock that is lost", async ({ cluster, kv, other, warnings }) => {
  const lock = await kv.lock("jobs", { ttlMs: 2_000 });
  await other.delete(lock.place);
  const startMs = cluster.clock.nowMs;
  await kv.shutdown();
  assert.ok(cluster.clock.nowMs - startMs < 2_000);
  assert.equal(warnings, []);
});

simulated("a shutdown inside an `await using` block returns at its timeout", async ({ kv, other }) => {
  {
    await using lock = await kv.lock("jobs");
    await kv.shutdown();
    assert.ok(lock.isHeld);
  }
  assert.is(await other.count({ withLocks: true }), 0);
});

simulated(
  "shutdown does not wait for a block that has ended or released its lock",
  async ({ cluster, kv }) => {
    const startMs = cluster.clock.nowMs;
    {
      await using released = await kv.lock("released");
      await released.release();
      await using client = kv;
      await using _lock = await client.lock("jobs");
    }
    assert.ok(cluster.clock.nowMs - startMs < 1_000);
  },
);

simulated(
  "a shutdown that times out does not release the lock of a running callback",
  async ({ kv, other, sleep }) => {
    const working = kv.withLock("jobs", (lock) => sleep(3_000).then(() => lock.signal.aborted));
    await sleep(500);
    await kv.shutdown({ timeoutMs: 500 });
    assert.is(await other.count({ prefix: "jobs/", withLocks: true }), 1);
    assert.is(await working, false);
  },
);

simulated(
  "close lets releases finish, and removes a lock that was being acquired",
  async ({ kv, other, sleep }) => {
    const lock = await kv.lock("jobs");
    const lease = await kv.leases.grant(60_000);
    await kv.put("web", "v", { lease });
    const pending = [lock.release(), lease.end(), failureOfClass(KvCancelledError, kv.lock("late"))];
    kv.close();
    await Promise.all([...pending, sleep(1_000)]);
    assert.is(await other.count({ withLocks: true }), 0);
  },
);

simulated(
  "shutdown asks a callback to stop, which keeps its lock meanwhile",
  async ({ kv, other, sleep }) => {
    const working = kv.withLock("jobs", async (lock) => {
      while (!lock.stopping.aborted) await sleep(100);
      return lock.isHeld && !lock.signal.aborted;
    });
    await sleep(500);
    await kv.shutdown();
    assert.equal([await working, await other.count({ withLocks: true })], [true, 0]);
  },
);

simulated(
  "a callback that never returns keeps the leases, but no registration",
  async ({ kv, other, sleep }) => {
    await kv.put("web/1", "", { lease: await kv.leases.grant(2_000) });
    await kv.register("web/2", "");
    void kv.withLock("jobs", () => new Promise(() => {}), { ttlMs: 2_000 });
    await sleep(500);
    await kv.shutdown({ timeoutMs: 500 });
    await sleep(10_000);
    assert.equal(
      [
        await other.count({ prefix: "web/", withLocks: true }),
        await other.count({ prefix: "jobs/", withLocks: true }),
      ],
      [1, 1],
    );
    kv.close();
    await sleep(4_000);
    assert.is(await other.count({ withLocks: true }), 0);
  },
);

for (const crashes of [2, 3]) {
  simulated(
    `a shutdown ends within 5 s if ${crashes} of 3 servers are down`,
    async ({ cluster, kv, sleep }) => {
      await kv.register("web/1", "", { ttlMs: 60_000 });
      const leading = kv.lead("locks/cron", () => sleep(1_000).then(() => kv.put("k", "v")), {
        ttlMs: 60_000,
      });
      await sleep(500);
      for (const server of cluster.servers.slice(0, crashes)) server.crash();
      const startMs = cluster.clock.nowMs;
      await Promise.all([kv.shutdown(), leading]);
      assert.ok(cluster.clock.nowMs - startMs < 5_000);
    },
  );
}

simulated(
  "in an outage, a cancelled leader and the shutdown take 5 s together",
  async ({ cluster, kv, sleep }) => {
    const stop = new AbortController();
    const leading = kv.lead("locks/cron", () => sleep(600), { ttlMs: 60_000, signal: stop.signal });
    await sleep(500);
    for (const server of cluster.servers) server.crash();
    const startMs = cluster.clock.nowMs;
    stop.abort();
    await leading;
    await kv.shutdown();
    assert.ok(cluster.clock.nowMs - startMs < 5_000);
  },
);

simulated("withLock fails if its release finds the lock deleted", async ({ kv, other }) => {
  const working = kv.withLock("jobs", (lock) => other.delete(lock.place));
  await failureOfClass(KvLostError, working);
});

simulated("withLock succeeds if the callback releases the lock itself", async ({ kv, sleep }) => {
  const result = kv.withLock(
    "jobs",
    (lock) =>
      lock
        .release()
        .then(() => sleep(3_000))
        .then(() => "done"),
    { ttlMs: 2_000 },
  );
  assert.is(await result, "done");
});

simulated(
  "without servers, waits for a lost lock, a limited wait and an expiring put end early",
  async ({ cluster, kv, sleep }) => {
    const lock = await kv.lock("jobs", { ttlMs: 2_000 });
    for (const server of cluster.servers) server.crash();
    await sleep(2_000);
    const startMs = cluster.clock.nowMs;
    await Promise.all([
      lock.release(),
      failureOfClass(KvUnavailableError, kv.lock("jobs", { waitMs: 100 })),
      failureOfClass(KvUnavailableError, kv.put("k", "v", { ttlMs: 2_000, timeoutMs: 100 })),
    ]);
    assert.ok(cluster.clock.nowMs - startMs < 3_000);
  },
);

simulated("an expiring put that is cancelled while it creates its lease is not uncertain", async ({ kv }) => {
  await kv.put("k", "v");
  const controller = new AbortController();
  const put = kv.put("k", "v", { ttlMs: 2_000, signal: controller.signal });
  controller.abort();
  assert.is((await failureOfClass(KvCancelledError, put)).uncertain, false);
});

simulated("modifying pages does not change where a listing continues", async ({ kv }) => {
  await Promise.all(Array.from({ length: 1_010 }, (_, at) => kv.put(`k${at}`, "v")));
  const counts = { pages: 0, scan: 0, entries: 0 };
  for await (const { pairs } of kv.pages()) counts.pages += (pairs as unknown[]).splice(0).length;
  for await (const { key } of kv.scan()) {
    counts.scan += 1;
    key.fill("z");
  }
  for await (const { entries, next } of kv.entries()) {
    counts.entries += entries.length;
    next?.fill("z");
  }
  assert.equal(counts, { pages: 1_010, scan: 1_010, entries: 1_010 });
});

simulated("modifying a holder or a lock's place affects neither holders nor release", async ({ kv }) => {
  const lock = await kv.lock("jobs", { value: "me" });
  const holders = kv.holders("jobs");
  (await holders.next()).value!.value.fill("z");
  await kv.put(lock.place, "zz");
  assert.is(String((await holders.next()).value?.value), "zz");
  const next = holders.next();
  lock.place.fill("z");
  await lock.release();
  assert.is(await kv.count({ withLocks: true }), 0);
  assert.equal(await next, { done: false, value: undefined });
});

simulated("throw ends an iterator that is waiting for a change", async ({ kv, sleep }) => {
  const watch = kv.watch({ key: "quiet" });
  const next = watch.next();
  await sleep(500);
  await failureOfClass(SyntaxError, watch.throw(new SyntaxError("the stream was destroyed")));
  assert.ok((await next).done);
});

simulated(
  "a lock whose response was lost does not queue behind its own entry",
  async ({ cluster, kv, other, sleep }) => {
    await (await kv.lock("jobs")).release();
    for (const { address } of cluster.servers) cluster.network.cut(address, "kv");
    const locking = kv.lock("jobs", { ttlMs: 120_000, waitMs: 30_000 });
    await sleep(13_000);
    assert.is(await other.count({ withLocks: true }), 1);
    cluster.network.heal();
    assert.ok((await locking).isHeld);
    assert.is(await other.count({ withLocks: true }), 1);
  },
);

simulated("cancelled watches do not delay a live watch", async ({ cluster, kv, sleep }) => {
  const live = kv.watchBatches({ key: "live" });
  await live.next();
  for (let round = 0; round < 3; round++) {
    const watches = Array.from({ length: 400 }, (_, at) => kv.watch({ key: `${round}/${at}` }));
    for (const watch of watches) void watch.next();
    await sleep(200);
    await Promise.all(watches.map((watch) => watch.return()));
  }
  const startMs = cluster.clock.nowMs;
  await Promise.all([live.next(), kv.put("live", "v")]);
  assert.ok(cluster.clock.nowMs - startMs < 200);
});

test.run();
