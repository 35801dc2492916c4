/** Uses what is new in `sundial-kv`. */
import assert from "node:assert/strict";
import {
  CertificateError,
  certificates,
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KvAccess,
  type KvAccessChange,
  type KvAccessOk,
  type KvChange,
  type KvClient,
  KvConditionsError,
  type KvCountOptions,
  KvDeniedError,
  type KvHolder,
  type KvKeyCondition,
  type KvKeyEntry,
  type KvKeyList,
  type KvLease,
  type KvLeaseOptions,
  type KvLeaseState,
  type KvLeases,
  type KvLimit,
  type KvListOptions,
  type KvLock,
  type KvLockOptions,
  KvLostError,
  type KvPutOptions,
  type KvRangeCondition,
  type KvRight,
  type KvSettingChanges,
  type KvSettings,
  type KvSpanOptions,
  KvTakenError,
  type KvTransaction,
  type KvTransactionOutcome,
  type KvTransactionRange,
  type KvWatchOptions,
  type TransportFactory,
} from "sundial-kv";

const SHOP: KvSpanOptions = { prefix: "shop/" };

export async function useNewStore(kv: KvClient): Promise<void> {
  const revision = await transact(kv);
  await list(kv);
  await watch(kv, revision);
  await lease(kv);
  await lock(kv);
  await administer(kv, revision);
}

async function transact(kv: KvClient): Promise<number> {
  const empty: KvRangeCondition<KvTransaction> = kv.txn().if(SHOP);
  const missing: KvKeyCondition<KvTransaction> = empty.isEmpty().and("shop/stock");
  const opened: KvTransactionOutcome<0, [number, Buffer]> = await missing
    .isMissing()
    .put("shop/name", "Ann's")
    .add("shop/stock", 5)
    .putNumbered("shop/orders/", "first")
    .commit();
  assert.equal(opened.results[0], 5);
  assert.match(opened.results[1].toString(), /^shop\/orders\/[0-9a-f]{16}$/);

  const sold = await kv.txn().if("shop/stock").isAtLeast(6).delete("shop/name").else().range(SHOP).commit();
  assert.ok(sold.branch === 1);
  const range: KvTransactionRange = sold.results[0];
  assert.deepEqual([range.pairs.length, range.more], [3, false]);
  await assert.rejects(kv.txn().if("shop/name").is("Bob's").commit(), KvConditionsError);
  assert.equal(await kv.add("shop/stock", -1), 4);
  return opened.revision;
}

async function list(kv: KvClient): Promise<void> {
  const levels: KvListOptions = { ...SHOP, separator: "/", reverse: true };
  const pages: AsyncIterable<KvKeyList> = kv.list(levels);
  const found: KvKeyEntry[] = [];
  for await (const { entries } of pages) found.push(...entries);
  assert.deepEqual(
    found.map(({ key, isLevel }) => `${key} ${isLevel}`),
    ["shop/stock false", "shop/orders/ true", "shop/name false"],
  );
  const counted: KvCountOptions = { ...SHOP, serializable: true };
  assert.equal(await kv.count(counted), 3);
  assert.equal(await kv.deleteRange(SHOP), 3);
}

async function watch(kv: KvClient, from: number): Promise<void> {
  const options: KvWatchOptions = { key: "shop/stock", from };
  const changes: KvChange[] = [];
  for await (const change of kv.watch(options)) if (changes.push(change) === 3) break;
  assert.deepEqual(
    changes.map(({ kind, value }) => `${kind} ${value}`),
    ["put 5", "put 4", "delete "],
  );
}

async function lease(kv: KvClient): Promise<void> {
  const leases: KvLeases = kv.leases;
  const options: KvLeaseOptions = { keepAlive: true, endsWithKeys: false };
  const granted: KvLease = await leases.grant(60_000, options);
  const leased: KvPutOptions = { lease: granted };
  await kv.put("web/1", "here", leased);
  assert.equal(await leases.renew(granted.id), 60_000);
  const states: KvLeaseState[] = [];
  for await (const state of leases.list()) states.push(state);
  assert.deepEqual(
    states.map(({ id, ttlMs, keys }) => [id, ttlMs, keys]),
    [[granted.id, 60_000, 1]],
  );
  await granted.end();
  assert.deepEqual([await kv.get("web/1"), await leases.revoke(granted.id)], [undefined, undefined]);
  assert.equal(new KvLostError("too late").code, "GONE");
}

async function lock(kv: KvClient): Promise<void> {
  const options: KvLockOptions = { ttlMs: 60_000, value: "me" };
  const held: KvLock = await kv.lock("jobs", options);
  await kv.txn().if(held.place).exists().put("report", "ready").commit();
  await assert.rejects(kv.lock("jobs", { waitMs: 0 }), KvTakenError);
  const expected: KvHolder = { ticket: held.ticket, value: Buffer.from("me") };
  for await (const holder of kv.holders("jobs")) {
    assert.deepEqual(holder, expected);
    break;
  }
  await held.release();
  assert.ok(await kv.withLock("jobs", async (next) => next.isHeld && next.ticket > held.ticket, options));
}

async function administer(kv: KvClient, revision: number): Promise<void> {
  assert.equal(await kv.compact(revision), revision);
  const changes: KvSettingChanges = { quotaBytes: 2 ** 30, historyMs: null };
  await kv.changeSettings(changes);
  const settings: KvSettings = await kv.settings();
  const quota: KvLimit = settings.quotaBytes;
  assert.deepEqual([quota.limit, quota.isDefault], [2 ** 30, false]);

  assert.throws((): TransportFactory => certificates("no-such-directory"), CertificateError);
  assert.ok(kv.access instanceof KvAccess);
  const none: KvAccessOk = await kv.access.list();
  assert.deepEqual(none, { rightsVersion: 0, rights: [] });
}

/** Compiled, and not run: it takes a certificate. */
export async function grant(kv: KvClient): Promise<void> {
  const all = { denied: false, start: Buffer.alloc(0), end: Buffer.alloc(0) };
  const admin: KvRight = { ...all, who: "user:alice", may: KV_MAY_ADMINISTER };
  const change: KvAccessChange = {
    granted: [admin, { ...all, who: "group:dev", may: KV_MAY_READ | KV_MAY_WRITE }],
  };
  await kv.access.change(change);
  await assert.rejects(kv.get("report"), KvDeniedError);
}
