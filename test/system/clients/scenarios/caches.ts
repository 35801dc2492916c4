import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { withLocalServer } from "../../../support/local-server.ts";
import { outliveLease, repeatUntil, type Scenarios, timesSent } from "./stage.ts";

export const CACHE_SCENARIOS: Scenarios = {
  async "13.1, 13.2: a cache applies whole revisions, and reaches a revision that changed other keys"({
    drive,
    kv,
  }) {
    const client = drive();
    await kv.txn().put("flags/b", "1").put("flags/c", "1").commit();
    await client.says("cache flags/ → -", "cached flags/b → 1", "cached flags/a → -", "cache-current → true");
    await client.says("cached b → error INVALID", "cached flags0 → error INVALID");
    await kv.txn().put("flags/a", "2").delete("flags/b").commit();
    await client.says("cache-next → delete,flags/b put,flags/a", "cache-entries → flags/a=2 flags/c=1");
    await kv.put("flags/c", "3");
    const { revision } = await kv.put("uncached", "");
    await client.says(`cache-wait ${revision} → -`, "cached flags/c → 3");
  },

  async "13.1, 13.3: a cache serves during an outage, and reports the differences after a compaction"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 500 });
    await kv.txn().put("stale/a", "1").put("stale/b", "1").put("stale/c", "1").commit();
    proxy.redirect(undefined);
    await client.says("cache stale/ → error UNAVAILABLE");
    proxy.redirect(port);
    await repeatUntil(client, "cache stale/", /^-$/);
    proxy.redirect(undefined);
    await repeatUntil(client, "cache-current", /false/);
    await kv.delete("stale/a");
    await kv.put("stale/b", "2");
    await kv.compact((await kv.put("uncached", "")).revision);
    await client.says("cached stale/a → 1");
    proxy.redirect(port);
    await client.says("cache-next → delete,stale/a put,stale/b", "cache-entries → stale/b=2 stale/c=1");
    await repeatUntil(client, "cache-current", /true/);
  },

  async "13.3: the first poll after a failure does not wait, so an unchanged cache is current at once"({
    drive,
    proxy,
    port,
  }) {
    const client = drive();
    await client.says("cache resumed/ → -");
    proxy.redirect(undefined);
    await repeatUntil(client, "cache-current", /false/);
    proxy.passed.length = 0;
    proxy.redirect(port);
    await repeatUntil(client, "cache-current", /true/);
    // In kv_watch_args, the end of the range is followed by the flags and then by wait_ms.
    const end = "resumed0";
    const bytes = proxy.passed.map(({ bytes }) => Buffer.from(bytes)).find((sent) => sent.includes(end))!;
    assert.is(bytes.readUInt32BE(bytes.indexOf(end) + end.length + 4), 0);
  },

  async "13.3: a cache that is far behind reloads instead of fetching every change"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive();
    await client.says("cache behind/ → -");
    proxy.redirect(undefined);
    await repeatUntil(client, "cache-current", /false/);
    for (let count = 0; count < 48; count++) await kv.put("behind/k", Buffer.alloc(512 << 10));
    await kv.put("behind/k", "last");
    proxy.passed.length = 0;
    proxy.redirect(port);
    await repeatUntil(client, "cache-current", /true/);
    await client.says("cached behind/k → last");
    const passedBytes = proxy.passed.reduce((sum, { bytes }) => sum + bytes.length, 0);
    assert.ok(passedBytes < 16 << 20, `${passedBytes} bytes of a backlog of 24 MiB`);
  },

  async "3.1, 13.3: a cache recovers on a link where one response takes longer than the timeout"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 500 });
    await repeatUntil(client, "cache narrow/", /^-$/);
    proxy.bytesPerSecond = 500_000;
    for (const isCompacted of [false, true]) {
      proxy.redirect(undefined);
      await repeatUntil(client, "cache-current", /false/);
      await kv.put("narrow/k", Buffer.alloc(600_000));
      const { revision } = await kv.put("uncached", "");
      if (isCompacted) await kv.compact(revision);
      proxy.redirect(port);
      await repeatUntil(client, "cache-current", /true/);
    }
  },

  async "13.3: a cache is not current while it fetches a large backlog"({ drive, proxy, kv }) {
    const client = drive();
    await client.says("cache burst/ → -");
    await proxy.holdReplies(async () => {
      for (let count = 0; count < 12; count++) await kv.put(`burst/${count}`, Buffer.alloc(1 << 20));
      proxy.bytesPerSecond = 1_000_000;
    });
    await repeatUntil(client, "cache-current", /false/);
    proxy.bytesPerSecond = Number.POSITIVE_INFINITY;
    await repeatUntil(client, "cache-current", /true/);
  },

  async "13.2: waits that time out do not repeat the request for a slow response"({ drive, proxy, kv }) {
    const client = drive();
    await client.says("cache impatient/ → -");
    const { revision } = await kv.put("uncached", "");
    proxy.resultDelayMs = 1_000;
    proxy.passed.length = 0;
    await repeatUntil(client, `cache-wait-briefly ${revision}`, /true/);
    const polls = proxy.passed.filter(({ bytes }) => Buffer.from(bytes).includes("impatient/"));
    assert.ok(polls.length <= 4, `${polls.length} polls`);
  },

  async "13.2: a loop over a cache's changes starts with its state, even if that is empty"({ drive, kv }) {
    const client = drive();
    await client.says("cache gap/ → -", "cache-subscribe → -");
    const { revision } = await kv.txn().put("gap/a", "1").put("gap/b", "1").commit();
    await client.says(`cache-wait ${revision} → -`);
    assert.is(await client.ask("cache-next"), "");
    await client.says("cache-next → put,gap/a put,gap/b", "cache-subscribe → -");
    await kv.delete("gap/a");
    await client.says("cache-next → put,gap/a put,gap/b", "cache-next → delete,gap/a");
  },

  async "13.4: a cache ends visibly beyond its size limit"({ drive, kv }) {
    const client = drive();
    await client.says("cache grown/ 1000 → -");
    await kv.put("grown/k", Buffer.alloc(1_000));
    for (const command of ["cache-next", "cached grown/k", "cache-wait 1"])
      await client.says(`${command} → error OUT_OF_LIMITS`);
    await repeatUntil(client, "cache-errors", /^OUT_OF_LIMITS$/);
    await client.says("cache-current → false", "cache grown/ 1000 → error OUT_OF_LIMITS", "cache grown/ → -");
  },

  async "13.4: in another cluster, a cache ends visibly, and its last values stay readable"({
    drive,
    proxy,
    kv,
  }) {
    const client = drive();
    await kv.put("restored/k", "old");
    await client.says("cache restored/ → -");
    await withLocalServer(async ({ addresses }) => {
      proxy.redirect(Number(addresses[0]!.split(":")[1]));
      await client.says("cache-next → error OTHER_CLUSTER", "cache-wait 1 → error OTHER_CLUSTER");
    });
    await repeatUntil(client, "cache-errors", /^OTHER_CLUSTER$/);
    await client.says("cache-state restored/k → false old", "cache-entries → restored/k=old");
    await client.says("cache-close → -", "cached restored/k → error OTHER_CLUSTER");
  },

  async "13.8: an invalid value is reported once, and replaces no valid value, even in a reload"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive();
    await kv.txn().put("valid/a", "1").put("valid/b", "1").put("valid/never", "x").commit();
    await client.says("digits-only → -", "cache valid/ → -", "cached valid/never → error UNDECODABLE");
    await kv.txn().put("valid/a", "x").put("valid/b", "2").commit();
    await client.says("cache-next → put,valid/b", "cached valid/a → 1");
    await repeatUntil(client, "cache-errors", /^UNDECODABLE UNDECODABLE$/);

    proxy.redirect(undefined);
    await repeatUntil(client, "cache-current", /false/);
    await kv.txn().put("valid/b", "x").put("valid/c", "3").commit();
    await kv.compact((await kv.put("uncached", "")).revision);
    proxy.redirect(port);
    await client.says("cache-next → put,valid/c", "cached valid/a → 1", "cached valid/b → 2");

    await kv.txn().put("valid/a", "4").delete("valid/b").put("valid/never", "5").commit();
    await client.says("cache-next → delete,valid/b put,valid/a put,valid/never");
    await client.says("cache-entries → valid/a=4 valid/c=3 valid/never=5");
    await repeatUntil(client, "cache-errors", /^UNDECODABLE UNDECODABLE UNDECODABLE$/);
  },

  async "13.6: a cache is not current after a pause of its process, until a new poll is answered"({
    drive,
    proxy,
    kv,
  }) {
    const client = drive();
    await kv.put("thawed/flag", "old");
    await client.says("cache thawed/ → -");
    await kv.put("thawed/other", "1");
    await client.says("cache-next → put,thawed/other");
    await repeatUntil(client, "cache-state thawed/flag", /^true old$/);
    client.signal("SIGSTOP");
    // Meanwhile, the response to the pending poll arrives, without the next change.
    await outliveLease(kv, 8_500);
    await kv.put("thawed/flag", "new");
    await proxy.holdReplies(async () => {
      const sent = timesSent(proxy, "thawed/");
      client.signal("SIGCONT");
      await client.says("cache-state thawed/flag → false old");
      const connections = proxy.connections;
      await eventually(
        "it polls or reconnects",
        () => timesSent(proxy, "thawed/") > sent || proxy.connections > connections || undefined,
      );
      await client.says("cache-state thawed/flag → false old");
    });
    await repeatUntil(client, "cache-state thawed/flag", /^true new$/);
  },
};
