import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { gone, LONG, NO_TIMEOUTS, repeatUntil, type Scenarios } from "./stage.ts";

export const REGISTRATION_SCENARIOS: Scenarios = {
  async "14.1, 14.2: a registration returns after an outage longer than its TTL, and takes no other owner's key"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive();
    const rival = drive({}, [`127.0.0.1:${port}`]);
    await kv.put("web/taken", "other");
    await rival.says("start register web/taken me 2000 → -");
    // This predecessor outlives the first 5 s of the wait.
    await kv.put("web/slow", "predecessor", { ttlMs: 7_000 });
    const successor = drive({}, [`127.0.0.1:${port}`]);
    await successor.says("start register web/slow me 2000 → -");
    await client.says("register web/1 me 2000 → -");
    proxy.redirect(undefined);
    await gone(kv, "web/1");
    proxy.redirect(port);
    await eventually("the key is back with a lease", async () => (await kv.entry("web/1"))?.lease);
    await repeatUntil(client, "losses", /^[1-9]/);
    await rival.says("result → error CONFLICT", "get web/taken → other");
    assert.match(rival.log, /it has no lease/);
    await successor.says("result → -", "get web/slow → me");
  },

  async "14.2, 14.3: a registration reports each loss once, returns when its key is free, and leaves no lease"({
    drive,
    kv,
  }) {
    const ttlMs = LONG + 14_000;
    const client = drive();
    await client.says(`register web/2 me ${ttlMs} → -`, "registered → true", "losses → 0");
    await kv.delete("web/2");
    await repeatUntil(client, "losses", /^1$/);
    await repeatUntil(client, "registered", /true/);
    await kv.put("web/2", "other");
    await repeatUntil(client, "losses", /^2$/);
    await client.says("registered → false", "get web/2 → other");
    await kv.delete("web/2");
    await repeatUntil(client, "registered", /true/);
    await client.says(
      "get web/2 → me",
      "deregister → -",
      "get web/2 → -",
      "registered → false",
      "losses → 2",
    );
    await client.says(`register web/2 me ${ttlMs} → -`, "shutdown → -");
    assert.is(await kv.get("web/2"), undefined);
    for await (const lease of kv.leases.list()) assert.is.not(lease.ttlMs, ttlMs);
  },

  async "8.8, 14.3: closing a registration waits for no timeout, and the revocation continues"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive(NO_TIMEOUTS);
    await client.says(`register web/closing me ${LONG} → -`);
    proxy.redirect(undefined);
    // Only Go's call has a result.
    assert.match(await client.ask("deregister"), /^(-|error UNCERTAIN)$/);
    assert.ok(await kv.get("web/closing"));
    proxy.redirect(port);
    await gone(kv, "web/closing");
  },

  async "14.4: a new value keeps the lease, returns after a loss, and replaces no other owner's value"({
    drive,
    kv,
  }) {
    const client = drive();
    await client.says(`register web/3 up ${LONG} → -`, "set-registered busy → -", "get web/3 → busy");
    assert.is((await kv.entry("web/3"))?.lease?.ttlMs, LONG);
    await kv.delete("web/3");
    await repeatUntil(client, "get web/3", /busy/);
    await kv.put("web/3", "other");
    await client.says("set-registered draining → -", "get web/3 → other");
    await kv.delete("web/3");
    await repeatUntil(client, "get web/3", /draining/);
    await client.says("deregister → -", "set-registered late → error CLOSED", "get web/3 → -");
  },

  async "14.1, 14.5: a shared key exists while any process runs, and the error names the option"({
    drive,
    kv,
  }) {
    const [first, second, third, unshared] = [drive(), drive(), drive(), drive()] as const;
    const { revision } = await kv.put("web/shared-start", "");
    await kv.register("web/renewed", "me", { ttlMs: 2_000 });
    await unshared.says("start register web/renewed me 2000 → -");
    for (const worker of [first, second, third])
      await worker.says("shared → -", "register web/shared me 4000 → -");
    const takeover = async (end: () => Promise<unknown>): Promise<void> => {
      const { modRevision } = (await kv.get("web/shared"))!;
      await end();
      await eventually("another process has the key", async () => {
        const entry = await kv.entry("web/shared");
        return (entry?.lease?.ttlMs === 4_000 && entry.modRevision > modRevision) || undefined;
      });
    };
    await takeover(async () => third.signal("SIGKILL"));
    await first.says("registered → true", "losses → 0");
    await second.says("deregister → -");
    await eventually("no handover is pending", async () => {
      const entry = await kv.entry("web/shared");
      return entry?.lease?.ttlMs === 4_000 || undefined;
    });
    // The newest process always has the key's lease.
    await second.says("register web/shared me 4000 → -");
    await takeover(() => second.says("shutdown → -"));
    await first.says("registered → true", "losses → 0");
    const { revision: kept } = await kv.put("web/shared-start", "");
    await first.says("deregister → -");
    for await (const { kind, modRevision } of kv.watch({ key: "web/shared", from: revision })) {
      if (kind !== "delete") continue;
      assert.ok(modRevision > kept, "the key was missing while a process ran");
      break;
    }
    await unshared.says("result → error CONFLICT");
    assert.match(unshared.log, /a running process renews it.*shared/i);
    assert.not.match(unshared.log, /delete/);
  },

  async "14.5: a key without a lease is not shared, even if it has the same value"({ drive, kv }) {
    const [running, starting] = [drive(), drive()] as const;
    await running.says("shared → -", `register web/permanent me ${LONG} → -`);
    const { revision } = await kv.put("web/permanent", "me");
    await repeatUntil(running, "losses", /^1$/);
    await starting.says("shared → -", "register web/permanent me 2000 → error CONFLICT");
    assert.match(starting.log, /it has no lease/);
    await running.says("registered → false", "deregister → -");
    assert.is((await kv.get("web/permanent"))?.modRevision, revision);
  },

  async "14.4: a value that was refused is not put after a loss"({ drive, kv }) {
    const client = drive();
    await client.says(`register web/4 up ${LONG} → -`, "set-registered busy → -");
    const { quotaBytes } = await kv.settings();
    await kv.changeSettings({ quotaBytes: 1 });
    try {
      await client.says("set-registered refused → error NO_SPACE");
    } finally {
      await kv.changeSettings({ quotaBytes: quotaBytes.limit });
    }
    await kv.delete("web/4");
    const pair = await eventually("the key is back", () => kv.get("web/4"));
    assert.is(String(pair.value), "busy");
    await client.says("deregister → -");
  },
};
