/** KV_WATCH on one server: what it tells, when it waits, and when it says that another one is to be asked (idl/kv.x). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_WATCH_NO_DELETES,
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  type KvEvent,
  KvEventKind,
  KvStatus,
  type KvWatchArgs,
} from "../../../../src/kv/gen/kv.ts";
import { ChangeSearch } from "../../../../src/kv/native/store/change-search.ts";
import { keyOrSpan } from "../../../../src/kv/protocol/key-prefix.ts";
import { spanMatcher } from "../../../../src/kv/protocol/model/span-index.ts";
import type { KeySpan } from "../../../../src/kv/protocol/procedures.ts";
import type { Change } from "../../../../src/kv/record-format/change-codec.ts";
import { Dice } from "../../../faults/simulation/dice.ts";
import { callContext } from "../../../support/call-context.ts";
import { deleteKey } from "../../../support/store-calls.ts";
import { KvServiceBench as Bench, EMPTY, failure, type Settled } from "../support/kv-service-bench.ts";

/** As the bench draws it: half of what a wait may be shorter. */
const SHORTENED = 31 / 32;

const spanOf = (start: string, end: string = start): KeySpan => ({
  start: Buffer.from(start),
  end: Buffer.from(end),
});

/** `put a 1`, …; and where to go on. */
function told({ result }: Settled): readonly [events: string, next: number] {
  assert.is(result.status, KvStatus.KV_OK, result.message);
  const lines = result.ok.events.map(({ kind, pair }: KvEvent) => {
    const name = kind === KvEventKind.KV_EVENT_PUT ? "put" : "delete";
    return `${name} ${Buffer.from(pair.key)} ${pair.modRevision}`;
  });
  return [lines.join(", "), result.ok.next];
}

/** A question that waits; `answer` is undefined as long as it does. */
function ask(bench: Bench, args: Partial<KvWatchArgs>): { answer: Settled | undefined } {
  const asked: { answer: Settled | undefined } = { answer: undefined };
  void bench.watch(args).then((answer) => {
    asked.answer = answer;
  });
  return asked;
}

test("from 0: answered at once, without changes, and next is behind all that was written before", async () => {
  const bench = new Bench();
  assert.equal(told(await bench.watch({ from: 0 })), ["", 1]);
  bench.fill("a", "b");
  // A write that was acknowledged elsewhere comes here while the server makes sure that it has all.
  bench.onPass = () => bench.fill("c");
  assert.equal(told(await bench.watch({ from: 0 })), ["", 4]);
});

test("from 0 is refused where nobody can say what was written before", async () => {
  const bench = new Bench();
  bench.passes = false;
  bench.fetching = true;
  const message = "this server is far behind and is receiving a snapshot; try another server";
  assert.equal((await bench.watch({ from: 0 })).result, failure(KvStatus.KV_UNAVAILABLE, message));
});

test("changes from a revision on come at once, in order: those of the spans, each once", async () => {
  const bench = new Bench();
  bench.fill("a", "b", "aa", "c", "b");
  deleteKey(bench.machine.store, Buffer.from("a"));
  bench.waiters.applied();
  const ask = async (from: number, ...spans: KeySpan[]): Promise<unknown> =>
    told(await bench.watch({ from, spans }));
  assert.equal(await ask(1, spanOf("a")), ["put a 1, delete a 6", 7]);
  assert.equal(await ask(2, spanOf("a", "b")), ["put aa 3, delete a 6", 7]);
  assert.equal(await ask(1, spanOf("b"), spanOf("a", "c"), spanOf("aa")), [
    "put a 1, put b 2, put aa 3, put b 5, delete a 6",
    7,
  ]);
});

