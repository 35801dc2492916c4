import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { FakeKvServer } from "../../../support/fake-kv-server.ts";
import { LONG, repeatUntil, type Scenarios } from "./stage.ts";

export const UPDATE_SCENARIOS: Scenarios = {
  async "16.1: an update sees one revision and its own writes, keeps leases, and writes nothing if it fails"({
    drive,
    kv,
  }) {
    const client = drive();
    await kv.put("tx/b", "1", { ttlMs: LONG });
    await kv.put("tx/c", "1");
    const hiddenFromRange = await kv.lock("tx/lock", { ttlMs: LONG });
    await client.says(
      "steps put,tx/b,2 put,tx/a,2 delete,tx/c get,tx/b get,tx/c range,tx/ → 2 - tx/a=2 tx/b=2",
      "steps put,tx/a,3 fail → error OUT_OF_LIMITS",
      "get tx/a → 2",
    );
    await hiddenFromRange.release();
    assert.is((await kv.entry("tx/b"))?.lease?.ttlMs, LONG);
    await client.says("start steps get,tx/a pause get,tx/b → -");
    await repeatUntil(client, "paused", /true/);
    await kv.txn().put("tx/a", "4").put("tx/b", "4").commit();
    await client.says("resume → -");
    assert.match(await client.ask("result"), /^(2 2|4 4)$/);
  },

  async "16.1: a put after a deletion drops the key's lease"({ drive, kv }) {
    await kv.put("draft", "1", { ttlMs: LONG });
    await drive().says("steps delete,draft put,draft,2 put,draft,3 get,draft → 3", "get draft → 3");
    assert.is((await kv.entry("draft"))?.lease, undefined);
  },

  async "16.2: a lock in a range does not run the callback again, and hides no other change"({ drive, kv }) {
    const client = drive();
    await kv.txn().put("busy/a", "1").put("calm/a", "1").put("single", "1").commit();
    for (const [changed, read, runs] of [
      ["unread", "busy/a=1 calm/a=1 1", 1],
      ["busy/a", "busy/a=2 calm/a=1 1", 2],
      ["calm/a", "busy/a=2 calm/a=2 1", 2],
      ["single", "busy/a=2 calm/a=2 2", 2],
    ] as const) {
      await client.says(`start steps range,busy/ range,calm/ get,single pause put,outcome,${changed} → -`);
      await repeatUntil(client, "paused", /true/);
      await kv.withLock("busy/lock", async () => {
        await kv.put(changed, "2");
        await client.says("resume → -", `result → ${read}`, `runs → ${runs}`, `get outcome → ${changed}`);
      });
    }
  },

  async "13.5, 16.4: a shutdown waits for an update, and caches stay readable meanwhile"({ drive, kv }) {
    const client = drive();
    await kv.put("last/flag", "on");
    await client.says(
      "cache last/ → -",
      "start steps get,last/a pause get,last/b range,last/ put,last/a,1 → -",
    );
    await repeatUntil(client, "paused", /true/);
    await client.says("start shutdown → -");
    await repeatUntil(client, "cache-current", /false/);
    await client.says("cached last/flag → on", "cache-entries → last/flag=on", "resume → -");
    await repeatUntil(client, "cached last/flag", /error CLOSED/);
    assert.is(String((await kv.get("last/a"))?.value), "1");
  },

  async "16.2: an update runs again after a deletion, a creation, a change in a range and a compaction"({
    drive,
    kv,
  }) {
    const client = drive();
    await kv.put("rerun/a", "1");
    const compact = async (): Promise<unknown> => kv.compact((await kv.put("rerun/c", "4")).revision);
    for (const [steps, interfere, read] of [
      ["get,rerun/a pause", () => kv.delete("rerun/a"), "-"],
      ["get,rerun/a pause", () => kv.put("rerun/a", "2"), "2"],
      ["range,rerun/ pause", () => kv.put("rerun/b", "3"), "rerun/a=2 rerun/b=3"],
      ["range,rerun/ pause", () => kv.delete("rerun/a"), "rerun/b=3"],
      ["get,rerun/b pause get,rerun/c", compact, "3 4"],
    ] as const) {
      await client.says(`start steps ${steps} put,outcome,v → -`);
      await repeatUntil(client, "paused", /true/);
      await interfere();
      await client.says("resume → -", `result → ${read}`, "runs → 2");
    }
  },

  async "16.2: a hundred contenders in two clients all finish"({ drive, kv }) {
    await Promise.all([drive(), drive()].map((client) => client.says("contend contended 50 → 50")));
    assert.is(String((await kv.get("contended"))?.value), "100");
  },

  async "16.3: an uncertain commit does not run the callback again"({ drive }) {
    const server = new FakeKvServer();
    const client = drive({}, [await server.listen()]);
    try {
      await client.says("start steps get,k pause put,k,v → -");
      await repeatUntil(client, "paused", /true/);
      server.faults.push({ kind: "throw", isApplied: false }, { kind: "deny", isApplied: false });
      await client.says("resume → -", "result → error UNCERTAIN", "runs → 1");
    } finally {
      await server.close();
    }
  },

  async "16.5: a backlog that outlasts the timeout runs each callback at most twice"({ drive }) {
    const client = drive({ timeoutMs: 4_000 });
    await repeatUntil(client, "get backlog", /^-$/);
    await client.says("backlog backlog 60 100 → 60 2", "get backlog → 60");
    assert.not.match(client.log, /an update/);
  },

  async "16.4, 16.5: updates keep taking turns during a shutdown"({ drive }) {
    const client = drive();
    await client.says("start backlog last-backlog 20 50 → -");
    await eventually(
      "all updates have started",
      async () => Number(await client.ask("runs")) >= 30 || undefined,
    );
    await client.says("shutdown → -", "result → 20 2");
  },

  async "16.6: a callback that waits for a nested update loses its turn, with one warning"({ drive }) {
    const client = drive({ timeoutMs: 3_000 });
    await repeatUntil(client, "get nested/a", /^-$/);
    await client.says("start nested nested/a → -", "nested nested/b → -", "result → -");
    await client.says("get nested/a → 3", "get nested/b → 3");
    const warnings = await eventually("it warns", () => client.log.match(/kept other updates/g) ?? undefined);
    assert.is(warnings.length, 1);
  },

  async "16.6: stuck callbacks delay another update by one timeout in all"({ drive, proxy, kv }) {
    const client = drive({ timeoutMs: 3_000 });
    await repeatUntil(client, "get stuck", /^-$/);
    // The delay lets all of them read before the first commit.
    proxy.delayMs = 100;
    await client.says("start stuck stuck 40 → -");
    await eventually("the first has committed", () => kv.get("stuck"));
    // With one timeout for each, the driver would be killed as stuck.
    await repeatUntil(client, "steps get,stuck put,stuck,0", /^\d+$/);
  },

  async "16.7: updates of several keys meet in the queue of the key that they share"({ drive }) {
    const client = drive();
    const orders = Array.from({ length: 60 }, (_, at) => at);
    // The shared key comes first or last, both in the callback and in key order.
    for (const [shared, keysOf] of [
      ["orders/sold", (at: number) => `orders/customer${at >> 1},orders/sold`],
      ["sales/all", (at: number) => `sales/all,sales/customer${at >> 1}`],
      ["visits/total", (at: number) => `visits/page${at % 10},visits/total`],
    ] as const) {
      const runs = Number(await client.ask(`burst ${orders.map(keysOf).join(" ")}`));
      assert.ok(runs <= 3 * orders.length, `${runs} runs for ${shared}`);
      await client.says(`get ${shared} → ${orders.length}`);
    }
  },

  async "16.7: updates that use several busy keys in opposite orders all commit"({ drive }) {
    const client = drive();
    const pairs = ["a,b", "b,a", "b,c", "c,b", "c,a", "a,c"].map((pair) => pair.replace(/\w/g, "ring/$&"));
    await client.says(`burst ${Array(10).fill(pairs.join(" ")).join(" ")} → #`);
    await client.says("get ring/a → 40", "get ring/b → 40", "get ring/c → 40");
    assert.not.match(client.log, /kept other updates/);
  },

  async "16.6: the updates of a backlog time out together in an outage"({ drive, proxy, kv }) {
    const client = drive({ timeoutMs: 1_500 });
    await repeatUntil(client, "get stranded", /^-$/);
    // If they timed out one after another, the driver would be killed as stuck.
    await client.says("start backlog stranded 100 200 → -");
    await eventually(
      "they take turns",
      async () => Number((await kv.get("stranded"))?.value) > 1 || undefined,
    );
    proxy.redirect(undefined);
    assert.match(await client.ask("result"), /^\d\d? /);
  },
};
