import { test } from "uvu";
import * as assert from "uvu/assert";
import { timedOut } from "../../../src/kv/etcd/errors.ts";
import { LockWaiters } from "../../../src/kv/etcd/lock-waiters.ts";
import type { KvLockOk } from "../../../src/kv/gen/kv.ts";
import { keyValue, LOCK_LEASE, REVISION, rangeOf, scriptedEtcd } from "./scripted-etcd.ts";

const place: Uint8Array = Buffer.from("job/0000000000000003");
const AHEAD = "job/0000000000000002";
const behind: Uint8Array = Buffer.from(AHEAD);
const STANDING = { place, behind, held: false, validMs: 60_000, revision: REVISION } as KvLockOk;

test("a waiter is woken and forgotten if its watch cannot be opened", async () => {
  const parts = scriptedEtcd();
  parts.etcd.withFailover = () => Promise.reject(timedOut("etcd"));
  const waiters = new LockWaiters(parts);
  const { outdated } = waiters.add(STANDING, String(LOCK_LEASE));
  await parts.time.advance(0);
  assert.equal([outdated.signal.aborted, waiters.find(place)], [true, undefined]);
});

test("a waiter that has no watch yet is woken once its predecessor cannot be read", async () => {
  let isReachable = true;
  const parts = scriptedEtcd(() => {
    if (!isReachable) throw timedOut("etcd");
    return rangeOf([keyValue(AHEAD, { lease: LOCK_LEASE })]);
  });
  const { outdated } = new LockWaiters(parts).add(STANDING, String(LOCK_LEASE));
  await parts.time.advance(1_000);
  assert.not.ok(outdated.signal.aborted);
  isReachable = false;
  await parts.time.advance(1_000);
  assert.ok(outdated.signal.aborted);
});

for (const limit of [1, 2])
  test(`a waiter with a limit of ${limit} that has no watch yet is woken when its own entry is deleted`, async () => {
    let isDeleted = false;
    const parts = scriptedEtcd(({ key }) => {
      if (!Buffer.from(key!).equals(place)) return rangeOf([keyValue(AHEAD, { lease: LOCK_LEASE })]);
      return rangeOf(isDeleted ? [] : [keyValue(String(place), { lease: LOCK_LEASE })]);
    });
    const { outdated } = new LockWaiters(parts).add(STANDING, String(LOCK_LEASE), limit);
    await parts.time.advance(1_000);
    assert.not.ok(outdated.signal.aborted);
    isDeleted = true;
    await parts.time.advance(1_000);
    assert.ok(outdated.signal.aborted);
  });

test.run();
