import * as assert from "uvu/assert";
import {
  KV_BACKWARDS,
  KV_BY_LEVEL,
  KV_TIMES_IN_SECONDS,
  KV_VALUE_MAX,
  KV_WITH_LEASE_NAMES,
  KV_WITH_VALUES,
  KvConsistency,
  type KvEntriesArgs,
  type KvEntry,
  KvEventKind,
} from "../../../src/kv/gen/kv.ts";
import { assertStatus, B, type Behaviours, type Caller, granted, T, under } from "./caller.ts";

const NOW = { revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };

async function entries(at: Caller, prefix: string, more: Partial<KvEntriesArgs> = {}): Promise<KvEntry[]> {
  const all: KvEntry[] = [];
  let args = {
    span: under(prefix),
    flags: 0,
    separator: 0x2f,
    limit: 0,
    from: B("") as Uint8Array,
    ...NOW,
    ...more,
  };
  for (;;) {
    const { entries, next, revision } = granted((await at.stub.entries(args)).result);
    all.push(...entries);
    if (next.length === 0) return all;
    args = { ...args, from: next, revision };
  }
}

/** Values, `-` for a deletion, and `…` where it is cut off. */
async function history(at: Caller, key: string, limit = 0, from = 0): Promise<string[]> {
  const all: string[] = [];
  for (let revision = from; ;) {
    const { events, next, cutOff } = granted(
      (await at.stub.history({ ...NOW, key: B(key), limit, revision })).result,
    );
    all.push(...events.map(({ kind, pair }) => (kind === KvEventKind.KV_EVENT_PUT ? T(pair.value) : "-")));
    if (next === 0) return cutOff ? [...all, "…"] : all;
    revision = next;
  }
}

export const OF_ENTRIES: Behaviours = {
  async "entries have sizes with or without values, by level and backwards, in pages of any size"(a, b) {
    for (const key of ["en/a", "en/d/x", "en/d/y", "en/e", "en/f/z"]) await a.put(key, key.repeat(2));
    const shown = ({ pair, valueSize }: KvEntry) => `${T(pair.key)} ${valueSize} ${T(pair.value)}`.trim();
    for (const limit of [0, 1, 2]) {
      const levels = ["en/a 8", "en/d/ 0", "en/e 8", "en/f/ 0"];
      assert.equal((await entries(b, "en/", { limit, flags: KV_BY_LEVEL })).map(shown), levels);
      const backwards = await entries(b, "en/", { limit, flags: KV_BY_LEVEL | KV_BACKWARDS });
      assert.equal(backwards.map(shown), levels.reverse());
      const values = await entries(b, "en/d/", { limit, flags: KV_WITH_VALUES });
      assert.equal(values.map(shown), ["en/d/x 12 en/d/xen/d/x", "en/d/y 12 en/d/yen/d/y"]);
    }
    const { revision } = granted(await a.put("en/a", ""));
    const one = { start: B("en/a"), end: B("en/a") };
    assert.equal((await entries(b, "", { span: one })).map(shown), ["en/a 0"]);
    assert.equal((await entries(b, "", { span: one, revision: revision - 1 })).map(shown), ["en/a 8"]);
    assertStatus(
      (await a.stub.entries({ span: one, flags: 1 << 20, separator: 0, limit: 0, from: B(""), ...NOW }))
        .result,
      "KV_INVALID",
    );
  },

  async "the largest values, between levels, come in as many answers as it takes"(a, b) {
    const keys = ["la/0", "la/1/x", "la/2", "la/3/x", "la/4", "la/5/x", "la/6"];
    for (const key of keys) granted(await a.put(key, "v".repeat(KV_VALUE_MAX)));
    const expected = keys.map((key) => (key.endsWith("x") ? 0 : KV_VALUE_MAX));
    for (const flags of [0, KV_WITH_VALUES, KV_WITH_VALUES | KV_BACKWARDS])
      assert.equal(
        (await entries(b, "la/", { flags: flags | KV_BY_LEVEL })).map(({ valueSize }) => valueSize),
        expected,
      );
  },

  async "an entry tells the time of its lease, which a put can keep; the lease of a lock has no name"(a, b) {
    const lease = B("en lease");
    assertStatus((await a.stub.leaseGrant({ lease, ttlMs: 600_000, endsWithKeys: false })).result, "KV_OK");
    for (const key of ["ti/freed", "ti/kept"]) granted(await a.bind(key, lease));
    await a.put("ti/freed", "2");
    const keep = (key: string) => ({ kind: "KV_OP_PUT_KEEP_LEASE", key, value: "2" }) as const;
    granted(await b.txn([{ ops: [keep("ti/kept"), keep("ti/new")] }]));
    const { place } = granted(await a.lock("ti/lock", { ttlMs: 60_000 }));
    const none = "\0".repeat(8);
    const found = await entries(b, "ti/", { flags: KV_WITH_LEASE_NAMES });
    assert.equal(
      found.map(({ pair, lease, ttlMs }) => [T(pair.key), T(lease), ttlMs]),
      [
        ["ti/freed", none, 0],
        ["ti/kept", "en lease", 600_000],
        [T(place), none, 60_000],
        ["ti/new", none, 0],
      ],
    );
    assert.ok(found[1]!.leftMs > 500_000 && found[1]!.leftMs <= 600_000);
    assert.is((await entries(b, "ti/kept", { flags: KV_TIMES_IN_SECONDS }))[0]!.ttlMs, 600);
    assert.is(T((await entries(b, "ti/kept"))[0]!.lease), none);
    await a.stub.leaseRevoke({ leases: [lease], onlyLate: false });
    await a.delete(T(place));
    assert.equal([await b.value("ti/kept"), await b.value("ti/new")], [undefined, "2"]);
  },

  async "the history of a key goes across deletions and transactions, in pages of any size"(a, b) {
    await a.put("hi", "1");
    await a.txn([{ ops: ["hi", "hi2"].map((key) => ({ kind: "KV_OP_PUT", key, value: "2" })) }]);
    await a.delete("hi");
    const { revision } = granted(await a.put("hi", "3"));
    await a.txn([{ ops: ["hi", "hi2"].map((key) => ({ kind: "KV_OP_DELETE", key })) }]);
    await a.put("hi2", "other");
    for (const limit of [0, 1, 2]) assert.equal(await history(b, "hi", limit), ["-", "3", "-", "2", "1"]);
    assert.equal(await history(b, "hi", 0, revision - 1), ["-", "2", "1"]);
    assert.equal(await history(b, "never there"), []);
  },
};

export const OF_COMPACTED_HISTORY: Behaviours = {
  async "after a compaction a history begins with the value that could still be read, and says that it is cut off"(
    a,
    b,
  ) {
    for (const value of ["1", "2"]) await a.fill("co/stays", "co/goes").then(() => a.put("co/stays", value));
    await a.delete("co/goes");
    const { revision } = granted(await a.put("co/other", ""));
    await a.put("co/stays", "3");
    await a.put("co/goes", "back");
    await a.delete("co/goes");
    granted((await a.stub.compact({ revision })).result);
    for (const limit of [0, 1]) {
      assert.equal(await history(b, "co/stays", limit), ["3", "2", "…"]);
      assert.equal(await history(b, "co/goes", limit), ["-", "back", "…"]);
    }
    assertStatus(
      (await b.stub.history({ ...NOW, key: B("co/stays"), limit: 0, revision: revision - 1 })).result,
      "KV_COMPACTED",
    );
  },
};
