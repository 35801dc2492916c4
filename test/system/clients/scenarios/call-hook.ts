import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import type { Driver } from "../driver.ts";
import { addressesOf, LONG, repeatUntil, type Scenarios, timesSent } from "./stage.ts";

/** Returns the calls that have ended since the last request, without their times. */
async function callsOf(client: Driver): Promise<string[]> {
  return (await client.ask("calls")).split(" ").map((call) => call.replace(/,\d+,\d+$/, ""));
}

/** Returns the operation, outcome and label of each foreground call that has ended since the last request. */
async function foregroundCallsOf(client: Driver): Promise<string[]> {
  return (await callsOf(client))
    .map((call) => call.split(","))
    .filter(([, , , , kind]) => kind === "foreground")
    .map(([operation, outcome, , , , label]) => `${operation} ${outcome} ${label}`);
}

export const CALL_HOOK_SCENARIOS: Scenarios = {
  async "20.1, 20.2: the hook reports each call once, in its caller's context"({ drive, proxy, port }) {
    proxy.redirect(undefined);
    const servers = addressesOf(proxy.port, port);
    const client = drive({}, servers);
    await client.says("report-calls → -", "traced first put hooked v → #");
    await client.says("traced second put hooked v 0 → error CONFLICT", "get unhooked → -");
    const calls = (await callsOf(client)).map((call) => call.split(","));
    // A slow machine can cause further attempts.
    assert.ok(Number(calls[0]![3]) >= 2, "the first put has failed over");
    assert.equal(
      calls.map(([operation, outcome, server, , kind, label]) => [operation, outcome, server, kind, label]),
      [
        ["put", "OK", servers[1], "foreground", "first"],
        ["put", "CONFLICT", servers[1], "foreground", "second"],
        ["get", "NOT_FOUND", servers[1], "foreground", "-"],
      ],
    );
  },

  async "20.1: the hook reports slow, cancelled and failed calls"({ drive, proxy }) {
    const client = drive();
    proxy.delayMs = 60;
    await client.says("report-calls → -", "put slow-call v → #");
    const [queuedMs, totalMs] = (await client.ask("calls")).split(",").slice(-2).map(Number);
    assert.ok(totalMs! - queuedMs! >= 100, `queued for ${queuedMs} of ${totalMs} ms`);
    await proxy.holdReplies(async () => {
      await client.says("start get cancelled-call → -");
      await eventually("it is sent", () => timesSent(proxy, "cancelled-call") || undefined);
      await client.says("cancel → -", "result → error ABORTED");
      await repeatUntil(client, "calls", /^get,ABORTED,\S+$/);
    });
    proxy.redirect(undefined);
    const impatient = drive({ timeoutMs: 300 });
    await impatient.says("report-calls → -", "get k → error UNAVAILABLE");
    assert.match(await impatient.ask("calls"), /^get,UNAVAILABLE,\S+$/);
  },

  async "20.1: renewals and polls are marked as background calls"({ drive, kv }) {
    const client = drive();
    await client.says("report-calls → -", "cache polled/ → -", "lease 6000 → -");
    await kv.put("polled/k", "v");
    const missing = new Set(["lease_grant foreground", "lease_renew background", "watch background"]);
    await eventually("all calls are reported", async () => {
      for (const call of await callsOf(client)) {
        const [operation, , , , kind] = call.split(",");
        missing.delete(`${operation} ${kind}`);
      }
      return missing.size === 0 || undefined;
    });
  },

  async "20.4: the hook reports an update's wait for its turn, and a timeout there"({ drive, proxy }) {
    const client = drive();
    await client.says("report-calls → -", "burst turns → 1");
    assert.not.match(await client.ask("calls"), "wait");
    proxy.delayMs = 100;
    const answer = await client.ask(`traced queued within 2000 burst${" turns".repeat(20)}`);
    // The deadline can also end a commit.
    assert.match(answer, /^error (UNAVAILABLE|UNCERTAIN)$/);
    const missing = new Set(["OK", "UNAVAILABLE"]);
    await eventually("both outcomes are reported", async () => {
      for (const call of (await client.ask("calls")).split(" ").filter((one) => one.startsWith("wait,"))) {
        assert.match(call, /^wait,\w+,-,0,foreground,queued,(\d+),\1$/);
        if (!call.endsWith(",0")) missing.delete(call.split(",")[1]!);
      }
      return missing.size === 0 || undefined;
    });
  },

  async "20.4: the hook reports a release's wait for earlier writes"({ drive, proxy }) {
    const client = drive();
    await client.says("report-calls → -", `lock waiting-release ${LONG} me → #`, "put warm-up v → #");
    await proxy.holdReplies(async () => {
      await client.says("start put earlier-write v → -");
      await eventually("it is sent", () => timesSent(proxy, "earlier-write") || undefined);
      await client.says("start release → -");
      await repeatUntil(client, "waits-begun", /^1$/);
    });
    await client.says("result → -");
    assert.match(await client.ask("calls"), "wait,OK,-,0,foreground");
  },

  async "20.4: by default, the wait for a lock is not reported"({ drive, kv }) {
    const client = drive();
    const holder = await kv.lock("untraced-lock", { ttlMs: LONG });
    await client.says("report-calls → -", `start lock untraced-lock ${LONG} me → -`);
    await repeatUntil(client, "calls", /^lock,OK,/);
    await holder.release();
    await client.says("result → #", "waits-begun → 0");
  },

  async "20.4: on request, the wait for a lock that is not free is one call"({ drive, kv }) {
    const client = drive();
    const holder = await kv.lock("traced-lock", { ttlMs: LONG });
    await client.says(
      "report-calls-and-lock-waits → -",
      `start traced first lock traced-lock ${LONG} me → -`,
    );
    await repeatUntil(client, "waits-begun", /^1$/);
    await client.says("cancel → -", "result → error ABORTED");
    assert.equal(await foregroundCallsOf(client), ["lock OK first", "wait ABORTED first"]);
    await client.says(`start traced second lock traced-lock ${LONG} me → -`);
    await repeatUntil(client, "waits-begun", /^2$/);
    await holder.release();
    await client.says("result → #");
    assert.equal(await foregroundCallsOf(client), ["lock OK second", "wait OK second"]);
  },

  async "20.4: the wait for a lock ends as GONE if its entry is lost"({ drive, kv }) {
    const client = drive();
    const holder = await kv.lock("lost-wait", { ttlMs: LONG });
    await client.says("report-calls-and-lock-waits → -", "start lock lost-wait 10000 me → -");
    await repeatUntil(client, "waits-begun", /^1$/);
    await kv.delete((await kv.range({ prefix: "lost-wait/", withLocks: true })).pairs[1]!.key);
    await holder.release();
    await client.says("result → #");
    assert.equal((await foregroundCallsOf(client)).slice(0, 3), ["lock OK -", "wait GONE -", "lock OK -"]);
  },

  async "20.2: a lock request that is cancelled in an outage ends with its caller"({ drive, proxy }) {
    const client = drive();
    proxy.redirect(undefined);
    await client.says("report-calls → -", `start traced gone lock unreached ${LONG} me → -`);
    await eventually("it tries to connect", () => proxy.connections || undefined);
    await client.says("cancel → -", "result → error ABORTED");
    assert.equal(await foregroundCallsOf(client), ["lock ABORTED gone"]);
  },

  async "6.17, 20.4: only 32 waiters that have lost their entries rejoin at a time"({ drive, kv }) {
    const client = drive();
    const holder = await kv.lock("crowded", { ttlMs: LONG });
    const entries = async (count: number): Promise<Uint8Array[]> =>
      eventually(`the queue has ${count} waiters`, async () => {
        const waiters = (await kv.range({ prefix: "crowded/", withLocks: true })).pairs.slice(1);
        return waiters.length === count ? waiters.map(({ key }) => key) : undefined;
      });
    await client.says("report-calls → -", "start crowd crowded 40 10000 → -");
    await Promise.all((await entries(40)).map((key) => kv.delete(key)));
    await repeatUntil(client, "waits-begun", /^8$/);
    await entries(32);
    await holder.release();
    await client.says("result → 40");
  },

  async "20.2: a hook that fails does not affect the call"({ drive }) {
    await drive().says(
      "report-calls-and-fail → -",
      "add unaffected → 1",
      "get unaffected → 1",
      "add unaffected → 2",
    );
  },

  async "20.3: DEBUG prints one line for each call, without keys or values"({ drive }) {
    const client = drive({ debug: "other,sundial:client:call*" });
    await client.says("put private-key private-value → #", "get private-other → -");
    await eventually("the get is logged", () => /calls get NOT_FOUND/.test(client.log) || undefined);
    assert.is(client.log.match(/sundial:client:calls/g)?.length, 2);
    assert.match(
      client.log,
      /calls put OK server=127\.0\.0\.1:\d+ attempts=\d+ queued=[\d.]+ms total=[\d.]+ms/,
    );
    assert.not.match(client.log, "private");
  },
};
