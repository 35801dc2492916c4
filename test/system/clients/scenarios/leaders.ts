import * as assert from "uvu/assert";
import { KvV1Client } from "../../../../src/kv/gen/kv.ts";
import { RpcClient } from "../../../../src/oncrpc/client/client.ts";
import { tcpTransport } from "../../../../src/oncrpc/stream/tcp-stream.ts";
import { eventually } from "../../../support/eventually.ts";
import {
  LONG,
  NO_TIMEOUTS,
  outliveLease,
  queueLength,
  repeatUntil,
  type Scenarios,
  timesSent,
} from "./stage.ts";

export const LEADER_SCENARIOS: Scenarios = {
  async "15.1: a candidate outlasts an outage at its start, and campaigns again after a loss"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 500 });
    proxy.redirect(undefined);
    await client.says("start lead locks/again 3000 → -");
    await eventually("it connects", () => proxy.connections || undefined);
    await client.says("get k → error UNAVAILABLE");
    proxy.redirect(port);
    await repeatUntil(client, "runs", /^1$/);
    await kv.deleteRange({ prefix: "locks/again/", withLocks: true });
    await repeatUntil(client, "paused", /true/);
    await client.says("runs → 1", "resume → -");
    await repeatUntil(client, "runs", /^2$/);
  },

  async "15.1: a candidate deletes its earlier entry if that has outlasted an outage"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 500 });
    await client.says("start lead locks/outlasting 3000 → -");
    await repeatUntil(client, "runs", /^1$/);
    const { pairs } = await kv.range({ prefix: "locks/outlasting/", withLocks: true });
    // These renewals stand for the lease of a gateway, which can be much longer than `valid_ms`.
    const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }));
    const renewal = { place: pairs[0]!.key, waitMs: 0 };
    const renewing = setInterval(() => new KvV1Client(rpc).lockWait(renewal).catch(() => {}), 200);
    try {
      proxy.redirect(undefined);
      await repeatUntil(client, "paused", /true/);
      await client.says("resume → -");
      await outliveLease(kv, 4_000);
      proxy.redirect(port);
      await repeatUntil(client, "runs", /^2$/);
    } finally {
      clearInterval(renewing);
      rpc.close();
    }
  },

  async "15.1: a candidate waits while a full store refuses its lock"({ drive, proxy, kv }) {
    // A full store accepts only small lock entries.
    const name = `locks/${"long".repeat(200)}`;
    const client = drive();
    const { quotaBytes } = await kv.settings();
    await kv.put("filler", "x".repeat(1_000));
    await kv.changeSettings({ quotaBytes: 100 });
    try {
      await client.says(`start lead ${name} ${LONG} → -`);
      await eventually("it tries again", () => timesSent(proxy, name) > 1 || undefined);
      await client.says("runs → 0");
    } finally {
      await kv.changeSettings({ quotaBytes: quotaBytes.limit });
    }
    await repeatUntil(client, "runs", /^1$/);
  },

  async "6.15: a callback that goes on after its lock was lost causes one warning"({ drive, kv }) {
    const overruns = ["section", "lead"].map(async (construct) => {
      const name = `locks/overrun-${construct}`;
      const client = drive();
      await client.says(`start ${construct} ${name} 2000 → -`);
      await repeatUntil(client, "runs", /^1$/);
      await kv.deleteRange({ prefix: `${name}/`, withLocks: true });
      await eventually("it warns", () => /still running 5 s/.test(client.log) || undefined);
      await repeatUntil(client, "paused", /true/);
      assert.is(client.log.match(/still running/g)?.length, 1);
    });
    await Promise.all(overruns);
  },

  async "15.2: a leader ends with the outcome of its callback"({ drive }) {
    await drive().says(
      "lead-add locks/once led → 1",
      "put led text → #",
      "lead-add locks/once led → error INVALID",
      "with-locks → -",
      "count locks/once/ → 0",
    );
  },

  async "8.8: during an outage, a cancelled leader does not wait for any timeout"({ drive, proxy }) {
    const client = drive(NO_TIMEOUTS);
    await client.says(`start lead locks/stranded-leader ${LONG} → -`);
    await repeatUntil(client, "runs", /^1$/);
    proxy.isHung = true;
    await client.says("cancel → -");
    await repeatUntil(client, "paused", /true/);
    await client.says("resume → -", "result → -");
    // Only Go's shutdown has a result, which reports the failed release.
    assert.match(await client.ask("shutdown"), /^(-|error (UNAVAILABLE|UNCERTAIN))$/);
  },

  async "15.3: cancellation and shutdown signal a leader, which can write until its callback ends"({
    drive,
    kv,
  }) {
    for (const stop of ["cancel", "start shutdown"]) {
      const client = drive();
      await kv.put("stopped/flag", "on");
      await client.says("cache stopped/ → -", `start lead locks/stopped ${LONG} → -`);
      await repeatUntil(client, "runs", /^1$/);
      await client.says(`${stop} → -`);
      await repeatUntil(client, "paused", /true/);
      assert.is(await kv.count({ prefix: "locks/stopped/", withLocks: true }), 1);
      await client.says("put saved v → #", "cached stopped/flag → on", "resume → -", "result → -");
      await queueLength(kv, "locks/stopped", 0);
    }
  },
};
