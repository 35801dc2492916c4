// test-computes
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KeyedMutex } from "../../../src/base/task-chain.ts";
import { transactionAnswers } from "../../../src/kv/etcd/transactions.ts";
import type { TxnRequest } from "../../../src/kv/gen/etcd.ts";
import { KvRelation, type KvTxnResult } from "../../../src/kv/gen/kv.ts";
import { LeaseTable } from "../../../src/kv/native/state/leases.ts";
import { decideTransaction } from "../../../src/kv/native/state/transactions.ts";
import { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { carryOut } from "../../../src/kv/protocol/model/decision.ts";
import type { CallContext } from "../../../src/oncrpc/procedure.ts";
import { MemoryRecordStore } from "../../support/memory-record-store.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { firstSeed } from "../../support/seeds.ts";
import { type BranchText, type CheckText, type OpText, txnArgs } from "../../support/transactions.ts";
import { B, firstTurn, T } from "../../system/behaviour/caller.ts";
import { inProcess } from "./support.ts";

/** On both sides of the reserved prefix. */
const KEYS = ["A", "B", "C", "a", "b", "c"];
const ROUNDS = Number(process.env["SUNDIAL_ROUNDS"] ?? 400);

function drawer(seed: number) {
  const random = seededRandom(seed);
  const below = (count: number) => Math.floor(random() * count);
  const one = <T>(items: readonly T[]) => items[below(items.length)]!;
  const some = <T>(least: number, most: number, make: () => T) =>
    Array.from({ length: least + below(most - least + 1) }, make);
  const span = () => ({ key: one(["", "A", "B", "a"]), end: one(["C", "b", "z", "z"]) });
  const put = (): OpText => ({ kind: "KV_OP_PUT", key: one(KEYS), value: one(["1", "2", "3", "x"]) });
  const remove = (): OpText => ({ kind: "KV_OP_DELETE", key: one(KEYS) });
  const anyOp = () =>
    one<OpText>([
      put(),
      put(),
      remove(),
      { kind: "KV_OP_GET", key: one(KEYS) },
      { kind: "KV_OP_ADD", key: one(KEYS), number: below(3) },
      { kind: "KV_OP_RANGE", ...span(), number: below(3) },
      { kind: "KV_OP_DELETE_SPAN", ...span(), number: below(3) },
    ]);
  const anyCheck = (): CheckText => ({
    relation: one(Object.keys(KvRelation) as (keyof typeof KvRelation)[]),
    ...one<CheckText>([
      { field: one(["KV_KEY_VERSION", "KV_NUMBER"]), key: one(KEYS), number: below(3) },
      { field: "KV_KEY_VERSION", relation: "KV_EQUAL", key: one(KEYS), number: below(3) },
      { field: one(["KV_MOD_REVISION", "KV_CREATE_REVISION"]), relation: "KV_EQUAL", key: one(KEYS) },
      { field: "KV_VALUE", key: one(KEYS), value: "2" },
      { field: "KV_SPAN_COUNT", ...span(), number: below(5) },
      { field: "KV_SPAN_COUNT", ...span(), number: below(5) },
      { field: "KV_SPAN_CHANGE", ...span(), relation: one(["KV_AT_MOST", "KV_GREATER"]) },
    ]),
  });
  return {
    branches: (): BranchText[] =>
      some(1, 3, () => ({ checks: some(0, 1, anyCheck), ops: some(1, 3, anyOp) })),
    rival: (): BranchText[] => [{ ops: some(1, 3, one([put, put, remove])) }],
  };
}

/** Revisions differ between the engines, so "changed since" means since the present of each. */
const since = (branches: BranchText[], number: number): BranchText[] =>
  branches.map((branch) => ({
    ...branch,
    checks: (branch.checks ?? []).map((one) => (one.field === "KV_SPAN_CHANGE" ? { ...one, number } : one)),
  }));

const shown = (result: KvTxnResult) =>
  "ok" in result
    ? [
        result.ok.branch,
        result.ok.results.map(({ pairs, ...rest }) => [
          rest,
          pairs.map(({ key, value, keyVersion }) => `${T(key)}=${T(value)}#${keyVersion}`),
        ]),
      ]
    : result;

testWithEtcd(
  "with a rival's write between its read and its commit, a transaction comes to what it does after that write in Sundial's store",
  {},
  ({ urls }) =>
    inProcess(urls, async ({ etcd, writer }) => {
      const { txn } = transactionAnswers({
        ...writer(),
        mutex: { take: (_: unknown, work: () => unknown) => work() } as KeyedMutex,
      });
      const model = {
        store: MvccStore.open(new MemoryRecordStore()),
        leases: new LeaseTable(),
        logTimeMs: 0,
        featureLevel: FEATURE_LEVEL,
      };
      const seed = firstSeed(1);
      const onBoth = async (branches: BranchText[]) => {
        const args = { ...txnArgs(since(branches, Number(etcd.header.revision))), ...firstTurn() };
        const modelArgs = txnArgs(since(branches, model.store.revision));
        const result = await txn(args, etcd.newCall(), { argBytes: B("") } as unknown as CallContext);
        assert.equal(
          shown(result),
          shown(carryOut(decideTransaction(model, modelArgs))),
          `seed ${seed}: ${JSON.stringify(branches)}`,
        );
      };
      const draw = drawer(seed);
      let [isArmed, rivals] = [false, 0];
      const ask = etcd.ask.bind(etcd);
      etcd.ask = async (call, manner, method, request) => {
        // With the session's record alone it changes nothing, and takes effect where it has read.
        if (isArmed && manner === "conditional" && (request as TxnRequest).success!.length > 1) {
          isArmed = false;
          rivals += 1;
          await onBoth(draw.rival());
          // A retry is planned differently, so it needs rivals too.
          isArmed = rivals % 3 !== 0;
        }
        return ask(call, manner, method, request);
      };
      for (let round = 0; round < ROUNDS; round++) {
        isArmed = false;
        await onBoth([{ ops: [{ kind: "KV_OP_RANGE" }] }]);
        isArmed = true;
        await onBoth(draw.branches());
      }
      assert.ok(rivals > ROUNDS / 3);
    }),
);

test.run();
