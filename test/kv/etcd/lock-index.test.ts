// test-mostly-waits
/** The gateway's index of lock entries: what it saves, and what happens while it is incomplete or out of date. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { counterKey, indexKey } from "../../../src/kv/etcd/keys.ts";
import { completeIndex, readIndex } from "../../../src/kv/etcd/lock-index.ts";
import { LockWaiters } from "../../../src/kv/etcd/lock-waiters.ts";
import { lockAnswers } from "../../../src/kv/etcd/locks.ts";
import { LEASE_LEASES, TXN } from "../../../src/kv/etcd/protocol.ts";
import { readAnswers } from "../../../src/kv/etcd/reads.ts";
import {
  KV_RANGE_MAX,
  KvConsistency,
  type KvListOk,
  KvListWhat,
  type KvLockOk,
} from "../../../src/kv/gen/kv.ts";
import { numberIn, placeOf } from "../../../src/kv/protocol/lease.ts";
import { callContext } from "../../support/call-context.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { assertStatus, B, firstTurn, granted, T, under } from "../../system/behaviour/caller.ts";
import { type InProcess, inProcess } from "./support.ts";

const LIMITS = { valueBytes: 1 << 20, rangeBytes: 1 << 20 };
const EVERYTHING = { start: B(""), end: B("") };
/** A counter that is ahead of the clock, so that the next numbers are known. */
const AHEAD = 2 ** 52;

/** A gateway's handlers, in the test's process. */
class Gateway {
  private readonly parts: InProcess;
  private readonly locks: ReturnType<typeof lockAnswers>;

  constructor(parts: InProcess) {
    this.parts = parts;
    this.locks = lockAnswers(parts.writer(), new LockWaiters(parts));
  }

  tryLock(name: string, turn = firstTurn()) {
    const args = { ...turn, name: B(name), value: B(""), ttlMs: 600_000, onlyIfFree: false };
    return this.locks.lock(args, this.parts.etcd.newCall(), callContext());
  }

  async lock(name: string, turn = firstTurn()): Promise<KvLockOk> {
    return granted(await this.tryLock(name, turn));
  }

  /** Joins a queue, and leaves the records that a gateway of release 2.0 would: no index, and a plain counter. */
  async lockWithoutIndex(name: string): Promise<KvLockOk> {
    const { etcd } = this.parts;
    const entry = await this.lock(name);
    const success = [
      { deleteRange: { key: indexKey(entry.place) } },
      { put: { key: counterKey(B(name)), value: B(String(numberIn(entry.place))) } },
    ];
    await etcd.ask(etcd.newCall(), "once", TXN, { success });
    return entry;
  }

  async listData(
    prefix: string,
    what: KvListWhat,
    from: Uint8Array = B(""),
    revision = 0,
  ): Promise<KvListOk> {
    const { parts } = this;
    const query = { span: under(prefix), what, backwards: false, separator: 0, limit: 0, from, revision };
    const args = { ...query, consistency: KvConsistency.KV_LINEARIZABLE };
    return granted(await readAnswers(parts, LIMITS).listData(args, parts.etcd.newCall(), callContext()));
  }

  async count(prefix: string, from?: Uint8Array, revision?: number): Promise<number> {
    const page = await this.listData(prefix, KvListWhat.KV_LIST_COUNT, from, revision);
    return page.count + (page.next.length === 0 ? 0 : await this.count(prefix, page.next, page.revision));
  }

  async indexed(): Promise<string[] | undefined> {
    return (await readIndex(this.parts.reader(), EVERYTHING, 0))?.keys.map(T);
  }

  /** Returns the result of a read, and the number of keys that etcd has sent for it from outside the gateway's records. */
  async withKeysRead<Result>(read: () => Promise<Result>): Promise<[Result, number]> {
    const { reads } = this.parts;
    const original = reads.read;
    let keys = 0;
    reads.read = async (call, ranges, ...rest) => {
      const answer = await original.call(reads, call, ranges, ...rest);
      for (const [at, { range }] of answer.responses.entries())
        if (!T(ranges[at]!.key as Uint8Array).startsWith("__sundial/")) keys += range!.kvs.length;
      return answer;
    };
    const result = await read();
    reads.read = original;
    return [result, keys];
  }
}

