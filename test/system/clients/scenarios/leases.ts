import * as assert from "uvu/assert";
import { CAPPED_TTL_MS, CAPPED_VALID_MS, capLockValidity } from "../../../support/capped-validity.ts";
import { eventually } from "../../../support/eventually.ts";
import { RawPeer } from "../../../support/raw-peer.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import {
  addressesOf,
  gone,
  LONG,
  leaseWithTtl,
  outliveLease,
  queueLength,
  type Scenarios,
  timesSent,
} from "./stage.ts";

export const LEASE_SCENARIOS: Scenarios = {
  async "6.1: keys go away with their lease"({ drive }) {
    await drive().says(
      `lease ${LONG} → -`,
      "leased l/1 → #",
      "leased l/2 0 → #",
      "leased l/2 0 → error CONFLICT",
      "count l/ → 2",
      "end → -",
      "count l/ → 0",
      "leased l/1 → error GONE",
    );
  },

  async "6.19: a late copy of a grant does not recreate the lease"({ drive, proxy, port, kv }) {
    const ttlMs = LONG + 2_000;
    const client = drive();
    // The first lease opens the connections, so that the lost reply is that of the next grant.
    await client.says(`expiring late/first ${LONG} → #`);
    proxy.passed.length = 0;
    proxy.loseNextReply();
    await client.says(`expiring late/key ${ttlMs} → #`);
    const { lease } = (await kv.entry("late/key"))!;
    const withTtl = async () => {
      const found = [];
      for await (const one of kv.leases.list()) if (one.ttlMs === ttlMs) found.push(one);
      return found;
    };
    await eventually("the abandoned lease is gone", async () => (await withTtl()).length === 1 || undefined);
    await kv.delete("late/key");
    const late = await RawPeer.connect({ host: "127.0.0.1", port });
    late.send(proxy.passed.find(({ from }) => from === "client")!.bytes);
    await late.receive(1).finally(() => late.destroy());
    const [copy] = await withTtl();
    assert.ok(copy, "the late copy was a grant");
    await kv.leases.revoke(copy.id);
    assert.is.not(copy.id, lease!.id);
  },

  async "6.6: a put with a time that is refused leaves no lease"({ drive, kv }) {
    const ttlMs = LONG + 1_000;
    await drive().says(`expiring refused ${ttlMs} 7 → error CONFLICT`);
    await eventually("the lease is gone", async () => {
      for await (const lease of kv.leases.list()) if (lease.ttlMs === ttlMs) return undefined;
      return true;
    });
  },

  async "6.1, 6.6: locks and leases are renewed beyond their time, and a key with a time is not"({
    drive,
    kv,
  }) {
    const client = drive();
    await client.says("with-locks → -");
    // A machine that stands still for a second may cost them. A client that does not renew them never succeeds.
    await eventually("they last", async () => {
      await client.says("lock renewed 2000 me → #", "lease 2000 → -");
      await client.ask("leased renewed-key");
      // It must not fail here: the next round would wait for the lock of this one.
      const isPut = /^\d+$/.test(await client.ask("expiring clock 2500"));
      await gone(kv, "clock");
      const state = [await client.ask("held"), await client.ask("count renewed")];
      await client.says("release → -", "end → -");
      return (isPut && state.join() === "true,2") || undefined;
    });
  },

  async "6.7, 8.3: a lock goes from one to the next, and an observer sees each leader"({ drive }) {
    const [ann, bob] = [drive(), drive()];
    await ann.says("observe vote → -", "holder → -");
    const first = await ann.ask(`lock vote ${LONG} Ann`);
    await bob.says(`lock vote ${LONG} Bob now → error CONFLICT`);
    const second = bob.ask(`lock vote ${LONG} Bob`);
    await ann.says("with-locks → -");
    await eventually("Bob waits", async () => (await ann.ask("count vote/")) === "2" || undefined);
    await ann.says(
      "holder → Ann",
      "held → true",
      "fenced f → #",
      "release → -",
      "held → false",
      "holder → Bob",
    );
    assert.ok(Number(await second) > Number(first));
    await bob.says("close → -", "lost → -", "held → false");
  },

  async "6.14: the entry of a lost lock is deleted after the outage"({ drive, proxy, port, kv }) {
    capLockValidity(proxy);
    const client = drive({ timeoutMs: 1_000 });
    await client.says(`lock lingering ${CAPPED_TTL_MS} me → #`);
    proxy.redirect(undefined);
    await client.says("lost → -");
    await client.ask("release");
    await outliveLease(kv, CAPPED_VALID_MS);
    await queueLength(kv, "lingering", 1);
    proxy.redirect(port);
    await queueLength(kv, "lingering", 0);
  },

  async "6.14, 8.2: a waiter that is cancelled in an outage leaves the queue afterwards"({
    drive,
    proxy,
    port,
    kv,
  }) {
    await kv.lock("deserted", { ttlMs: LONG });
    const client = drive({ timeoutMs: 1_000 });
    await client.says(`start lock deserted ${LONG} me → -`);
    await eventually("the client knows its entry", () => timesSent(proxy, "deserted/00") > 0 || undefined);
    proxy.redirect(undefined);
    await client.ask("cancel");
    await outliveLease(kv, 2_000);
    proxy.redirect(port);
    await queueLength(kv, "deserted", 1);
  },

  async "6.7: a job in a queue is not taken for the holder of a lock"({ drive }) {
    await drive().says("put queue/0000000000000001 job → #", "observe queue → -", "holder → -");
  },

  async "6.7: the holder of a lock with a longer name is not reported, not even as a successor"({
    drive,
    kv,
  }) {
    const leader = await kv.lock("shard", { value: "Ann" });
    const worker = await kv.lock("shard/001");
    const observer = drive();
    await observer.says("observe shard → -", "holder → Ann");
    await leader.release();
    await observer.says("holder → -", "observe shard → -", "holder → -");
    await worker.release();
  },

  async "6.3: a holder that was paused knows at once that the lock is lost, and cannot write"({ drive, kv }) {
    const client = drive();
    await client.says("lock paused 2000 me → #");
    client.signal("SIGSTOP");
    const lock = await kv.lock("paused");
    const held = client.ask("held");
    client.signal("SIGCONT");
    assert.is(await held, "false");
    await client.says("lost → -", "fenced late → error CONFLICT", "release → -");
    await lock.release();
  },

  async "6.3: a holder that is cut off has lost the lock before another one has it"({ drive, proxy, kv }) {
    const client = drive();
    await client.says("lock cut 2000 me → #");
    proxy.redirect(undefined);
    const lock = await kv.lock("cut");
    await client.says("held → false", "lost → -");
    await lock.release();
  },

  async "6.1: a lease that another process created is renewed by its id"({ drive, kv }) {
    const client = drive();
    await client.says("keep 0123456789abcdef → error GONE");
    const lease = await kv.leases.grant(3_000, { keepAlive: false });
    await client.says(`keep ${lease.id} → -`, "leased adopted → #");
    await outliveLease(kv, 3_500);
    await client.says("count adopted → 1", "lease-held → true", "end → -", "count adopted → 0");
  },

  async "6.1: a lock and a lease survive if every server needs more than a fifth of the TTL for a renewal"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const other = await TcpProxy.listen(port);
    try {
      const client = drive({}, addressesOf(proxy.port, other.port));
      await client.says("lock slow-disks 4000 me → #", "lease 4000 → -");
      for (const server of [proxy, other]) server.resultDelayMs = 1_000;
      await outliveLease(kv, 4_000);
      await client.says("held → true", "lease-held → true");
    } finally {
      await other.close();
    }
  },

  async "6.2: a lock and a lease survive the client's own uploads on a slow link"({ drive, proxy }) {
    const client = drive();
    await client.says("with-locks → -", "lock narrow 4000 me → #", "lease 4000 → -", "leased narrow-key → #");
    proxy.bytesPerSecond = 300_000;
    await client.says("bulk large/ 2 1000000 → 2", "held → true", "lease-held → true", "count narrow → 2");
  },

  async "6.4: a lease whose response took longer than its TTL is still valid"({ drive, proxy, kv }) {
    const client = drive();
    // A call of the same kind opens the connection first, because a new connection needs a response before a write.
    await client.says(`lease ${LONG} → -`, "end → -");
    let granted: Promise<void> | undefined;
    await proxy.holdReplies(async () => {
      granted = client.says("lease 3125 → -");
      await leaseWithTtl(kv, 3_125);
      await outliveLease(kv, 3_200);
    });
    await granted;
    await client.says("lease-held → true", "leased fresh → #");
  },

  async "6.5: a block whose lock was lost fails"({ drive, kv }) {
    const client = drive();
    await client.says("start guarded revoked 3000 → -");
    await queueLength(kv, "revoked", 1);
    await kv.deleteRange({ prefix: "revoked/", withLocks: true });
    await client.says("result → error GONE");
  },

  async "6.5, 6.12: the end of a lock's scope reports a loss, but not the holder's own deletion"({ drive }) {
    await drive().says(
      "scoped locks/scoped nobody → -",
      "scoped locks/scoped holder → -",
      "scoped locks/scoped other → error GONE",
    );
  },

  async "6.6: a put with a TTL replaces a lease that ended before the put arrived"({ drive, proxy, kv }) {
    const ttlMs = LONG + 2_000;
    const client = drive();
    await client.says("get replaced → -");
    let put: Promise<void> | undefined;
    await proxy.holdReplies(async () => {
      put = client.says(`expiring replaced ${ttlMs} → #`);
      await kv.leases.revoke(await leaseWithTtl(kv, ttlMs));
    });
    await put;
    assert.is((await kv.entry("replaced"))?.lease?.ttlMs, ttlMs);
  },

  async "6.13: a put and an addition can keep a key's expiry"({ drive, kv }) {
    await drive().says(
      `add-expiring hits ${LONG} → 1`,
      `add-expiring hits ${2 * LONG} → 2`,
      "put-keeping hits 7 → #",
      "get hits → 7",
    );
    assert.is((await kv.entry("hits"))?.lease?.ttlMs, LONG);
  },

  async "6.13: keeping the expiry of a missing key is a conflict, and selects no other branch"({
    drive,
    kv,
  }) {
    await kv.put("kept/live", "old", { ttlMs: LONG });
    await drive().says(
      "put-keeping kept/gone late → error CONFLICT",
      "txn-keeping kept/live kept/gone kept/live → error CONFLICT",
      "txn-keeping kept/gone kept/live kept/gone → error CONFLICT",
      "get kept/gone → -",
      "get kept/live → old",
      "txn-keeping kept/live kept/live kept/gone → 0",
      "get kept/live → first",
      "txn-keeping kept/gone kept/gone kept/live → 1",
      "get kept/live → second",
    );
    assert.is((await kv.entry("kept/live"))?.lease?.ttlMs, LONG);
  },
};
