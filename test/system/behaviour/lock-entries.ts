import * as assert from "uvu/assert";
import {
  KV_LOCK_MARK,
  KV_MARK_LOCKS,
  KV_WATCH_NO_LOCKS,
  KV_WITHOUT_LOCKS,
  KvConsistency,
  KvEventKind,
  type KvListArgs,
  KvListWhat,
} from "../../../src/kv/gen/kv.ts";
import { numberedKey } from "../../../src/kv/protocol/transaction.ts";
import { op } from "../../support/transactions.ts";
import { assertStatus, B, type Behaviours, type Caller, firstTurn, granted, T, under } from "./caller.ts";

const READ = {
  separator: 0x2f,
  limit: 0,
  from: B(""),
  revision: 0,
  consistency: KvConsistency.KV_LINEARIZABLE,
};

/** Creates data that looks just like a lock entry: a numbered key with a lease. */
async function putJob(at: Caller, prefix: string): Promise<string> {
  const lease = firstTurn().session;
  await at.stub.leaseGrant({ lease, ttlMs: 600_000, endsWithKeys: false });
  const ops = [{ ...op({ kind: "KV_OP_PUT_NUMBERED", key: prefix, value: "job" }), lease }];
  const { results } = granted(
    (await at.stub.txn({ ...firstTurn(), branches: [{ checks: [], ops }] })).result,
  );
  return T(numberedKey(B(prefix), results[0]!.number));
}

async function listData(
  at: Caller,
  prefix: string,
  what: keyof typeof KvListWhat,
  more: Partial<KvListArgs> = {},
) {
  const args = { ...READ, span: under(prefix), what: KvListWhat[what], backwards: false, ...more };
  return granted((await at.stub.listData(args)).result);
}

function sparingDeletion(prefix: string, number = 0) {
  return {
    kind: "KV_OP_DELETE_SPAN",
    key: prefix,
    end: T(under(prefix).end),
    value: "\x01",
    number,
  } as const;
}

async function keysUnder(at: Caller, prefix: string): Promise<string[]> {
  return granted(await at.list(prefix, "KV_LIST_KEYS")).keys.map(T);
}

export const OF_LOCK_ENTRIES: Behaviours = {
  async "lock entries are marked or left out on request, also at a revision before their release"(a, b) {
    const job = await putJob(a, "mark/jobs/");
    const { place, revision } = granted(await a.lock("mark/lock", { value: B("me") }));
    const sizes = async (flags: number, revision: number) => {
      const { entries } = granted(
        (await b.stub.entries({ ...READ, span: under("mark/"), flags, revision })).result,
      );
      return entries.map(({ valueSize }) => valueSize);
    };
    for (const at of [0, revision]) {
      assert.equal(await sizes(0, at), [3, 2]);
      assert.equal(await sizes(KV_MARK_LOCKS, at), [3, 2 + KV_LOCK_MARK]);
      assert.equal(await sizes(KV_WITHOUT_LOCKS, at), [3]);
      await a.delete(job);
      await a.delete(T(place));
    }
  },

  async "KV_LIST_DATA lists, pages and counts as if there were no lock entries"(a, b) {
    await a.fill("data/b", "data/d/1");
    const job = await putJob(a, "data/e/");
    for (const name of ["a", "a", "a", "c", "d", "f"]) granted(await a.lock(`data/${name}`));
    assert.is((await listData(b, "data/", "KV_LIST_COUNT")).count, 3);
    assert.is((await listData(b, "data/", "KV_LIST_COUNT", { limit: 2 })).count, 2);
    assert.equal((await listData(b, "data/", "KV_LIST_LEVELS")).keys.map(T), [
      "data/b",
      "data/d/",
      "data/e/",
    ]);
    const backwards = await listData(b, "data/", "KV_LIST_KEYS", { backwards: true });
    assert.equal(backwards.keys.map(T), [job, "data/d/1", "data/b"]);
    const first = await listData(b, "data/", "KV_LIST_PAIRS", { limit: 1 });
    const rest = await listData(b, "data/", "KV_LIST_PAIRS", { limit: 2, from: first.next });
    assert.equal(
      [...first.pairs, ...rest.pairs].map(({ key }) => T(key)),
      ["data/b", "data/d/1", job],
    );
    assert.is(rest.next.length, 0);
  },

  async "a watch can leave out the creation, update and deletion of lock entries"(a, b) {
    const from = (await a.fill("quiet")) + 1;
    const live = b.events("quiet/", from, 2, { flags: KV_WATCH_NO_LOCKS });
    const { place } = granted(await a.lock("quiet/lock"));
    await a.put(T(place), "another value");
    await a.delete(T(place));
    const job = await putJob(a, "quiet/jobs/");
    await a.delete(job);
    for (const events of [await live, await a.events("quiet/", from, 2, { flags: KV_WATCH_NO_LOCKS })])
      assert.equal(
        events.map(({ kind, pair, previous }) => [kind, T(pair.key), previous]),
        [
          [KvEventKind.KV_EVENT_PUT, job, null],
          [KvEventKind.KV_EVENT_DELETE, job, null],
        ],
      );
  },

  async "a range deletion can spare lock entries, and a retry has the same result after their release"(a, b) {
    for (const limit of [0, 4, 1_000]) {
      const places: string[] = [];
      for (const name of ["spare", "spare", "spare/b", "spare/z"])
        places.push(T(granted(await a.lock(name)).place));
      await a.fill("spare/001", "spare/a", "spare/c");
      await putJob(a, "spare/jobs/");
      const turn = firstTurn();
      const branches = [{ ops: [sparingDeletion("spare/", limit)] }];
      const done = granted(await b.txn(branches, turn));
      assert.equal(done.results, [{ pairs: [], more: false, number: 4 }]);
      assert.equal(await keysUnder(a, "spare/"), places);
      granted(await a.txn([{ ops: [{ ...sparingDeletion("spare/"), value: "" }] }]));
      assert.equal(await keysUnder(a, "spare/"), []);
      assert.equal(granted(await a.txn(branches, turn)), done);
    }
    assertStatus(await a.txn([{ ops: [{ ...sparingDeletion("spare/"), value: "\x02" }] }]), "KV_INVALID");
  },

  async "batches of a sparing deletion empty a range in which every key has its own lock"(a, b) {
    const keys = Array.from({ length: 140 }, (_, at) => `each/${1_000 + at}`);
    await a.fill(...keys);
    const places = await Promise.all(keys.map(async (key) => T(granted(await a.lock(key)).place)));
    let more = true;
    while (more) ({ more } = granted(await b.txn([{ ops: [sparingDeletion("each/", 1_000)] }])).results[0]!);
    assert.equal(await keysUnder(a, "each/"), places);
    await a.txn([{ ops: [{ ...sparingDeletion("each/"), value: "" }] }]);
  },

  async "a lock on a job's key does not stop the job's queue"(a, b) {
    const job = await putJob(a, "todo/");
    assert.ok(granted(await a.lock(job)).held);
    await a.delete(job);
    const next = await putJob(b, "todo/");
    assert.ok(granted(await b.lock(next)).held);
    assert.equal((await listData(a, "todo/", "KV_LIST_KEYS")).keys.map(T), [next]);
  },
};