testWithEtcd(
  "a count reads only the locks in its range, and a listing reads no data key twice",
  {},
  ({ urls }) =>
    inProcess(urls, async (parts) => {
      const gateway = new Gateway(parts);
      // These keys have the form of lock entries, as all numbered keys do.
      await parts.fill(Array.from({ length: 900 }, (_, at) => T(placeOf(B("data/jobs"), at))));
      assert.equal(await gateway.withKeysRead(() => gateway.count("data/")), [900, 0]);
      for (const name of ["data/a", "data/a", "data/z", "other", "other"]) await gateway.lock(name);
      assert.equal(await gateway.withKeysRead(() => gateway.count("data/")), [900, 3]);
      const [{ keys }, keysRead] = await gateway.withKeysRead(() =>
        gateway.listData("data/", KvListWhat.KV_LIST_KEYS),
      );
      assert.equal([keys.length, keysRead], [900, 900 + 2 * 3]);
    }),
);

testWithEtcd("a record that has outlasted its entry hides no key, however many there are", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const gateway = new Gateway(parts);
    const data = Array.from({ length: KV_RANGE_MAX + 50 }, (_, at) => placeOf(B("data/job"), at));
    await parts.fill(data.flatMap((key) => [T(key), T(indexKey(key))]));
    const holder = await gateway.lock("data/job");
    const waiter = await gateway.lock("data/job");
    assert.equal([holder.held, T(waiter.behind)], [true, T(holder.place)]);
    assert.is(await gateway.count("data/"), data.length);
    assert.is((await gateway.listData("data/", KvListWhat.KV_LIST_KEYS)).keys.length, KV_RANGE_MAX);
  }),
);

testWithEtcd("an entry without a record is found until the index has been completed", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const gateway = new Gateway(parts);
    await parts.fill(["job/0001", "job/data"]);
    const holder = await gateway.lockWithoutIndex("job");
    await parts.fill([`${T(holder.place)}-note`]);
    assert.equal([await gateway.indexed(), await gateway.count("job/")], [undefined, 3]);
    // This entry replaces the counter that shows the gap.
    const waiter = await gateway.lock("job");
    assert.is(T(waiter.behind), T(holder.place));
    assert.equal([await gateway.indexed(), await gateway.count("job/")], [undefined, 3]);

    await completeIndex(parts);
    assert.equal(
      [await gateway.indexed(), await gateway.count("job/")],
      [[T(holder.place), T(waiter.place)], 3],
    );
    assert.is(
      await gateway.count("job/", undefined, waiter.ticket),
      3,
      "the index was incomplete at that revision",
    );
  }),
);

testWithEtcd("an entry that arrives during the completion keeps the index incomplete", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd } = parts;
    const gateway = new Gateway(parts);
    const places = [(await gateway.lockWithoutIndex("job")).place];
    const ask = etcd.ask.bind(etcd);
    etcd.ask = async (call, kind, method, request) => {
      const response = await ask(call, kind, method, request);
      if ((method as unknown) === LEASE_LEASES) {
        etcd.ask = ask;
        places.push((await gateway.lockWithoutIndex("job")).place);
      }
      return response;
    };
    await completeIndex(parts);
    assert.is(await gateway.indexed(), undefined);
    await completeIndex(parts);
    assert.equal(await gateway.indexed(), places.map(T));
  }),
);

testWithEtcd("an entry skips the names of data keys, and no later entry goes back to them", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const gateway = new Gateway(parts);
    const namesOf = (name: string, steps: readonly number[]): string[] =>
      steps.map((step) => T(placeOf(B(name), AHEAD + step)));
    await parts.fill([T(counterKey(B("job")))], `${AHEAD}\n`);
    const data = namesOf("job", [1, 2, 3, 4, 5]);
    await parts.fill(data, "data");
    const request = firstTurn();
    const holder = await gateway.lock("job", request);
    const waiter = await gateway.lock("job");
    assert.equal([holder.place, waiter.place].map(T), namesOf("job", [8, 9]));
    assert.equal([holder.held, T(waiter.behind)], [true, T(holder.place)]);
    assert.is(T((await gateway.lock("job", request)).place), T(holder.place));
    const { pairs } = await gateway.listData("job/", KvListWhat.KV_LIST_PAIRS);
    assert.equal(
      pairs.map(({ key, value }) => [T(key), T(value)]),
      data.map((key) => [key, "data"]),
    );

    await parts.fill(
      namesOf(
        "job",
        Array.from({ length: 32 }, (_, tried) => 9 + 2 ** tried),
      ),
    );
    assertStatus(await gateway.tryLock("job"), "KV_INVALID", /use another name/);
  }),
);

test.run();
