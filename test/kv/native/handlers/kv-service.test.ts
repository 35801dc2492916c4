/** The KV program: arguments that are refused, and every status that a call can end with (idl/kv.x). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_QUOTA_FULL,
  KV_DELETE,
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_PUT,
  KV_QUOTA_BYTES,
  KV_TIME_AND_AUTHOR,
  KvConsistency,
  KvRole,
  KvStatus,
  kvPutResCodec,
} from "../../../../src/kv/gen/kv.ts";
import { statusText } from "../../../../src/kv/protocol/refusal.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { deleteKey } from "../../../support/store-calls.ts";
import { deleteDone, putDone, refused } from "../../../support/write-results.ts";
import {
  KvServiceBench as Bench,
  CONTEXT,
  EMPTY,
  failure,
  HEADER,
  type Settled,
} from "../support/kv-service-bench.ts";

test("an empty key is invalid, for reads and for writes, and nothing is asked of anyone", async () => {
  const bench = new Bench();
  const message = "a key must not be empty";
  for (const { header, result } of [
    await bench.put({ key: EMPTY }),
    await bench.delete({ key: EMPTY }),
    await bench.get(""),
    await bench.get("", 0, KvConsistency.KV_SERIALIZABLE),
  ]) {
    assert.equal(header, HEADER);
    assert.equal(result, failure(KvStatus.KV_INVALID, message));
  }
  assert.is(bench.submitted.length, 0);
});

test("a value over this server's limit is too large; one at the limit is not", async () => {
  const bench = new Bench();
  const { result } = await bench.put({ value: new Uint8Array(17) });
  assert.equal(result, failure(KvStatus.KV_TOO_LARGE, "the value has 17 bytes; the limit is 16"));
  assert.is(bench.submitted.length, 0);
  await bench.put({ value: new Uint8Array(16) });
  assert.is(bench.submitted.length, 1);
});

test("a write goes on as the bytes that came; eight zero bytes are no session", async () => {
  const bench = new Bench();
  await bench.put();
  await bench.delete({ session: Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1) });
  assert.equal(bench.submitted, [
    { proc: KV_PUT.proc, exactlyOnce: false, argBytes: CONTEXT.argBytes },
    { proc: KV_DELETE.proc, exactlyOnce: true, argBytes: CONTEXT.argBytes },
  ]);
});

test("a write that was applied tells the revision it made, and the one before", async () => {
  const bench = new Bench();
  bench.answer = putDone(9, 5, 3);
  assert.equal((await bench.put()).result, {
    status: KvStatus.KV_OK,
    ok: { revision: 9, prevRevision: 5, keyVersion: 3 },
  });
  bench.answer = deleteDone(9, 5);
  assert.equal((await bench.delete()).result, {
    status: KvStatus.KV_OK,
    ok: { revision: 9, prevRevision: 5 },
  });
});

test("a condition that does not hold tells what the key's revision is", async () => {
  const bench = new Bench();
  bench.answer = refused(KvStatus.KV_CONFLICT, 12);
  for (const { result } of [await bench.put(), await bench.delete()]) {
    assert.equal(result, { status: KvStatus.KV_CONFLICT, modRevision: 12 });
  }
});

test("every other end of a write comes with its status and a line for people", async () => {
  const bench = new Bench();
  for (const status of [
    KvStatus.KV_NOT_FOUND,
    KvStatus.KV_NO_SPACE,
    KvStatus.KV_BUSY,
    KvStatus.KV_UNAVAILABLE,
    KvStatus.KV_UNCERTAIN,
    KvStatus.KV_SESSION_EXPIRED,
    KvStatus.KV_SEQUENCE_OLD,
  ]) {
    bench.answer = refused(status);
    assert.equal((await bench.put()).result, failure(status));
    assert.equal((await bench.delete()).result, failure(status));
    assert.ok(statusText(status).length > 0);
  }
});

test("the leader's answer to a call that was handed over is passed on, with the leader's header", async () => {
  const bench = new Bench();
  const header = { cluster: 55, server: 2, term: 6, revision: 30 };
  const result = { status: KvStatus.KV_OK, ok: { revision: 30, prevRevision: 0, keyVersion: 1 } } as const;
  bench.answer = encodeXdr(kvPutResCodec, { header, result });
  assert.equal(await bench.put(), { header, result });
});

test("a read returns the pair, as of now or as of a revision", async () => {
  const bench = new Bench();
  bench.fill("a", "b", "a");
  const now = await bench.get("a");
  assert.equal(now.header, { ...HEADER, revision: 3 });
  assert.is(Buffer.from(now.result.pair.value).toString(), "a!");
  assert.equal(
    [now.result.pair.createRevision, now.result.pair.modRevision, now.result.pair.keyVersion],
    [1, 3, 2],
  );
  const then = await bench.get("a", 2);
  assert.is(then.result.pair.modRevision, 1);
  assert.equal((await bench.get("b", 1)).result, failure(KvStatus.KV_NOT_FOUND));
  assert.equal((await bench.get("zz")).result, failure(KvStatus.KV_NOT_FOUND));
});

test("a revision that the store has not reached", async () => {
  const bench = new Bench();
  bench.fill("a");
  assert.equal((await bench.get("a", 2)).result, failure(KvStatus.KV_FUTURE_REVISION));
  assert.equal((await bench.range({ revision: 2 })).result, failure(KvStatus.KV_FUTURE_REVISION));
  assert.equal(
    (await bench.get("a", 2, KvConsistency.KV_SERIALIZABLE)).result.status,
    KvStatus.KV_FUTURE_REVISION,
  );
});

test("a linearizable read that cannot be confirmed is refused; a serializable one goes on", async () => {
  const bench = new Bench();
  bench.fill("a");
  bench.passes = false;
  assert.equal((await bench.get("a")).result, failure(KvStatus.KV_UNAVAILABLE));
  assert.equal((await bench.range()).result, failure(KvStatus.KV_UNAVAILABLE));
  const { KV_SERIALIZABLE } = KvConsistency;
  assert.is((await bench.get("a", 0, KV_SERIALIZABLE)).result.status, KvStatus.KV_OK);
  assert.is((await bench.range({ consistency: KV_SERIALIZABLE })).result.status, KvStatus.KV_OK);
});

test("a server that cannot confirm a read since it is behind says why it is", async () => {
  const bench = new Bench();
  bench.passes = false;
  bench.fetching = true;
  const message = async (): Promise<string> => {
    const { result } = await bench.get("a");
    return result.status === KvStatus.KV_OK ? "" : result.message;
  };
  assert.match(await message(), /^this server is far behind/);
  bench.diskFull = true;
  assert.match(await message(), /^this server cannot catch up because its disk is full; try another server$/);
});

test("a read sees what was applied while it waited", async () => {
  const bench = new Bench();
  bench.onPass = () => bench.fill("a");
  const { header, result } = await bench.get("a");
  assert.is(result.status, KvStatus.KV_OK);
  assert.is(header.revision, 1);
});

test("a range stops at the limit of pairs or of bytes, and says that there is more", async () => {
  const bench = new Bench();
  bench.fill("a", "b", "c", "d");
  const keys = ({ result }: Settled): string =>
    result.ok.pairs.map(({ key }: { key: Uint8Array }) => Buffer.from(key).toString()).join("");
  const all = await bench.range();
  assert.equal([keys(all), all.result.ok.more, all.result.ok.revision], ["abcd", false, 4]);
  const two = await bench.range({ limit: 2, start: Buffer.from("b") });
  assert.equal([keys(two), two.result.ok.more], ["bc", true]);
  const old = await bench.range({ revision: 2 });
  assert.equal([keys(old), old.result.ok.revision], ["ab", 2]);
  bench.fill("e".repeat(30), "f".repeat(30));
  const large = await bench.range({ start: Buffer.from("d") });
  assert.equal([keys(large), large.result.ok.more], ["d", true]);
  const single = await bench.range({ start: Buffer.from("e") });
  assert.equal([keys(single).length, single.result.ok.more], [30, true], "at least one, whatever its size");
});

test("a range of none: the end is not behind the start", async () => {
  const bench = new Bench();
  bench.fill("a", "b");
  for (const [start, end] of [
    ["b", "a"],
    ["b", "b"],
    ["x", "z"],
  ] as const) {
    const { result } = await bench.range({ start: Buffer.from(start), end: Buffer.from(end) });
    assert.equal([result.status, result.ok.pairs.length, result.ok.more], [KvStatus.KV_OK, 0, false]);
  }
});

test("the status of a leader shows how far each member is, of a follower not", () => {
  const bench = new Bench();
  bench.fill("a");
  const { header, status } = bench.status();
  assert.equal(header, { ...HEADER, revision: 1 });
  assert.equal(
    [status.role, status.leader, status.lastIndex, status.commitIndex],
    [KvRole.KV_LEADER, 1, 8, 7],
  );
  assert.equal([status.keys, status.alarms], [1, 0]);
  assert.equal(status.members, [
    { server: 1, address: "s1:9", reachable: true, matchIndex: 8 },
    { server: 2, address: "s2:9", reachable: true, matchIndex: 8 },
    { server: 3, address: "s3:9", reachable: false, matchIndex: 6 },
  ]);
  bench.role = "candidate";
  bench.diskFull = true;
  const other = bench.status().status;
  assert.equal([other.role, other.alarms, other.members[2]!.matchIndex], [KvRole.KV_CANDIDATE, 1, 0]);
  bench.fetching = true;
  assert.is(bench.status().status.alarms, 3);
});

test("when keys fill the memory the leader takes no puts, and says why; deletes, reads and answers to retries go on", async () => {
  const bench = new Bench();
  const session = Buffer.from("session1");
  const last = { name: "put", result: refused(KvStatus.KV_CONFLICT, 3) } as const;
  bench.machine.sessions.record("session1", { sequence: 7, lastUsedMs: 0, lastUsedIndex: 1, last });
  bench.fill(...Array.from({ length: 500 }, (_, key) => `key ${key}`));
  assert.is(bench.status().status.alarms, 0);
  bench.keyMemoryBytes = bench.machine.store.indexBytes / 1.1;
  assert.is(bench.status().status.alarms, KV_ALARM_MEMORY_FULL);
  const { result } = await bench.put({ session, sequence: 8 });
  assert.is(result.status, KvStatus.KV_NO_SPACE);
  assert.match(result.message, /^the servers' memory is full: .* deletes still work; .*--key-memory-mib/);
  assert.is(bench.submitted.length, 0);
  await bench.delete();
  await bench.put({ session, sequence: 7 });
  assert.is(bench.submitted.length, 2);
  assert.is((await bench.get("key 1")).result.status, KvStatus.KV_OK);
  bench.role = "follower";
  await bench.put();
  assert.is(bench.submitted.length, 3, "the leader is to say");
  bench.role = "leader";
  bench.keyMemoryBytes = bench.machine.store.indexBytes / 1.4;
  assert.match((await bench.delete()).result.message, /reads still work/);
});

test("when the quota is used up the leader takes no puts, and says how much is taken and what to do; all else goes on", async () => {
  const bench = new Bench();
  const { machine } = bench;
  const session = Buffer.from("session1");
  const last = { name: "put", result: refused(KvStatus.KV_CONFLICT, 3) } as const;
  machine.sessions.record("session1", { sequence: 7, lastUsedMs: 0, lastUsedIndex: 1, last });
  bench.fill("a", "b", "c");
  machine.settings.change([{ name: KV_QUOTA_BYTES, limit: machine.store.liveBytes + 1 }]);
  assert.is(bench.status().status.alarms, 0);
  await bench.put();
  assert.is(bench.submitted.length, 1);
  bench.fill("d");
  assert.is(bench.status().status.alarms, KV_ALARM_QUOTA_FULL);
  const { result } = await bench.put({ session, sequence: 8 });
  assert.is(result.status, KvStatus.KV_NO_SPACE);
  const told =
    /^the cluster's quota is used up: keys and values use \d+ B of \d+ B; nothing was written, .*quota=\d+B$/;
  assert.match(result.message, told);
  await bench.put({ session, sequence: 7 });
  await bench.delete();
  await bench.call("compact", { revision: 2 });
  await bench.call("changeSettings", { session: new Uint8Array(8), sequence: 0, changes: [] });
  assert.is(bench.submitted.length, 5, "a retry, and what adds nothing");
  deleteKey(machine.store, Buffer.from("a"));
  deleteKey(machine.store, Buffer.from("b"));
  await bench.put({ session, sequence: 8 });
  assert.is(bench.submitted.length, 6, "there is room again");
});

test("the settings of the cluster are told with what is used of them; a strange one is refused", async () => {
  const bench = new Bench();
  const { machine } = bench;
  bench.fill("a", "b");
  machine.store.put(Buffer.from("a"), Buffer.from("later"));
  machine.settings.change([{ name: KV_HISTORY_CHANGES, limit: 70 }]);
  const { result } = await bench.call("settings", { consistency: KvConsistency.KV_LINEARIZABLE });
  const { historyBytes, liveBytes } = machine.store;
  assert.ok(historyBytes > 0 && liveBytes > historyBytes);
  assert.equal(result.ok.settings, [
    { setting: { name: KV_HISTORY_BYTES, limit: 2 ** 30 }, isDefault: true, used: historyBytes },
    { setting: { name: KV_HISTORY_MS, limit: 0 }, isDefault: true, used: 0 },
    { setting: { name: KV_HISTORY_CHANGES, limit: 70 }, isDefault: false, used: 2 },
    { setting: { name: KV_QUOTA_BYTES, limit: 2 ** 33 }, isDefault: true, used: liveBytes },
    { setting: { name: KV_TIME_AND_AUTHOR, limit: 0 }, isDefault: true, used: 0 },
  ]);
  for (const [name, limit, message] of [
    [9, 1, "unknown setting 9"],
    [KV_TIME_AND_AUTHOR, 0, "recording the time and author of changes can only be turned on"],
    [KV_HISTORY_MS, 299_999, "the history retention time must be at least 5 minutes"],
  ] as const) {
    const refusal = (
      await bench.call("changeSettings", {
        session: new Uint8Array(8),
        sequence: 0,
        changes: [{ name, limit }],
      })
    ).result;
    assert.equal(refusal, { status: KvStatus.KV_INVALID, message });
  }
  assert.is(bench.submitted.length, 0);
});

test.run();
