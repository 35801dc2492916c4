import * as assert from "uvu/assert";
import { KV_VALUE_MAX, KvConsistency, type KvListOk, KvStanding, KvStatus } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import { assertStatus, B, type Behaviours, type Caller, firstTurn, granted, T } from "./caller.ts";

export const OF_PAIRS: Behaviours = {
  async "what one server has put, the other reads, now and as of earlier revisions"(a, b) {
    const first = granted(await a.put("p/\xff\0", ""));
    const second = granted(await b.put("p/\xff\0", "two"));
    assert.equal(
      [first.prevRevision, first.keyVersion, second.prevRevision, second.keyVersion],
      [0, 1, first.revision, 2],
    );
    const got = await a.get("p/\xff\0");
    assert.equal("pair" in got && [got.pair.createRevision, got.pair.modRevision, got.pair.keyVersion], [
      first.revision,
      second.revision,
      2,
    ]);
    assert.is(granted(await a.delete("p/\xff\0")).prevRevision, second.revision);
    assert.is(await b.value("p/\xff\0"), undefined);
    assert.is(await b.value("p/\xff\0", { revision: first.revision }), "");
    assertStatus(await b.delete("p/\xff\0"), "KV_NOT_FOUND");
    assertStatus(await b.get("p", { revision: 2 ** 40 }), "KV_FUTURE_REVISION");
    assertStatus(await a.put("", "x"), "KV_INVALID");
  },

  async "a write whose condition fails changes nothing, and names the key's revision"(a, b) {
    const { revision } = granted(await a.put("c", "one", 0));
    const conflict = { status: KvStatus.KV_CONFLICT, modRevision: revision };
    assert.equal(
      [await b.put("c", "two", 0), await b.delete("c", 0), await b.delete("c", revision + 1)],
      [conflict, conflict, conflict],
    );
    granted(await b.delete("c", revision));
    assert.equal(await a.put("c", "two", revision), { ...conflict, modRevision: 0 });
    assertStatus(await a.delete("c", 0), "KV_NOT_FOUND");
  },

  async "a write that is sent again, to any server, gets its first result, a refusal too"(a, b) {
    const writes: ((at: Caller, turn: ReturnType<typeof firstTurn>) => Promise<unknown>)[] = [
      (at, turn) => at.delete("again", undefined, turn),
      (at, turn) => at.put("again", "5", undefined, turn),
      (at, turn) => at.put("again", "6", 0, turn),
      (at, turn) => at.delete("again", undefined, turn),
      (at, turn) =>
        at.txn(
          [
            {
              ops: [
                { kind: "KV_OP_ADD", key: "again", number: 7 },
                { kind: "KV_OP_GET", key: "again" },
                { kind: "KV_OP_PUT_NUMBERED", key: "again/" },
              ],
            },
          ],
          turn,
        ),
      (at, turn) => at.txn([{ ops: [{ kind: "KV_OP_GET", key: "again" }] }], turn),
      (at, turn) =>
        at.txn([{ ops: [{ kind: "KV_OP_DELETE_SPAN", key: "again", end: "agaio", number: 1_000 }] }], turn),
    ];
    const { session } = firstTurn();
    for (const [at, write] of writes.entries()) {
      const turn = { session, sequence: at + 1 };
      const [first, twin] = await Promise.all([write(a, turn), write(b, turn)]);
      await a.put("again", `10${at}`);
      assert.equal([twin, await write(b, turn)], [first, first], `write ${at}`);
      assert.is(await a.value("again"), `10${at}`);
    }
    assertStatus(await a.put("again", "x", undefined, { session, sequence: 2 }), "KV_SEQUENCE_OLD");
    assertStatus(await a.txn([{}], { session, sequence: writes.length }), "KV_INVALID", /another call/);
    assertStatus(await a.put("again", "x", undefined, { ...firstTurn(), sequence: 2 }), "KV_SESSION_EXPIRED");
    granted(await a.put("again", "x", undefined, { session, sequence: 256 }));
  },

  async "without a session a write is applied as often as it comes"(a) {
    const none = { session: Buffer.alloc(8), sequence: 1 };
    await a.put("twice", "", undefined, none);
    assert.is(granted(await a.put("twice", "", undefined, none)).keyVersion, 2);
    assertStatus(await a.put("twice", "", 0, none), "KV_CONFLICT");
  },

  async "a range comes in pages of one revision, limited by pairs and by bytes"(a, b) {
    await a.fill(...Array.from({ length: 1_100 }, (_, i) => `r/${1_000 + i}`));
    const first = granted(await b.range("r/"));
    await a.delete("r/2050");
    const rest = granted(await a.range("r/", { start: B("r/1999\0"), revision: first.revision }));
    assert.equal([first.pairs.length, first.more, rest.pairs.length, rest.more], [1_000, true, 100, false]);
    assert.equal(granted(await a.range("", { start: B("s"), end: B("a") })).pairs, []);
    assert.equal(granted(await a.range("", { end: B("\0") })).pairs, []);
    for (const key of ["big/1", "big/2"]) granted(await a.put(key, "x".repeat(KV_VALUE_MAX)));
    const big = granted(await b.range("big/"));
    assert.equal([big.pairs.length, big.more], [1, true]);
    assert.is(T(granted(await b.list("big/", "KV_LIST_PAIRS")).next), "big/2");
  },

  async "lists go forwards and backwards, by key and by level, and count"(a, b) {
    const keys = ["l/", "l/a", ...Array.from({ length: 300 }, (_, i) => `l/d/${100 + i}`), "l/e/f/g", "l/z"];
    await a.fill(...keys);
    for (const [what, limit, expected] of [
      ["KV_LIST_KEYS", 70, keys],
      ["KV_LIST_PAIRS", 70, keys],
      ["KV_LIST_COUNT", 70, keys.map(() => "")],
      ["KV_LIST_COUNT", 0, keys.map(() => "")],
      ["KV_LIST_LEVELS", 3, ["l/", "l/a", "l/d/", "l/e/", "l/z"]],
    ] as const)
      for (const backwards of [false, true]) {
        const found: string[] = [];
        let from: Uint8Array = B("");
        do {
          const page: KvListOk = granted(await b.list("l/", what, { limit, backwards, from }));
          assert.ok(page.count <= (limit || page.count));
          for (let at = 0; at < page.count; at++)
            found.push(T(page.keys[at] ?? page.pairs[at]?.value ?? B("")));
          from = page.next;
        } while (from.length > 0);
        assert.equal(backwards ? found.reverse() : found, expected, `${what}, backwards: ${backwards}`);
      }
  },

  async "status, members and replicas tell of the three members that hold the data"(a) {
    const { leader, members } = granted(
      (await a.stub.members({ consistency: KvConsistency.KV_LINEARIZABLE })).result,
    );
    assert.equal(
      members.map(({ server, standing }) => [server, standing]),
      [1, 2, 3].map((server) => [server, KvStanding.KV_VOTER]),
    );
    const { revision } = granted(await a.put("copies", ""));
    const { count } = granted(await a.list("", "KV_LIST_COUNT"));
    await eventually("all is told", async () => {
      assert.equal(granted((await a.stub.replicas({ revision, waitMs: 1_000 })).result), {
        replicas: 3,
        members: 3,
      });
      const { status } = await a.stub.status();
      assert.equal([status.leader, status.keys, status.alarms], [leader, count, 0]);
      return true;
    });
  },

  async "after a compaction older revisions are refused with the oldest one's number"(a, b) {
    const turn = firstTurn();
    const { revision: old } = granted(await a.put("old", "1", undefined, turn));
    const { revision } = granted(await a.put("old", "2"));
    assertStatus((await a.stub.compact({ revision: 2 ** 40 })).result, "KV_FUTURE_REVISION");
    for (const asked of [revision, old])
      assert.is(granted((await b.stub.compact({ revision: asked })).result).oldest, revision);
    const oldest = new RegExp(`can be read is ${revision}\\b`);
    assertStatus(await b.get("old", { revision: old }), "KV_INVALID", oldest);
    assertStatus(await b.list("old", "KV_LIST_KEYS", { revision: old }), "KV_COMPACTED", oldest);
    assertStatus(await b.watch("old", revision), "KV_COMPACTED", oldest);
    assert.is(granted(await b.put("old", "1", undefined, turn)).revision, old);
    assert.equal([await b.value("old"), await b.value("old", { revision })], ["2", "2"]);
  },
};