test("a put comes with all that a read would tell; of a delete there are the key and its revision", async () => {
  const bench = new Bench();
  bench.fill("a", "a");
  deleteKey(bench.machine.store, Buffer.from("a"));
  bench.waiters.applied();
  const { result } = await bench.watch({ from: 2, flags: KV_WATCH_PREVIOUS });
  const pair = (modRevision: number, keyVersion: number): unknown => ({
    ...{ key: Buffer.from("a"), value: Buffer.from("a!"), createRevision: 1, modRevision, keyVersion },
  });
  const gone = { key: Buffer.from("a"), value: Buffer.alloc(0), createRevision: 0, keyVersion: 0 };
  const plain = JSON.parse(JSON.stringify(result.ok.events.map(withBuffers)));
  assert.equal(
    plain,
    JSON.parse(
      JSON.stringify([
        { kind: KvEventKind.KV_EVENT_PUT, pair: pair(2, 2), previous: pair(1, 1) },
        { kind: KvEventKind.KV_EVENT_DELETE, pair: { ...gone, modRevision: 3 }, previous: pair(2, 2) },
      ]),
    ),
  );
});

function withBuffers({ kind, pair, previous }: KvEvent): unknown {
  const own = (one: KvEvent["pair"]): unknown => ({
    ...{ key: Buffer.from(one.key), value: Buffer.from(one.value), createRevision: one.createRevision },
    ...{ modRevision: one.modRevision, keyVersion: one.keyVersion },
  });
  return { kind, pair: own(pair), previous: previous === null ? null : own(previous) };
}

test("kinds of changes, and values, can be left out", async () => {
  const bench = new Bench();
  bench.fill("a");
  deleteKey(bench.machine.store, Buffer.from("a"));
  bench.waiters.applied();
  assert.equal(told(await bench.watch({ flags: KV_WATCH_NO_DELETES })), ["put a 1", 3]);
  assert.equal(told(await bench.watch({ flags: KV_WATCH_NO_PUTS })), ["delete a 2", 3]);
  const { result } = await bench.watch({ flags: KV_WATCH_NO_VALUES });
  assert.is(result.ok.events[0].pair.value.length, 0);
  const { result: whole } = await bench.watch();
  assert.is(whole.ok.events[0].pair.value.length, 2);
  assert.is(whole.ok.events[0].previous, null);
});

test("who waits hears of the first change of interest, and no other wakes him", async () => {
  const bench = new Bench();
  bench.fill("a");
  const asked = ask(bench, { from: 2, spans: [spanOf("b")] });
  await bench.clock.advance(100);
  bench.fill("a", "c");
  await bench.clock.advance(100);
  assert.is(asked.answer, undefined);
  bench.fill("a", "b", "a");
  await bench.clock.advance(0);
  assert.equal(told(asked.answer!), ["put b 5", 7]);
});

test("when the time is up next has grown, though there was nothing to tell; that is up to 1/16 early", async () => {
  const bench = new Bench();
  const asked = ask(bench, { from: 1, spans: [spanOf("b")], waitMs: 1_000 });
  await bench.clock.advance(0);
  bench.fill("a", "c");
  await bench.clock.advance(1_000 * SHORTENED - 1);
  assert.is(asked.answer, undefined);
  await bench.clock.advance(1);
  assert.equal(told(asked.answer!), ["", 3]);
});

test("what has passed while somebody waited is not looked at again for him", async () => {
  const bench = new Bench();
  const asked = ask(bench, { from: 1, spans: [spanOf("b")] });
  await bench.clock.advance(0);
  bench.fill("a", "a", "a");
  const { changes } = bench.machine.store;
  changes.scan = () => assert.unreachable("there is nothing new");
  await bench.clock.advance(1_000);
  assert.equal(told(asked.answer!), ["", 4]);
});

test("progress overtakes no change: what came while the server made sure that there was nothing is told", async () => {
  const bench = new Bench();
  bench.onPass = () => bench.fill("a", "b");
  assert.equal(told(await bench.watch({ from: 1, spans: [spanOf("b")], waitMs: 0 })), ["put b 2", 3]);
});

