import type { KvLockArgs, KvPutArgs, KvTxnArgs } from "../../gen/kv.ts";
import { KvOpKind } from "../../gen/kv.ts";
import { failedChecks } from "../../protocol/model/checks.ts";
import { Draft, TransactionRefusal } from "../../protocol/model/draft.ts";
import { runOperations } from "../../protocol/model/operations.ts";
import type { KeyChange } from "../../protocol/model/pairs.ts";
import type { ArgsOf, WriteName } from "../../protocol/procedures.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { LeasedState } from "./leases.ts";
import { PLACE_BYTES_MAX } from "./limits.ts";
import { decidingKeys, mayGetTooMuch } from "./needed-values.ts";
import { StoreNow } from "./store-views.ts";

/**
 * Returns whether a full store should accept a write because it may help to free space. That applies to a small lock
 * request, since a cleanup job may run under a lock, and to a write that currently removes more bytes than it adds.
 * A series never does, but a client sends the puts of a refused series one by one.
 * @throws RecordsNeeded
 */
export function isWayOut(state: LeasedState, name: WriteName, args: ArgsOf<WriteName>): boolean {
  const { store } = state;
  if (name === "lock" || name === "lockWithLimit") {
    const { name: lock, value } = args as KvLockArgs;
    return lock.length + value.length <= PLACE_BYTES_MAX;
  }
  if (name === "txn") return store.cold.attempt(() => isShrinking(state, args as KvTxnArgs));
  if (name !== "put") return false;
  const { key, value } = args as KvPutArgs;
  return store.cold.attempt(() => growthOf(store, { at: store.locate(key), value }) < 0);
}

function isShrinking(state: LeasedState, { branches }: KvTxnArgs): boolean {
  try {
    const now = new StoreNow(state);
    now.expectValues(() => branches.flatMap((branch) => decidingKeys(state.store, branch)));
    const draft = new Draft(now);
    const ops = branches[failedChecks(now, branches).length]?.ops ?? [];
    const needsGets = mayGetTooMuch(state.store, ops);
    runOperations(
      draft,
      ops.filter(({ kind }) => kind !== KvOpKind.KV_OP_RANGE && (kind !== KvOpKind.KV_OP_GET || needsGets)),
    );
    const changes = draft.changes();
    state.store.changes.expect(() => changes.map(({ at }) => state.store.recordAt(at)));
    return changes.reduce((sum, change) => sum + growthOf(state.store, change), 0) < 0;
  } catch (error) {
    if (error instanceof TransactionRefusal) return false;
    throw error;
  }
}

function growthOf(store: MvccStore, { at, value }: KeyChange): number {
  const record = store.recordAt(at);
  const before = record === 0 ? 0 : at.key.length + store.changes.glance(record).value.length;
  return (value === null ? 0 : at.key.length + value.length) - before;
}
