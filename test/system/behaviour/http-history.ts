/** The log, times and undo over HTTP. `http.test.ts` runs these. */
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/client/kv-client.ts";
import { eventually } from "../../support/eventually.ts";
import type { HttpCaller, Json } from "../../support/http-api.ts";
import type { HttpBehaviour } from "./http-edge-cases.ts";

const LONG = 600_000;

/** Follows a log to its end, and returns each change as `REVISION KIND KEY`. */
async function logged(http: HttpCaller, query: string): Promise<string[]> {
  const lines: string[] = [];
  let continuation = "";
  do {
    const { entries, next } = (await http.ask(`GET log?${query}${continuation}`)).json;
    for (const { revision, changes } of entries)
      lines.push(...changes.map(({ kind, key }: Json) => `${revision} ${kind} ${key}`));
    continuation = next === undefined ? "" : `&revision=${next}`;
  } while (continuation !== "");
  return lines;
}

async function stored(kv: KvClient, prefix: string): Promise<string[]> {
  return (await kv.range({ prefix, withoutLocks: true })).pairs.map(({ key, value }) => `${key}=${value}`);
}

export const HISTORY_BEHAVIOURS: Record<string, HttpBehaviour> = {
  async "the log has pages, previous values, and a revision to poll from"(a, b, kv) {
    const first = (await kv.txn().put("log/a", "1").put("log/b", "1").commit()).revision;
    const second = (await kv.put("log/a", "2")).revision;
    const lock = await kv.lock("log/job", { ttlMs: LONG });
    const expected = [`${second} put log/a`, `${first} put log/a`, `${first} put log/b`];
    assert.equal(await logged(a, `prefix=log/&limit=1&after=${first - 1}`), expected);
    assert.equal(await logged(b, `prefix=log/&withLocks&after=${second}`), [
      `${lock.ticket} put ${lock.place}`,
    ]);
    const [change] = (await b.ask(`GET log?key=log/a&values&after=${first}`)).json.entries[0].changes;
    assert.equal([change.previous.value, change.value], ["1", "2"]);
    const empty = (await a.ask(`GET log?prefix=log/&after=${second}`)).json;
    assert.equal([empty.entries, empty.revision >= lock.ticket], [[], true]);
    await lock.release();
    for (const query of [
      "since=yesterday",
      "until=2026-12-28T09:00:00",
      "key=a&prefix=a",
      "user=",
      "after=99999999",
    ])
      assert.match(await a.outcome(`GET log?${query}`), /^400 /, query);
  },

  async "an undo refuses a prefix without a separator only if it reaches a sibling"(a, _b, kv) {
    const both = await kv.txn().put("beside/cfg/a", "1").put("beside/cfg-dev/a", "1").commit();
    for (const method of ["GET", "POST"])
      assert.is(await a.outcome(`${method} undo?revision=${both.revision}&prefix=beside/cfg`), "400 INVALID");
    const one = await kv.txn().put("beside/cfg/b", "1").commit();
    const sibling = await kv.txn().put("beside/cfg-dev/b", "1").commit();
    assert.is(await a.outcome(`POST undo?revision=${sibling.revision}&prefix=beside/cfg`), "400 INVALID");
    await a.ask(`POST undo?revision=${sibling.revision}&prefix=beside/cfg-dev`);
    await a.ask(`POST undo?revision=${one.revision}&prefix=beside/cfg`);
    await a.ask(`POST undo?revision=${both.revision}&prefix=beside/cfg/`);
    assert.equal(await stored(kv, "beside/"), ["beside/cfg-dev/a=1"]);
  },

  async "an undo skips the keys that have their earlier values again, also if it is repeated"(a, b, kv) {
    await kv.txn().put("half/replicas", "2").put("half/retries", "3").commit();
    const { revision } = await kv.txn().put("half/replicas", "3").delete("half/retries").commit();
    const path = `undo?revision=${revision}&prefix=half/`;
    assert.is((await a.ask(`POST ${path}replicas`)).json.otherKeys, 1);
    const sent = { headers: { "idempotency-key": "undo the rest" } };
    const { json } = await a.ask(`POST ${path}`, sent);
    assert.equal(json.restored, [{ key: "half/retries" }]);
    assert.equal((await b.ask(`POST ${path}`, sent)).json, json);
    assert.match((await a.ask(`POST ${path}`)).json.detail, "nothing is left to undo");
    assert.equal(await stored(kv, "half/"), ["half/replicas=2", "half/retries=3"]);
  },

  async "an undo keeps the mark of a later setting, and lists no key of marks"(a, b, kv) {
    const marks = "later/.sundial-types";
    await kv.txn().put(marks, '{"tag":"string"}').put("later/tag", "1.10").commit();
    const { revision } = await kv.txn().delete(marks).put("later/tag", "1.2").commit();
    await kv.txn().put(marks, '{"new":"string"}').put("later/new", "3.0").commit();
    const sent = { headers: { "idempotency-key": "undo beside a mark" } };
    const { json } = await a.ask(`POST undo?revision=${revision}`, sent);
    assert.equal([json.restored, json.deleted], [[{ key: "later/tag" }], []]);
    assert.equal((await b.ask(`POST undo?revision=${revision}`, sent)).json, json);
    assert.is(String((await kv.get(marks))?.value), '{"new":"string","tag":"string"}');
  },

  async "an undo of some keys restores their marks, also if it is repeated"(a, b, kv) {
    const marks = "marked/.sundial-types";
    await kv
      .txn()
      .put(marks, '{"cpu":"null","tag":"string"}')
      .put("marked/cpu", "")
      .put("marked/tag", "1")
      .commit();
    const txn = kv.txn().put(marks, '{"id":"string"}').put("marked/cpu", "4").put("marked/tag", "2");
    const path = `undo?revision=${(await txn.put("marked/id", "3").commit()).revision}&prefix=marked/`;
    const sent = { headers: { "idempotency-key": "undo a mark" } };
    const { json } = await a.ask(`POST ${path}cpu`, sent);
    assert.is(String((await kv.get(marks))?.value), '{"cpu":"null","id":"string"}');
    await a.ask(`POST ${path}tag`);
    assert.equal((await b.ask(`POST ${path}cpu`, sent)).json, json);
    assert.is(String((await kv.get(marks))?.value), '{"cpu":"null","id":"string","tag":"string"}');
  },

  async "an undo reverses one revision, and its retry returns the same result"(a, b, kv) {
    await kv.txn().put("undo/changed", "old").put("undo/deleted", "old").commit();
    const txn = kv.txn().put("undo/changed", "new").put("undo/created", "new").delete("undo/deleted");
    const { revision } = await txn.put("undone", "new").commit();
    const path = `undo?revision=${revision}&prefix=undo/`;
    const plan = {
      restored: [{ key: "undo/changed" }, { key: "undo/deleted" }],
      deleted: [{ key: "undo/created" }],
      skipped: [],
      otherKeys: 1,
      mayHaveHiddenKeys: false,
    };
    const { planId, ...preview } = (await a.ask(`GET ${path}`)).json;
    assert.equal(preview, plan);
    assert.is(await b.outcome(`POST undo?revision=${revision}&planId=${planId}`), "409 CONFLICT");
    const sent = { headers: { "idempotency-key": "undo once" } };
    const { json } = await a.ask(`POST ${path}&planId=${planId}`, sent);
    assert.equal(json, { revision: (await kv.get("undo/changed"))!.modRevision, ...plan });
    assert.equal((await b.ask(`POST ${path}&planId=${planId}`, sent)).json, json);
    assert.is(await b.outcome(`POST ${path}`), "409 CONFLICT");
    assert.equal(await stored(kv, "undo"), ["undo/changed=old", "undo/deleted=old", "undone=new"]);
    assert.is(await a.outcome(`POST undo?revision=${revision}&prefix=other/`), "404 NOT_FOUND");
    assert.is(await a.outcome("POST undo?revision=99999999"), "400 FUTURE_REVISION");
    for (const query of ["", "revision=0", "revision=10m"])
      assert.is(await a.outcome(`POST undo?${query}`), "400 INVALID");
  },

  async "an undo writes nothing if a key was created and deleted again since"(a, _b, kv) {
    await kv.put("again/a", "old");
    const { revision } = await kv.txn().delete("again/a").put("again/b", "new").commit();
    await kv.put("again/a", "later");
    await kv.delete("again/a");
    const sent = { headers: { "idempotency-key": "undo again" } };
    for (const method of ["GET", "POST", "POST"]) {
      const { status, json } = await a.ask(`${method} undo?revision=${revision}`, sent);
      assert.equal([status, json.key], [409, "again/a"]);
    }
    assert.equal(await stored(kv, "again/"), ["again/b=new"]);
  },

  async "an undo skips lock entries and keys that have or had a lease"(a, _b, kv) {
    const skippedBy = async (revision: number): Promise<Json> => {
      const { status, json } = await a.ask(`POST undo?revision=${revision}`);
      assert.is(status, 409);
      return json.skipped.map(({ reason }: Json) => reason);
    };
    await kv.put("skip/timed", "permanent");
    assert.equal(await skippedBy((await kv.put("skip/timed", "timed", { ttlMs: LONG })).revision), ["lease"]);
    assert.equal(await skippedBy((await kv.txn().delete("skip/timed").commit()).revision), ["lease"]);
    const { ticket, url } = (await a.ask("POST locks/skip/job", { body: { ttlMs: LONG } })).json;
    assert.equal(await skippedBy(ticket), ["lock"]);
    assert.equal(await skippedBy((await a.ask(`DELETE ${url.slice("/v1/".length)}`)).json.revision), [
      "lock",
    ]);
    assert.is(await kv.count({ prefix: "skip/", withLocks: true }), 0);
  },

  async "an undo that is too large or compacted is refused"(a, _b, kv) {
    for (const name of ["a", "b", "c"]) await kv.put(`large/${name}`, Buffer.alloc(1 << 20));
    const { revision } = await kv.txn().deleteRange({ prefix: "large/" }).commit();
    assert.match((await a.ask(`POST undo?revision=${revision}`)).json.detail, "--batches");
    await kv.compact((await kv.put("large/later", "")).revision);
    assert.is(await a.outcome(`POST undo?revision=${revision}`), "410 COMPACTED");
  },
};