test("a server that nobody confirms does not say that there was nothing", async () => {
  const bench = new Bench();
  bench.passes = false;
  bench.diskFull = true;
  const message = "this server cannot catch up because its disk is full; try another server";
  const { result } = await bench.watch({ from: 1, waitMs: 0 });
  assert.equal(result, failure(KvStatus.KV_UNAVAILABLE, message));
});

test("a server that has not reached the revision waits for it, and tells of nothing older", async () => {
  const bench = new Bench();
  bench.fill("a");
  const asked = ask(bench, { from: 5, waitMs: 1_000 });
  const other = ask(bench, { from: 5, waitMs: 10 });
  await bench.clock.advance(20);
  assert.equal(told(other.answer!), ["", 5], "next is no smaller than what was asked for");
  bench.fill("b", "c");
  await bench.clock.advance(100);
  assert.is(asked.answer, undefined);
  bench.fill("d", "e");
  await bench.clock.advance(0);
  assert.equal(told(asked.answer!), ["put e 5", 6]);
});

test("what was compacted is refused, with the oldest revision; from the one behind it nothing is missing", async () => {
  const bench = new Bench();
  bench.fill("a", "b", "c");
  deleteKey(bench.machine.store, Buffer.from("a"));
  deleteKey(bench.machine.store, Buffer.from("b"));
  bench.machine.store.compact(4);
  bench.waiters.applied();
  for (const from of [1, 4]) {
    const { result } = await bench.watch({ from });
    assert.is(result.status, KvStatus.KV_COMPACTED);
    assert.match(result.message, /the oldest revision that can be read is 4;/);
  }
  assert.equal(told(await bench.watch({ from: 5 })), ["delete b 5", 6]);
});

test("with gather_ms changes collect after the first; compaction does not take them away", async () => {
  const bench = new Bench();
  const asked = ask(bench, { from: 1, gatherMs: 100 });
  await bench.clock.advance(10);
  bench.fill("a");
  await bench.clock.advance(99);
  bench.fill("b");
  assert.is(asked.answer, undefined);
  await bench.clock.advance(1);
  assert.equal(told(asked.answer!), ["put a 1, put b 2", 3]);
  const late = ask(bench, { from: 3, gatherMs: 100, waitMs: 64 });
  await bench.clock.advance(30);
  bench.fill("c");
  await bench.clock.advance(32);
  assert.equal(told(late.answer!), ["put c 3", 4], "the wait as a whole is not longer for it");
  const compacted = ask(bench, { from: 4, gatherMs: 100 });
  await bench.clock.advance(10);
  bench.fill("d", "d");
  bench.machine.store.compact(5);
  bench.waiters.applied();
  await bench.clock.advance(0);
  assert.equal(told(compacted.answer!), ["put d 4, put d 5", 6]);
});

test("an answer that is full says where to go on, and the next one begins there", async () => {
  const bench = new Bench();
  // The bench takes 40 bytes of keys and values.
  const keys = Array.from({ length: 10 }, (_, i) => `key-${i}`);
  const waiting = ask(bench, { from: 1 });
  await bench.clock.advance(0);
  bench.fill(...keys);
  await bench.clock.advance(0);
  const events: string[] = [];
  for (let from = 1; from <= keys.length;) {
    const [some, next] = told(from === 1 ? waiting.answer! : await bench.watch({ from }));
    events.push(some);
    assert.ok(next > from && some.split(", ").length <= 4);
    from = next;
  }
  assert.is(events.join(", "), keys.map((key, i) => `put ${key} ${i + 1}`).join(", "));
});

test("without a leader for an election time-out all are told to ask elsewhere", async () => {
  const bench = new Bench();
  const asked = ask(bench, { from: 1 });
  const poll = async (durationMs: number): Promise<void> => {
    await bench.clock.advance(durationMs);
    bench.waiters.poll(bench.clock.nowMs);
  };
  await poll(100);
  bench.leader = 0;
  await poll(299);
  assert.is(asked.answer, undefined);
  await poll(1);
  await bench.clock.advance(0);
  assert.is(asked.answer!.result.status, KvStatus.KV_UNAVAILABLE);
});

