// test-mostly-waits
// test-limit-ms: 300000
/** Locks stay exclusive when etcd is restored from a backup. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { epochRecordAt, evidenceOfRestore } from "../../../src/kv/etcd/epoch-record.ts";
import { LockWaiters } from "../../../src/kv/etcd/lock-waiters.ts";
import { lockAnswers } from "../../../src/kv/etcd/locks.ts";
import type { KvLockOk } from "../../../src/kv/gen/kv.ts";
import type { CallContext } from "../../../src/oncrpc/procedure.ts";
import { eventually } from "../../support/eventually.ts";
import { type RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import { assertStatus, B, Caller, firstTurn, granted, T } from "../../system/behaviour/caller.ts";
import { inProcess } from "./support.ts";

const PATIENT = "--request-timeout-ms=60000";

/** Returns the id of a key's lease in hex, and the lease's TTL in seconds. */
async function leaseOf(etcd: RealEtcd, key: string): Promise<{ id: string; ttl: number }> {
  const id = BigInt(/"Lease" : (\d+)/.exec(await etcd.ctl("get", key, "-wfields"))![1]!).toString(16);
  return { id, ttl: Number(/TTL\((\d+)s\)/.exec(await etcd.ctl("lease", "timetolive", id))![1]) };
}

test("a restore shows as fewer Raft entries than revisions since the epoch record, or as another cluster id", () => {
  const record = { value: epochRecordAt({ cluster: 7, revision: 49, raftIndex: 100 }), modRevision: 50 };
  const evidence = (revision: number, raftIndex: number | undefined, cluster = 7) =>
    evidenceOfRestore(record, { cluster, revision, raftIndex });
  assert.equal(
    [evidence(50, 101), evidence(60, 111), evidence(60, undefined)],
    [undefined, undefined, undefined],
  );
  assert.match(evidence(60, 110)!, "needs at least 111");
  assert.match(evidence(60, undefined, 8)!, "another id");
  assert.is(evidenceOfRestore(undefined, { cluster: 7, revision: 5, raftIndex: 4 }), undefined);
  assert.ok(evidenceOfRestore(undefined, { cluster: 7, revision: 6, raftIndex: 4 }));
  assert.ok(evidenceOfRestore({ ...record, value: B("text") }, { cluster: 7, revision: 50, raftIndex: 101 }));
});

testWithEtcd("a gateway that starts after a restore grants no lock", {}, async (etcd) => {
  const first = await etcd.gateway([PATIENT]);
  const before = new Caller(first.stub);
  const saved = granted(await before.lock("saved", { ttlMs: 600_000 }));
  const savedWaiter = granted(await before.lock("saved", { ttlMs: 600_000 }));
  assert.equal([saved.held, saved.validMs], [true, 60_000]);
  assert.is(granted(await before.lockWait(saved.place, 0)).validMs, 60_000);
  const abandoned = granted(await before.lock("abandoned", { ttlMs: 600_000 }));
  const snapshot = await etcd.backUp();
  assert.ok(granted(await before.lock("job")).held);
  first.program.process.kill("SIGKILL");
  await etcd.restore(snapshot);
  // Other clients take the revision beyond its old value.
  for (let writes = 0; writes < 5; writes++)
    await eventually("etcd accepts a write", () => etcd.ctl("put", "k", "v"));

  const gateway = await etcd.gateway([PATIENT]);
  await gateway.says(/no lock is granted for 60 seconds/);
  const caller = new Caller(gateway.stub);
  assertStatus(await caller.lock("job", { onlyIfFree: true }), "KV_CONFLICT", /restored/);
  const waiter = granted(await caller.lock("job"));
  assert.not.ok(waiter.held);
  const other = new Caller((await etcd.gateway([PATIENT])).stub);
  const second = granted(await other.lock("job"));
  assert.equal(T(second.behind), T(waiter.place));
  assert.not.ok(granted(await other.lock("another job")).held);

  // Entries from the backup are void, and expire with the grace period instead of their own TTL.
  for (const { place } of [savedWaiter, saved]) {
    assertStatus(await caller.lockWait(place, 0), "KV_GONE", /restored/);
    assert.ok((await leaseOf(etcd, T(place))).ttl <= 63);
  }
  await eventually(
    "an entry without an owner is shortened too",
    async () => (await leaseOf(etcd, T(abandoned.place))).ttl <= 63 || undefined,
  );
  const barrier = await leaseOf(etcd, T(waiter.behind));
  assert.ok(barrier.ttl > 1 && barrier.ttl <= 63);

  // End the grace period early, as its leases would after a minute.
  for (const { id } of [barrier, await leaseOf(etcd, "__sundial/grace")])
    await etcd.ctl("lease", "revoke", id);
  const later = await etcd.gateway([PATIENT]);
  assert.ok(granted(await new Caller(later.stub).lockWait(waiter.place, 0)).held);
  assert.not.match(later.program.stderr(), "restored");
});

testWithEtcd("a restart and a defragmentation are not taken for a restore", {}, async (etcd) => {
  const running = await etcd.gateway([PATIENT]);
  const { place, revision } = granted(await new Caller(running.stub).lock("job"));
  for (const command of [`compact --physical ${revision}`, "defrag"]) await etcd.ctl(...command.split(" "));
  await etcd.kill(0);
  etcd.startMember(0);
  for (const { stub } of [running, await etcd.gateway([PATIENT])])
    assert.ok(granted(await new Caller(stub).lockWait(place, 0)).held);
  assert.not.match(etcd.said, "restored");
});

testWithEtcd("behind a distant proxy, a request for a lock checks for a restore once", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd } = parts;
    const { lock } = lockAnswers(parts.writer(), new LockWaiters(parts));
    const take = async (name: string): Promise<KvLockOk> => {
      const args = { ...firstTurn(), name: B(name), value: B(""), ttlMs: 60_000, onlyIfFree: true };
      return granted(await lock(args, etcd.newCall(), { argBytes: B("") } as unknown as CallContext));
    };
    await take("first");
    let period = 1_000;
    Object.defineProperties(etcd, { hasProxy: { value: true }, period: { get: () => period++ } });
    let checks = 0;
    const ask = etcd.ask.bind(etcd);
    etcd.ask = (call, requestKind, method, request) => {
      if (method.name === "Status") checks += 1;
      return ask(call, requestKind, method, request);
    };
    assert.ok((await take("second")).held);
    assert.is(checks, 1);
  }),
);

test.run();
