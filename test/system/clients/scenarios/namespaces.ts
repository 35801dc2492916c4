import * as assert from "uvu/assert";
import { LONG, next, type Scenarios } from "./stage.ts";

export const NAMESPACE_SCENARIOS: Scenarios = {
  async "17.1: a nested namespace confines keys, ranges, conditions, watches and locks"({ drive, kv }) {
    const client = drive();
    await kv.txn().put("tenant/a", "before").put("tenant/a0", "after").commit();
    // Two spaces in a row pass an empty prefix.
    await client.says(
      "namespace tenant/ → -",
      "namespace a/ → -",
      "put x 1 → #",
      "reserve x 2 → 1",
      "reserve y 2 → reserved",
      "scan  10 → x=1 y=2",
      "get-many y x → 2 1",
      "watch x → -",
    );
    assert.equal([await next(client), await next(client)], ["state state,x,1", "ready"]);
    await client.says("clear x → 1", "get x → -", `lock locks/job ${LONG} me → #`, "fenced z → #");
    assert.is(await next(client), "changes delete,x,");
    assert.is(await kv.count({ prefix: "tenant/a/locks/job/", withLocks: true }), 1);
    await client.says("release → -", "with-locks → -", "count locks/ → 0");
    const { pairs } = await kv.range({ prefix: "tenant/", withLocks: true });
    assert.is(pairs.map(({ key }) => key).join(" "), "tenant/a tenant/a/y tenant/a/z tenant/a0");
  },

  async "17.4: a namespace has its keys as strings, and two keys never have the same string"({ drive, kv }) {
    for (const key of ["é", "\ufffd", Buffer.of(0xfe), Buffer.of(0xff)])
      await kv.namespace("téxts/").put(key, "");
    await drive().says("key-texts téxts/ → é \ufffd binary binary 4");
  },

  async "17.5: with a codec, ranges, watches and caches leave out the keys of marks"({ drive, kv }) {
    const client = drive();
    const { revision } = await kv.put("with-marks/.sundial-types", "{}");
    await kv.txn().put("with-marks/.sundial-types.2", "{}").put("with-marks/a", "1").commit();
    await client.says(`typed-keys with-marks/ ${revision} → a a a a`, "numbers with-marks/ → a=1");
    await client.says("digits-only → -", "cache with-marks/ → -");
    await kv.delete("with-marks/.sundial-types.2");
    await kv.txn().put("with-marks/b", "2").put("with-marks/c/.sundial-types", "{}").commit();
    await client.says("cache-next → put,with-marks/b", "cache-entries → with-marks/a=1 with-marks/b=2");
    await client.says(
      "namespace with-marks/ → -",
      "scan  10 → .sundial-types={} a=1 b=2 c/.sundial-types={}",
    );
  },

  async "17.2: an undecodable value does not affect other keys"({ drive, kv }) {
    await kv.txn().put("typed/a", "1").put("typed/b", "{").put("typed/c", " 3").commit();
    await drive().says("numbers typed/ → a=1 b=UNDECODABLE c=3");
  },
};
