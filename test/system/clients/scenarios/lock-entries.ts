import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { LONG, next, queueLength, type Scenarios, timesSent } from "./stage.ts";

/** Creates data that looks just like a lock entry: a numbered key with a lease. */
async function putJob(kv: KvClient, prefix: string): Promise<Buffer> {
  const lease = await kv.leases.grant(LONG);
  const { results } = await kv.txn().putNumbered(prefix, "job", { lease }).commit();
  return results[0];
}

export const LOCK_ENTRY_SCENARIOS: Scenarios = {
  async "6.7, 6.8: a job with a lease is neither a lock entry nor a holder"({ drive, kv }) {
    const job = await putJob(kv, "marked/jobs/");
    const { place } = await kv.lock("marked/lock", { ttlMs: LONG, value: "me" });
    await drive().says(
      `lock-entries marked/ → ${place}`,
      "with-locks → -",
      `entries marked/ → ${job}=3 ${place}=2`,
      "observe marked/jobs → -",
      "holder → -",
    );
  },

  async "6.7: an observer sees each holder among data keys and the entries of locks with longer names"({
    drive,
    kv,
  }) {
    const tails = [
      "0000000000000000",
      "00000000000000000042",
      "0001",
      "00:15",
      "00c1f7e2-uuid",
      "00ffffffffffffff",
    ];
    for (const tail of tails) await kv.put(`among/${tail}`, "data");
    for (const name of ["among/0000000000000000", "among/007"])
      await kv.lock(name, { ttlMs: LONG, value: "nested" });
    const observer = drive();
    await observer.says("observe among → -", "holder → -");
    const leader = await kv.lock("among", { ttlMs: LONG, value: "Ann" });
    await observer.says("holder → Ann");
    await kv.put(`${leader.place}-note`, "data");
    const successor = drive();
    const locked = successor.ask(`lock among ${LONG} Bob`);
    await queueLength(kv, "among", tails.length + 5);
    await leader.release();
    await locked;
    await observer.says("holder → Bob");
    await successor.says("held → true", "release → -");
    await observer.says("holder → -");
  },

  async "6.9: reads, watches and range deletions leave out lock entries"({ drive, kv }) {
    const client = drive();
    const job = await putJob(kv, "mixed/jobs/");
    await kv.lock("mixed/lock", { ttlMs: LONG });
    await client.says(
      `scan mixed/ 9 → ${job}=job`,
      `scan mixed/ 1 reverse → ${job}=job`,
      "levels mixed/ → mixed/jobs/",
      `entries mixed/ → ${job}=3`,
      "count mixed/ → 1",
      "watch mixed/ → -",
    );
    assert.equal([await next(client), await next(client)], [`state state,${job},job`, "ready"]);
    await kv.lock("mixed/other", { ttlMs: LONG });
    await client.says("clear mixed/ → 1", "put mixed/k v → #", "replace mixed/ → 1 new");
    assert.is(await next(client), `changes delete,${job},`);
    assert.is(await kv.count({ prefix: "mixed/", withLocks: true }), 3);
  },

  async "6.9: a rejected call that leaves out lock entries reports only the server's reason"({ drive }) {
    const client = drive();
    await client.says(
      "spare-and-add reason/ reason-count → -",
      "put reason-count text → #",
      "spare-and-add reason/ reason-count → error INVALID",
    );
    await eventually("the driver logs the error", () => client.log.endsWith("\n") || undefined);
    assert.match(client.log, /the value of "reason-count" is not a whole number\n$/);
  },

  async "6.9: an option includes lock entries in reads and watches"({ drive, kv }) {
    const client = drive();
    const lock = await kv.lock("shown/lock", { ttlMs: LONG, value: "me" });
    await client.says(
      "with-locks → -",
      `scan shown/ 9 → ${lock.place}=me`,
      "levels shown/ → shown/lock/",
      "count shown/ → 1",
      "watch shown/ → -",
    );
    assert.equal([await next(client), await next(client)], [`state state,${lock.place},me`, "ready"]);
    await lock.release();
    assert.is(await next(client), `changes delete,${lock.place},`);
  },

  async "6.10: a range deletion spares the holders and waiters of all locks"({ drive, kv }) {
    const client = drive();
    await client.says(`lock cache ${LONG} me → #`);
    const waiter = kv.lock("cache", { ttlMs: LONG });
    await queueLength(kv, "cache", 2);
    await kv.lock("cache/foreign", { ttlMs: LONG });
    const range = { start: "cache/", end: "cache/new", withLocks: true };
    const { pairs } = await kv.range(range);
    for (const deletion of ["clear cache/ → 3", "replace cache/ → 3 new"]) {
      await kv.txn().put("cache/0", "").put("cache/007", "").put("cache/a", "").commit();
      await client.says(deletion, "held → true");
      assert.equal((await kv.range(range)).pairs, pairs);
    }
    await client.says("release → -");
    assert.equal((await waiter).place, pairs[1]!.key);
  },

  async "6.10: with the option, a range deletion removes every lock, also the client's own"({ drive, kv }) {
    const client = drive();
    await client.says("with-locks → -", `lock stuck/own ${LONG} me → #`);
    await kv.lock("stuck/foreign", { ttlMs: LONG });
    await client.says("clear stuck/ → 2");
    await kv.lock("stuck/foreign", { ttlMs: LONG });
    await client.says("replace stuck/ → 1 new", "count stuck/ → 1");
  },

  async "6.10: a range deletion spares many locks, and deletes more keys than one batch has"({ drive, kv }) {
    const client = drive();
    for (let first = 0; first < 3_000; first += 100) {
      const txn = kv.txn();
      for (let at = first; at < first + 100; at++) txn.put(`many/${at}`, "");
      await txn.commit();
    }
    // More than one batch of keys lies on each side of this lock's queue.
    await client.says(`lock many/2 ${LONG} me → #`, "clear many/ → 3000");
    for (let at = 10; at < 30; at++)
      await client.says(`lock many/${at} ${LONG} me → #`, `put many/${at} v → #`);
    await client.says("clear many/ → 20", "with-locks → -", "count many/ → 21");
  },

  async "6.11: a release does not overtake an earlier write"({ drive, proxy, kv }) {
    const client = drive();
    const ticket = await client.ask(`lock overtaken ${LONG} me`);
    proxy.bytesPerSecond = 500_000;
    await client.says("start bulk overtaken-part 1 300000 → -");
    await eventually("the write has started", () => timesSent(proxy, "overtaken-part") > 0 || undefined);
    await client.says("release → -", "result → 1");
    for await (const { kind } of kv.watch({
      prefix: "overtaken",
      from: Number(ticket) + 1,
      withLocks: true,
    })) {
      assert.is(kind, "put");
      break;
    }
  },

  async "6.12: a holder that deletes its own entry has released the lock"({ drive }) {
    await drive().says("resign own delete → false", "resign own txn → false", "resign own untaken → true");
  },
};
