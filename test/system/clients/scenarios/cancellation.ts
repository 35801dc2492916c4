import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import {
  gone,
  LONG,
  NO_TIMEOUTS,
  next,
  outliveLease,
  queueLength,
  repeatUntil,
  type Scenarios,
  timesSent,
} from "./stage.ts";

export const CANCELLATION_SCENARIOS: Scenarios = {
  async "8.1: calls, lock waits and watches can be cancelled while the server hangs"({ drive, proxy, port }) {
    const client = drive(NO_TIMEOUTS);
    await client.says("watch cancelled → -");
    assert.is(await next(client), "ready");
    proxy.isHung = true;
    for (const call of ["get k", "put k v", "next", "lock cancelled 10000 me"]) {
      const before = proxy.connections;
      proxy.redirect(port);
      await client.says(`start ${call} → -`);
      await eventually("it connects", () => proxy.connections > before || undefined);
      await client.says("cancel → -", "result → error ABORTED");
    }
  },

  async "8.2, 8.3: a waiter leaves the queue after a timeout, a cancellation and close"({ drive, kv }) {
    const client = drive();
    await kv.lock("left", { ttlMs: LONG });
    assert.match(await client.ask(`within 200 lock left ${LONG} me`), /^error /);
    await queueLength(kv, "left", 1);
    for (const [command, code] of [
      ["cancel", "ABORTED"],
      ["close", "CLOSED"],
    ]) {
      await client.says(`start lock left ${LONG} me → -`);
      await queueLength(kv, "left", 2);
      await client.says(`${command} → -`, `result → error ${code}`);
      await queueLength(kv, "left", 1);
    }
  },

  async "8.2: a lock that is granted after its wait was cancelled is released"({ drive, proxy, kv }) {
    const client = drive();
    // A call of the same kind opens the connection first, because a new connection needs a response before a write.
    await client.says(`lock unwanted ${LONG} me → #`, "release → -");
    await proxy.holdReplies(async () => {
      await client.says(`start lock unwanted ${LONG} me → -`);
      await queueLength(kv, "unwanted", 1);
      await client.says("cancel → -");
    });
    await client.says("result → error ABORTED");
    await queueLength(kv, "unwanted", 0);
  },

  async "8.3: close reports locks and leases as lost, but does not release them"({ drive, kv }) {
    const client = drive();
    await client.says(
      `lock closed ${LONG} me → #`,
      `lease ${LONG} → -`,
      "leased closed-key → #",
      "close → -",
    );
    await client.says("held → false", "lease-held → false", "get k → error CLOSED");
    assert.is(await kv.count({ prefix: "closed", withLocks: true }), 2);
  },

  async "8.4: shutdown finishes a write, and revokes only the client's own leases"({ drive, proxy, kv }) {
    const client = drive();
    const foreign = await kv.leases.grant(LONG);
    await client.says(`keep ${foreign.id} → -`, "leased foreign → #");
    await client.says(`lease ${LONG} → -`, "leased own-key → #");
    proxy.delayMs = 150;
    await client.says("start add drained → -");
    await eventually("it is sent", () => timesSent(proxy, "drained") || undefined);
    await client.says("shutdown → -", "result → 1", "lease-held → false", "get k → error CLOSED");
    assert.equal(
      [
        await kv.count({ prefix: "own", withLocks: true }),
        await kv.count({ prefix: "foreign", withLocks: true }),
      ],
      [0, 1],
    );
  },

  async "8.4: the usual way to end a client ends its leases and registrations"({ drive, kv }) {
    const client = drive();
    await client.says(`lease ${LONG} → -`, "leased leaving/leased → #");
    await client.says(`register leaving/registered me ${LONG} → -`);
    await queueLength(kv, "leaving", 2);
    await client.says("leave → -");
    await queueLength(kv, "leaving", 0);
  },

  async "8.8: during an outage, a shutdown does not wait for any timeout"({ drive, proxy }) {
    const client = drive(NO_TIMEOUTS);
    await client.says(`lock stranded/lock ${LONG} me → #`, `lease ${LONG} → -`);
    await client.says(`register stranded/registered me ${LONG} → -`);
    proxy.isHung = true;
    await client.says("start put stranded/key v → -");
    // Only Go's shutdown has a result.
    assert.match(await client.ask("shutdown"), /^(-|error UNAVAILABLE)$/);
    await client.says("held → false", "get k → error CLOSED");
  },

  async "13.7: a cancellation ends a loop over a cache's changes without an error"({ drive, kv }) {
    const client = drive();
    await client.says("cache followed/ → -", "start cache-follow → -");
    await eventually("the loop runs", async () => {
      await kv.add("followed/n");
      return (await client.ask("runs")) !== "0" || undefined;
    });
    await client.says("cancel → -", "result → -");
  },

  async "8.4: shutdown cancels a lock wait, and has left the queue when it returns"({ drive, kv }) {
    const client = drive(NO_TIMEOUTS);
    await kv.lock("awaited", { ttlMs: LONG });
    await client.says(`start lock awaited ${LONG} me → -`);
    await queueLength(kv, "awaited", 2);
    await client.says("shutdown → -");
    assert.is(await kv.count({ prefix: "awaited/", withLocks: true }), 1);
    await client.says("result → error CLOSED");
  },

  async "8.5: a callback keeps all locks and leases until it ends, even after the shutdown has timed out"({
    drive,
    kv,
  }) {
    const lives = ["section", "lead"].map(async (construct) => {
      const at = `outliving/${construct}`;
      const client = drive();
      await client.says(`lock ${at}/other 3000 me → #`, "lease 3000 → -", `leased ${at}/leased → #`);
      await client.says(`register ${at}-registered me ${LONG} → -`);
      await client.says(`start ${construct} ${at}/own 3000 → -`);
      await repeatUntil(client, "runs", /^1$/);
      await client.says("shutdown-within 100 → -");
      await repeatUntil(client, "paused", /true/);
      await gone(kv, `${at}-registered`);
      await outliveLease(kv, 3_500);
      assert.is(await kv.count({ prefix: `${at}/`, withLocks: true }), 3);
      await client.says("held → true", "lease-held → true", `put ${at}-saved v → #`, "resume → -");
      await client.says("lost → -", "release → -");
      await queueLength(kv, at, 0);
      await repeatUntil(client, "get k", /error CLOSED/);
    });
    await Promise.all(lives);
  },

  async "8.5, 8.6: a shutdown signals a lock without a block, and renews it until its holder releases it"({
    drive,
    kv,
  }) {
    const client = drive();
    await client.says("lock in-use/lock 2000 me → #", `lease ${LONG} → -`, "leased in-use/leased → #");
    await client.says("start shutdown → -", "lost → -", "stopping → true");
    await outliveLease(kv, 2_500);
    assert.is(await kv.count({ prefix: "in-use/", withLocks: true }), 2);
    await client.says("fenced in-use-saved → #", "release → -", "result → -", "get k → error CLOSED");
    assert.is(await kv.count({ prefix: "in-use/", withLocks: true }), 0);
    assert.not.match(client.log, /not released/);
  },

  async "8.5: a lock that is not released in time is left to expire, with a warning"({ drive, kv }) {
    const client = drive();
    await client.says(`lock unreleased ${LONG} me → #`, "shutdown-within 100 → -");
    await client.says("held → false", "get k → error CLOSED");
    assert.is(await kv.count({ prefix: "unreleased/", withLocks: true }), 1);
    await eventually(
      "it warns",
      () => /not released before the shutdown ended/.test(client.log) || undefined,
    );
  },

  async "8.6: a lock is stopping during a shutdown, while it is still held"({ drive }) {
    const client = drive();
    await client.says(`lock stopping/b ${LONG} me → #`, `start lead stopping/c ${LONG} → -`);
    await repeatUntil(client, "runs", /^1$/);
    await client.says("stopping → false", "shutdown-soon → -");
    await repeatUntil(client, "paused", /true/);
    await client.says("stopping → true", "held → true", "resume → -", "result → -");
  },

  async "8.7: a shutdown finishes the calls that it accepted while a callback ran"({ drive, proxy, kv }) {
    const client = drive();
    await client.says(`start lead admitting ${LONG} → -`);
    await repeatUntil(client, "runs", /^1$/);
    await client.says("shutdown-soon → -");
    await repeatUntil(client, "paused", /true/);
    proxy.delayMs = 20;
    await client.says("start writers admitted 8 → -");
    await eventually("they write", () => kv.get("admitted"));
    await client.says("resume → -");
    assert.is(await client.ask("result"), `${(await kv.get("admitted"))?.value} CLOSED`);
  },
};
