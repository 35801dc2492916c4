// test-mostly-waits
/** Writes and locks that compete for keys, or for etcd's resources. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdCall } from "../../../src/kv/etcd/etcd-call.ts";
import { LockWaiters } from "../../../src/kv/etcd/lock-waiters.ts";
import { lockAnswers } from "../../../src/kv/etcd/locks.ts";
import { OwnLeases } from "../../../src/kv/etcd/own-leases.ts";
import { TXN } from "../../../src/kv/etcd/protocol.ts";
import { transactionAnswers } from "../../../src/kv/etcd/transactions.ts";
import { placeOf } from "../../../src/kv/protocol/lease.ts";
import type { CallContext } from "../../../src/oncrpc/procedure.ts";
import { eventually } from "../../support/eventually.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { txnArgs } from "../../support/transactions.ts";
import { assertStatus, B, firstTurn, granted, T, under } from "../../system/behaviour/caller.ts";
import { inProcess, numbered } from "./support.ts";

testWithEtcd("a write finishes although another gateway tries to overtake every commit", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd, random, reader } = parts;
    const leases = new OwnLeases(etcd, random);
    const grant = leases.grant.bind(leases);
    // A claim must end by its release, however slow the machine is.
    leases.grant = (call, kind) => grant(call, kind, 600_000);
    const add = async (call: EtcdCall): Promise<void> => {
      const { txn } = transactionAnswers({ ...parts.writer(), leases });
      const args = { ...txnArgs([{ ops: [{ kind: "KV_OP_ADD", key: "n", number: 1 }] }]), ...firstTurn() };
      granted(await txn(args, call, { argBytes: B("") } as unknown as CallContext));
    };
    const rivals: Promise<void>[] = [];
    const distant = new EtcdCall({ ...etcd.clock, nowMs: () => rivals.length * 60_000 }, 600_000);
    let onRivalAttempt = (): void => {};
    const ask = etcd.ask.bind(etcd);
    etcd.ask = async (call, requestKind, method, request) => {
      if (call === distant && requestKind === "conditional")
        await new Promise<void>((resolve) => {
          onRivalAttempt = resolve;
          rivals.push(add(etcd.newCall()));
        });
      const response = await ask(call, requestKind, method, request);
      if (requestKind === "conditional") onRivalAttempt();
      return response;
    };
    await add(distant);
    await Promise.all(rivals);
    assert.is(T((await reader().get(B("n")))!.value), String(rivals.length + 1));
  }),
);

testWithEtcd("reads adapt to a low --max-txn-ops", { flags: ["--max-txn-ops=20"] }, ({ urls }) =>
  inProcess(urls, async ({ fill, reader }) => {
    const keys = numbered("k/", 110);
    await fill([keys[70]!]);
    const responses = await reader().read(keys.map((key) => ({ key: B(key) })));
    assert.equal([responses.length, responses.findIndex(({ range }) => range!.count === "1")], [110, 70]);
  }),
);

testWithEtcd("a waiter notices its turn while its watch is waiting for a stream", {}, ({ urls }) =>
  inProcess(urls, async (parts) => {
    const { etcd, fill } = parts;
    const withFailover = etcd.withFailover.bind(etcd);
    etcd.withFailover = (call, requestKind, attempt) =>
      requestKind === "lockWatch" ? new Promise(() => {}) : withFailover(call, requestKind, attempt);
    const behind = placeOf(B("job"), 1);
    await fill([T(behind)]);
    const standing = {
      place: placeOf(B("job"), 2),
      behind,
      ticket: 2,
      held: false,
      validMs: 600_000,
      revision: 2,
    };
    const { outdated } = new LockWaiters(parts).add(standing, "1");
    await etcd.ask(etcd.newCall(), "once", TXN, { success: [{ deleteRange: { key: behind } }] });
    await eventually("the waiter wakes", () => outdated.signal.aborted || undefined);
  }),
);

testWithEtcd(
  "a lock and a numbered put of the same name get different keys, whichever overtakes the other",
  {},
  ({ urls }) =>
    inProcess(urls, async (parts) => {
      const { etcd, writer: gateway } = parts;
      const context = { argBytes: B("") } as unknown as CallContext;
      const lock = async (name: string) => {
        const args = { name: B(name), value: B(""), ttlMs: 600_000, onlyIfFree: false, ...firstTurn() };
        return lockAnswers(gateway(), new LockWaiters(parts)).lock(args, etcd.newCall(), context);
      };
      const put = async (name: string) => {
        const args = {
          ...txnArgs([{ ops: [{ kind: "KV_OP_PUT_NUMBERED", key: `${name}/` }] }]),
          ...firstTurn(),
        };
        return transactionAnswers(gateway()).txn(args, etcd.newCall(), context);
      };
      const ask = etcd.ask.bind(etcd);
      for (const [name, slow, fast] of [
        ["a", lock, put],
        ["b", put, lock],
      ] as const) {
        etcd.ask = async (call, requestKind, method, request) => {
          if (requestKind === "conditional") {
            etcd.ask = ask;
            assertStatus(await fast(name), "KV_OK");
          }
          return ask(call, requestKind, method, request);
        };
        assertStatus(await slow(name), "KV_OK");
        assert.is(await parts.reader().count(under(`${name}/`)), 2);
      }
    }),
);

test.run();