test("a server that stops answers all who wait, and whoever comes later", async () => {
  const bench = new Bench();
  const asked = [ask(bench, { from: 1 }), ask(bench, { from: 9 }), ask(bench, { from: 1, gatherMs: 10 })];
  await bench.clock.advance(0);
  bench.waiters.stop();
  await bench.clock.advance(0);
  const stopping = failure(KvStatus.KV_UNAVAILABLE, "this server is stopping; try another server");
  for (const { answer } of asked) assert.equal(answer!.result, stopping);
  assert.equal((await bench.watch({ from: 1 })).result, stopping);
});

test("equal questions share one answer; thousands are answered in slices", async () => {
  const bench = new Bench();
  const { changes } = bench.machine.store;
  let read = 0;
  const at = changes.at.bind(changes);
  changes.at = (revision) => {
    read += 1;
    return at(revision);
  };
  const asked = Array.from({ length: 1_000 }, () => ask(bench, { from: 1, spans: [spanOf("a", "b")] }));
  await bench.clock.advance(0);
  bench.fill("a");
  await bench.clock.advance(0);
  for (const { answer } of asked) assert.equal(told(answer!), ["put a 1", 2]);
  assert.is(read, 1);
});

test("connections that only wait leave places for others", async () => {
  const bench = new Bench();
  const from = (peer: string, listeners: (() => void)[] = []) =>
    callContext({
      peer,
      onGone: (listener) => {
        listeners.push(listener);
        return () => {};
      },
    });
  const listeners: (() => void)[] = [];
  void bench.watch({}, from("a:1", listeners));
  void bench.watch({}, from("b:1"));
  void bench.watch({}, from("c:1"));
  // The bench allows three connections, each with any number of calls.
  void bench.watch({}, from("c:1"));
  const message = "too many clients are watching at this server; try another server";
  assert.equal((await bench.watch({}, from("d:1"))).result, failure(KvStatus.KV_BUSY, message));
  // Who has hung up needs no place any more.
  for (const gone of listeners) gone();
  await bench.clock.advance(0);
  bench.fill("a");
  assert.equal(told(await bench.watch({}, from("d:1"))), ["put a 1", 2]);
});

test("questions that make no sense, or are for another cluster", async () => {
  const bench = new Bench();
  const status = async (args: Partial<KvWatchArgs>): Promise<unknown> =>
    (await bench.watch(args)).result.status;
  bench.fill("a");
  assert.is(await status({ spans: [] }), KvStatus.KV_INVALID);
  assert.is(await status({ flags: 1 << 20 }), KvStatus.KV_INVALID);
  assert.is(await status({ cluster: 54 }), KvStatus.KV_OTHER_CLUSTER);
  assert.is(await status({ cluster: 55 }), KvStatus.KV_OK);
  assert.is(await status({ spans: [{ start: EMPTY, end: EMPTY }] }), KvStatus.KV_OK);
});

test("watchers whose ranges match too often for one turn still receive every change once", async () => {
  const bench = new Bench();
  const keys = Array.from({ length: 5 }, (_, at) => `k${at}`);
  const watchers = Array.from({ length: 400 }, (_, watcher) => {
    const spans = Array.from({ length: 64 }, (_, at) => spanOf("a", `z${watcher}/${at}`));
    return ask(bench, { from: 1, spans, waitMs: 60_000 });
  });
  await bench.clock.advance(1);
  bench.fill(...keys);
  assert.ok(bench.waiters["matchesLeft"] <= 0, "the limit on matches was not reached");
  await bench.clock.advance(1_000);
  const expected = told(await bench.watch({ from: 1, spans: [spanOf("a", "z")] }));
  for (const { answer } of watchers) assert.equal(told(answer!), expected);
});