export const WITH_STAMPS: Record<string, HttpBehaviour> = {
  async "every server returns the same times, and accepts them in place of a revision"(a, b, kv) {
    const timeOf = async (key: string): Promise<string> =>
      (await a.ask(`GET keys/${key}?metadata`)).json.time;
    const first = (await kv.put("timed/a", "1")).revision;
    const time = await timeOf("timed/a");
    await eventually("the cluster's time advances", async () => {
      await kv.put("tick", "");
      return (await timeOf("tick")) > time || undefined;
    });
    const second = (await kv.txn().delete("timed/a").commit()).revision;
    const [deletion, creation] = (await b.ask("GET history/timed/a")).json.changes;
    assert.equal([creation.time, creation.author, creation.isExpiry], [time, null, false]);

    assert.is(String((await b.ask(`GET keys/timed/a?revision=${time}`)).bytes), "1");
    assert.is(await b.outcome(`GET keys/timed/a?revision=${deletion.time}`), "404 NOT_FOUND");
    assert.is((await b.ask(`GET keys?prefix=timed/&stamps&revision=${time}`)).json.entries[0].time, time);
    assert.equal((await b.ask(`GET history/timed/a?revision=${time}`)).json.changes, [creation]);
    assert.equal(await logged(b, `prefix=timed/&since=1h&until=${time}`), [`${first} put timed/a`]);
    assert.equal(await logged(b, `prefix=timed/&after=${time}`), [`${second} delete timed/a`]);
    const { changes } = (await b.ask(`GET watch?prefix=timed/&from=${deletion.time}`)).json;
    assert.equal(changes, [{ kind: "delete", key: "timed/a", modRevision: second }]);
    const unchangedSince = (since: string): Promise<string> =>
      b.outcome("POST txn", {
        body: {
          if: [
            { key: "tick", exists: true },
            { prefix: "timed/", unchangedSince: since },
          ],
          // biome-ignore lint/suspicious/noThenProperty: the API names this field
          then: [{ op: "get", key: "tick" }],
        },
      });
    assert.equal(
      [await unchangedSince(time), await unchangedSince(deletion.time), await unchangedSince("10m")],
      ["409 CONFLICT", "200", "400 INVALID"],
    );
    const ticks = (await b.ask(`GET undo?revision=${await timeOf("tick")}&prefix=tick`)).json;
    assert.equal([...ticks.restored, ...ticks.deleted], [{ key: "tick" }]);
    assert.equal((await b.ask(`POST undo?revision=${deletion.time}&prefix=timed/`)).json.restored, [
      { key: "timed/a" },
    ]);
    assert.is(await b.outcome("GET keys/timed/a?revision=2001-01-01T00:00:00Z"), "410 COMPACTED");
    assert.is(await b.outcome("GET keys/timed/a?revision=9999-01-01T00:00:00Z"), "400 FUTURE_REVISION");
  },
};

export const WITHOUT_STAMPS: Record<string, HttpBehaviour> = {
  async "times and authors are unknown, and a request by time gives the reason"(a, _b, kv) {
    await kv.put("untimed", "");
    const { time, author } = (await a.ask("GET history/untimed")).json.changes[0];
    assert.equal([time, author], [null, null]);
    for (const line of ["GET keys/untimed?revision=10m", "GET log?since=1h", "GET log?user=ann"]) {
      const { status, json } = await a.ask(line);
      assert.equal([status, json.code], [400, "NO_STAMPS"]);
      assert.match(json.detail, "etcd");
    }
  },
};
