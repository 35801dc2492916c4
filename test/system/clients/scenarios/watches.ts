import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import { gone, LONG, next, positionsIn, repeatUntil, type Scenarios } from "./stage.ts";

export const WATCH_SCENARIOS: Scenarios = {
  async "7.2: a watch resumes after any position, also within the state and within a transaction"({
    drive,
    kv,
  }) {
    const client = drive();
    await kv.txn().put("w/a", "1").put("w/b", "1").commit();
    await client.says("watch w/ → -");
    const inState = positionsIn(await client.ask("next"))[1];
    assert.is(await next(client), "ready");
    await kv.txn().delete("w/a").put("w/b", "2").put("w/c", "2").commit();
    const [whole, within] = positionsIn(await client.ask("next"));
    await kv.put("w/d", "3");
    const rest = "put,w/b,2 put,w/c,2";
    for (const [position, ...batches] of [
      [inState, "state state,w/b,1", "ready", `changes delete,w/a, ${rest}`],
      [within, "ready", `changes ${rest}`],
      [whole, "ready"],
    ]) {
      await client.says(`watch w/ ${position} → -`);
      for (const batch of [...batches, "changes put,w/d,3"]) assert.is(await next(client), batch);
    }
    // Positions mean the same in all languages, and one that is not used up is kept.
    await client.says(`watch w/ ${within} → -`, `next → ready@${within}`);
    assert.is((await kv.watch({ prefix: "w/", after: within }).next()).value?.key.toString(), "w/b");
  },

  async "7.3: a watch outlasts an outage that is longer than its time-out"({ drive, proxy, port, kv }) {
    const client = drive({ timeoutMs: 500 });
    await eventually("it is answered", async () => (await client.ask("get k")) === "-" || undefined);
    await client.says("watch outage/ → -");
    assert.is(await next(client), "ready");
    proxy.redirect(undefined);
    const batch = next(client);
    // On a machine that stands still, the lease may end before the put.
    await eventually("it is put", () => kv.put("outage/k", "v", { ttlMs: 3_000 }));
    await gone(kv, "outage/k");
    proxy.redirect(port);
    assert.equal([await batch, await next(client)], ["changes put,outage/k,v", "changes delete,outage/k,"]);
  },

  async "7.4: compaction ends a watch that would miss changes, and no observer of a lock"({ drive, kv }) {
    const client = drive();
    const before = await client.ask("put c/k 0");
    await client.says("watch c/ → -", "observe compacted → -", "holder → -");
    assert.equal([await next(client), await next(client)], ["state state,c/k,0", "ready"]);
    const lock = await kv.lock("compacted", { value: "Ann", ttlMs: LONG });
    await kv.put("c/k", "1");
    await kv.compact((await kv.put("c/k", "2")).revision);
    await client.says("next → error COMPACTED", `get c/k ${before} → error COMPACTED`, "holder → Ann");
    await lock.release();
  },

  async "7.5: without a callback, the warning names the cause of an outage"({ drive, port }) {
    const server = await TcpProxy.listen(port);
    const client = drive({ timeoutMs: 2_000 }, [`${server.host}:${server.port}`]);
    await client.says("cache warned/ → -").finally(() => server.close());
    const warning = await eventually("the warning", () => /.*keeps retrying.*\n/.exec(client.log)?.[0]);
    assert.match(warning, /refused/i);
  },

  async "7.5: the start and the end of an outage are reported"({ drive, proxy, port, kv }) {
    const client = drive({ timeoutMs: 500 });
    await client.says("report-outages → -");
    await repeatUntil(client, "get k", /^-$/);
    await client.says("watch reported/ → -");
    assert.is(await next(client), "ready");
    proxy.redirect(undefined);
    await client.says("start next → -");
    await repeatUntil(client, "outages", /^(down up )*down$/);
    await kv.put("reported/k", "v");
    proxy.redirect(port);
    await repeatUntil(client, "outages", /^(down up ?)+$/);
  },
};