test("a watcher that is far behind reads only the changes of its keys, and misses none", async () => {
  const bench = new Bench();
  const { store } = bench.machine;
  const others = Array.from({ length: 100 }, (_, number) => `other/${number}`);
  bench.fill("same/1", "put/1", "deleted/1");
  bench.fill("put/1", "brief/1");
  for (const key of ["deleted/1", "brief/1"]) deleteKey(store, Buffer.from(key));
  bench.fill(...others);
  const scan = store.changes.scan.bind(store.changes);
  const read: number[] = [];
  store.changes.scan = (first, last, visit) =>
    scan(first, last, (change) => {
      read.push(change.recordRevision);
      return visit(change);
    });
  const at = store.changes.at.bind(store.changes);
  store.changes.at = (revision) => {
    read.push(revision);
    return at(revision);
  };
  const missed = async (...spans: KeySpan[]) => told(await bench.watch({ from: 4, spans, waitMs: 0 }));
  assert.equal(await missed(spanOf("same/", "same0"), spanOf("never")), ["", 108]);
  assert.equal(await missed(spanOf("same/1"), spanOf("put/1")), ["put put/1 4", 108]);
  assert.equal(await missed(spanOf("deleted/", "deleted0")), ["delete deleted/1 6", 108]);
  assert.equal(await missed(spanOf("brief/1")), ["put brief/1 5, delete brief/1 7", 108]);
  // Each watch reads the record at which it starts. It then reads its changes once to find them, and once to send them.
  assert.equal(read, [[4], [4, 4, 4], [4, 6, 6], [4, 5, 7, 5, 7]].flat());
});

test("a search for one key of a large transaction reads only that key's record", () => {
  const { store } = new Bench().machine;
  const keys = Array.from({ length: 100 }, (_, at) => Buffer.from(`k${at}`));
  store.changeTogether(keys.map((key) => ({ at: store.locate(key), value: EMPTY })));
  const read: number[] = [];
  const search = new ChangeSearch(store, {
    from: 1,
    candidates: store.spans.recordsFrom([keyOrSpan(spanOf("k50", "k50"))], 1, 1_000),
    isSought: ({ recordRevision: revision }) => read.push(revision) > 0,
    limitBytes: 1_000,
  });
  search.advance(1_000);
  assert.equal([read, search.revisions, search.next], [[51], [51], 101]);
});

test("a search with candidates from the key index finds what a scan finds, in steps of any size", () => {
  const dice = new Dice(1, "candidates");
  const { store } = new Bench().machine;
  const anyKey = () => `k${dice.between(10, 49)}`;
  for (let round = 0; round < 300; round++) {
    const keys = new Set(Array.from({ length: dice.between(1, 4) }, anyKey));
    const places = [...keys].map((key) => store.locate(Buffer.from(key)));
    store.changeTogether(
      places.map((at) => ({ at, value: at.modRevision > 0 && dice.oneIn(3) ? null : EMPTY })),
    );
    const spans = [spanOf(anyKey()), spanOf(anyKey(), dice.oneIn(10) ? "" : anyKey())];
    const from = store.changes.firstWith(dice.between(1, store.revision));
    const hasKey = spanMatcher(spans);
    const sought = { from, isSought: ({ key }: Change) => hasKey(key), limitBytes: dice.between(1, 300) };
    const candidates = store.spans.recordsFrom(spans.map(keyOrSpan), from, 10_000);
    assert.ok(candidates);
    store.put(Buffer.from(anyKey()), EMPTY);
    const [indexed, scanned] = [{ ...sought, candidates }, sought].map((one) => {
      const search = new ChangeSearch(store, one);
      while (!search.isDone) search.advance(dice.between(1, 30));
      return { revisions: search.revisions, next: search.next };
    });
    assert.equal(indexed, scanned);
  }
  assert.is(store.spans.recordsFrom([spanOf("k", "")], 1, 100), undefined);
});

test.run();
