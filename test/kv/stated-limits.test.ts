/** Sizes in docs/reference/limits.md: each is accepted, and the next is refused. The numbers are copied from the page. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER, type KvRight, KvStatus, KvV1Client } from "../../src/kv/gen/kv.ts";
import { KvClient, KvLimitError, KvRefusedError, KvTakenError } from "../../src/kv/index.ts";
import { Access } from "../../src/kv/protocol/model/access.ts";
import { RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import {
  joinQueue,
  LONG_TTL_MS,
  newId,
  newName,
  requireOk,
  times,
  watch,
} from "../faults/ageing/requests.ts";
import { failureOf, failureOfClass } from "../support/failure.ts";
import { withLocalServer } from "../support/local-server.ts";

const MIB = 1 << 20;
const DAY_MS = 86_400_000;

function withStub(use: (stub: KvV1Client, kv: KvClient) => Promise<void>): Promise<void> {
  return withLocalServer(({ addresses, kv }) => {
    const port = Number(addresses[0]!.split(":")[1]);
    const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }));
    return use(new KvV1Client(rpc), kv).finally(() => rpc.close());
  });
}

async function requireTooLarge(call: Promise<unknown>, reason: RegExp): Promise<void> {
  const { code, message } = await failureOfClass(KvRefusedError, call);
  assert.is(code, "TOO_LARGE");
  assert.match(message, reason);
}

test("a lease or lock lives for 2 s to 30 days", () =>
  withStub(async (stub) => {
    for (const [ttlMs, status] of [
      [1_999, KvStatus.KV_INVALID],
      [2_000, KvStatus.KV_OK],
      [30 * DAY_MS, KvStatus.KV_OK],
      [30 * DAY_MS + 1, KvStatus.KV_INVALID],
    ] as const) {
      const lease = await stub.leaseGrant({ lease: newId(), ttlMs, endsWithKeys: false });
      const lock = await joinQueue(stub, newName("lock"), ttlMs);
      assert.equal([lease.result.status, lock.result.status], [status, status], `${ttlMs} ms`);
    }
  }));

test("a lock has 256 holders at once", () =>
  withLocalServer(async ({ kv }) => {
    const options = { limit: 256, ttlMs: LONG_TTL_MS };
    await times(256, () => kv.lock("pool", options));
    await failureOfClass(KvTakenError, kv.lock("pool", { ...options, waitMs: 0 }));
  }));

test("a transaction has 16 branches, 1,000 checks and 2 MiB", () =>
  withLocalServer(async ({ kv }) => {
    const withBranches = async (count: number): Promise<unknown> => {
      const transaction = kv.txn();
      for (let at = 1; at < count; at++) transaction.if("missing").exists().delete("branch").else();
      return transaction.put("branch", `${count}`).commit();
    };
    await withBranches(16);
    assert.match((await failureOfClass(KvLimitError, withBranches(17))).message, /16/);
    assert.is(String((await kv.get("branch"))?.value), "16");

    const checked = kv.txn();
    for (let at = 0; at < 1_000; at++) checked.if("branch").exists();
    await checked.delete("branch").commit();
    assert.is(await kv.get("branch"), undefined);

    const withBytes = (bytes: number): Promise<unknown> =>
      kv
        .txn()
        .put("a", Buffer.alloc(MIB))
        .put("b", Buffer.alloc(bytes - MIB))
        .commit();
    // The limit includes the keys and the encoding.
    await withBytes(2 * MIB - 1_024);
    assert.match((await failureOfClass(KvLimitError, withBytes(2 * MIB))).message, /2097152/);
  }));

test("a transaction examines 10,000 keys, and spares 10,000 lock entries", () =>
  withStub(async (stub, kv) => {
    const range = { prefix: "locks/" };
    const lock = (): Promise<void> => joinQueue(stub, newName(range.prefix), LONG_TTL_MS).then(requireOk);
    const puts = kv.txn();
    for (let at = 0; at < 1_000; at++) puts.put(`old/${at}`, "");
    const { revision } = await puts.commit();
    const examine = (prefixes: readonly string[]): Promise<unknown> => {
      const transaction = kv.txn();
      for (const prefix of prefixes) transaction.if({ prefix }).isUnchangedSince(revision);
      return transaction.commit();
    };
    const spare = (): Promise<unknown> =>
      kv
        .txn()
        .deleteRange({ ...range, withoutLocks: true })
        .commit();
    for (let batch = 0; batch < 10; batch++) await times(1_000, lock);
    await spare();
    await lock();
    await requireTooLarge(spare(), /10000 lock entries/);

    // The locks have made too many changes, so the conditions must examine the keys.
    const tenTimes = Array<string>(10).fill("old/");
    await examine(tenTimes);
    await requireTooLarge(examine([...tenTimes, "old/999"]), /10000 keys/);
  }));

test("a watch request has 64 key ranges", () =>
  withStub(async (stub) => {
    requireOk(await watch(stub, 1, 0, 64));
    assert.match(String(await failureOf(watch(stub, 1, 0, 65))), /spans.*64/);
  }));

test("a call may take 240 s", () =>
  withLocalServer(async ({ addresses: servers }) => {
    const kv = new KvClient({ servers, timeoutMs: 240_000 });
    await kv.put("key", "value").finally(() => kv.close());
    assert.throws(() => new KvClient({ servers, timeoutMs: 240_001 }), /240000/);
  }));

test("permissions have 1,024 rules and 60,000 bytes", () => {
  const statusOf = (count: number, nameBytes: number): KvStatus => {
    const rule = { denied: false, may: KV_MAY_ADMINISTER, start: Buffer.of(), end: Buffer.of() };
    const granted = Array.from(
      { length: count },
      (_, at): KvRight => ({ ...rule, who: `user:${at}`.padEnd(nameBytes, "x") }),
    );
    return new Access().change({ granted, revoked: [] }).status;
  };
  assert.equal([statusOf(1_024, 12), statusOf(1_025, 12)], [KvStatus.KV_OK, KvStatus.KV_TOO_LARGE]);
  // The list takes 12 bytes, and each of these rules 80.
  assert.equal([statusOf(749, 60), statusOf(750, 60)], [KvStatus.KV_OK, KvStatus.KV_TOO_LARGE]);
});

test.run();
