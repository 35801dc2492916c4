import { test } from "uvu";
import * as assert from "uvu/assert";
import { compactedAt } from "../../../src/kv/etcd/errors.ts";
import { ownedPair, RevisionCollector } from "../../../src/kv/etcd/revision-collector.ts";
import { WatchAnswer } from "../../../src/kv/etcd/watch-answer.ts";
import { KV_WATCH_NO_LOCKS, KV_WATCH_PREVIOUS, KvEventKind } from "../../../src/kv/gen/kv.ts";
import { granted, under } from "../../system/behaviour/caller.ts";
import { keyValue, LOCK_LEASE } from "./scripted-etcd.ts";

const MIB = 1 << 20;

/** Returns revision 9, which deletes keys from k/10000 on. */
function deletion(keys: number, valueBytes: number, hasRoom: boolean): RevisionCollector {
  const revision = new RevisionCollector(9);
  const value = Buffer.alloc(valueBytes);
  for (let at = 0; at < keys; at++) remove(revision, `k/${10_000 + at}`, { value }, hasRoom);
  return revision;
}

function remove(revision: RevisionCollector, key: string, previous: object, hasRoom: boolean): void {
  const pair = ownedPair(keyValue(key, { modRevision: 9 }));
  revision.add(KvEventKind.KV_EVENT_DELETE, pair, keyValue(key, previous), hasRoom);
}

function answerTo(prefix: string, revision: RevisionCollector, flags = 0): WatchAnswer {
  const answer = new WatchAnswer({ from: 2, spans: [under(prefix)], flags }, MIB);
  answer.add(revision);
  return answer;
}

test("a lock entry is recognised after the previous values have been left out", () => {
  const revision = deletion(20, MIB, false);
  remove(revision, "lock/0000000000000001", { lease: LOCK_LEASE }, false);
  assert.ok(revision.memoryBytes < 5 * MIB);
  assert.ok(answerTo("lock/", revision).hasNews);
  assert.not(answerTo("lock/", revision, KV_WATCH_NO_LOCKS).hasNews);
});

test("a previous value that was left out and then compacted is unknown, and not empty", async () => {
  const answer = answerTo("k/10019", deletion(20, MIB, true), KV_WATCH_PREVIOUS);
  await answer.readLackingValues({ read: () => Promise.reject(compactedAt(9)) });
  assert.is(granted(answer.result()).events[0]!.previous, null);
});

test("changes without room are dropped, and only the watchers of their range are refused", () => {
  assert.is(granted(answerTo("k/2900", deletion(20_000, 1, true)).result()).events.length, 10);
  const revision = deletion(20_000, 1, false);
  assert.ok(revision.memoryBytes < 5 * MIB);
  for (const prefix of ["k/", "k/2900", "k/29999"])
    assert.throws(() => answerTo(prefix, revision).result(), /revision 9 changes more keys than fit/);
  assert.is(granted(answerTo("k/1000", revision).result()).events.length, 10);
  assert.equal(granted(answerTo("other/", revision).result()), { events: [], next: 10 });
});

test.run();
