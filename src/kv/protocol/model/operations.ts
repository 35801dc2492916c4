/**
 * The store's semantics, which the native engine and the etcd gateway share: transactions, permissions, listings, locks
 * and watch filters. Start reading at `Operations`, which runs a transaction's branch on a `Draft` after `checks.ts`
 * has chosen the branch.
 */

import {
  KV_ITEM_MAX,
  KV_OPS_MAX,
  KV_RANGE_MAX,
  KV_VALUE_MAX,
  type KvOp,
  KvOpKind,
  type KvOpResult,
  type KvPair,
  KvStatus,
} from "../../gen/kv.ts";
import { sparesLocks } from "../transaction.ts";
import { decimalOf, sumOf } from "./decimal.ts";
import { type Draft, SAME_LEASE, THIS_REVISION, TransactionRefusal } from "./draft.ts";

/** The encoding overhead of a pair in a response, beyond its key and value. */
export const PAIR_BYTES = 40;

/** The bytes that remain for pairs in a reply. The first pair always fits. */
class ReplyBudget {
  bytes: number = KV_VALUE_MAX;

  /** An upper bound on the number of pairs that still fit. It is always at least 1. */
  get pairsMax(): number {
    return Math.max(1, Math.ceil(this.bytes / PAIR_BYTES));
  }

  get isFull(): boolean {
    return this.bytes <= 0;
  }

  /** Reserves space for a pair. Returns false if it does not fit, after which no other pair fits either. */
  take({ key, value }: KvPair): boolean {
    const taken = key.length + value.length + PAIR_BYTES;
    const fits = taken <= this.bytes || this.bytes === KV_VALUE_MAX;
    this.bytes = fits ? this.bytes - taken : 0;
    return fits;
  }
}

/** Carries out the operations of one branch on a draft. */
export class Operations {
  private readonly draft: Draft;
  private readonly budgets = { get: new ReplyBudget(), range: new ReplyBudget() };

  constructor(draft: Draft) {
    this.draft = draft;
  }

  /**
   * Runs one operation. It reads before it changes any key, so it can be repeated if a read is interrupted.
   * @throws TransactionRefusal if the operation is invalid or exceeds a limit
   */
  run(op: KvOp): KvOpResult {
    const { bytes } = this.budgets.range;
    try {
      return runOne(this.draft, op, this.budgets);
    } catch (error) {
      this.budgets.range.bytes = bytes;
      throw error;
    }
  }
}

/** Runs a branch's operations in order. Throws a `TransactionRefusal` if one is invalid or exceeds a limit. */
export function runOperations(draft: Draft, ops: readonly KvOp[]): KvOpResult[] {
  const operations = new Operations(draft);
  return ops.map((op) => operations.run(op));
}

const NOTHING: KvOpResult = { pairs: [], more: false, number: 0 };

function runOne(
  draft: Draft,
  op: KvOp,
  budgets: { readonly get: ReplyBudget; readonly range: ReplyBudget },
): KvOpResult {
  const { kind, key, number } = op;
  switch (kind) {
    case KvOpKind.KV_OP_PUT:
      draft.put(key, op.value, isNone(op.lease) ? undefined : op.lease);
      return NOTHING;
    case KvOpKind.KV_OP_PUT_KEEP_LEASE:
      draft.put(key, op.value, SAME_LEASE);
      return NOTHING;
    case KvOpKind.KV_OP_PUT_NUMBERED:
      return {
        ...NOTHING,
        number: draft.putNumbered(key, op.value, isNone(op.lease) ? undefined : op.lease),
      };
    case KvOpKind.KV_OP_GET:
      return get(draft, key, budgets.get);
    case KvOpKind.KV_OP_RANGE: {
      const limit = Math.min(number || KV_RANGE_MAX, KV_RANGE_MAX, budgets.range.pairsMax);
      const { keys, more } = draft.keys({ start: key, end: op.end }, limit);
      return readAll(draft, keys, more, budgets.range);
    }
    case KvOpKind.KV_OP_DELETE:
      return { ...NOTHING, number: draft.delete(key) ? 1 : 0 };
    case KvOpKind.KV_OP_DELETE_SPAN:
      return deleteSpan(draft, op);
    case KvOpKind.KV_OP_ADD: {
      const before = decimalOf(draft.get(key), key);
      const sum = sumOf(before, number, key);
      if (number !== 0) draft.put(key, Buffer.from(String(sum)), SAME_LEASE);
      return { ...NOTHING, number: sum };
    }
    case KvOpKind.KV_OP_NONE:
      throw new TransactionRefusal(KvStatus.KV_INVALID, "an operation has no kind");
  }
}

function isNone(lease: Uint8Array): boolean {
  for (let at = 0; at < lease.length; at++) if (lease[at] !== 0) return false;
  return true;
}

function deleteSpan(draft: Draft, op: KvOp): KvOpResult {
  const { key, end, number } = op;
  const limit = number === 0 ? KV_OPS_MAX : Math.min(number, KV_OPS_MAX);
  const { keys, more } = draft.keys({ start: key, end }, limit, sparesLocks(op));
  if (more && number === 0)
    throw new TransactionRefusal(
      KvStatus.KV_TOO_LARGE,
      `there are more than ${KV_OPS_MAX} keys to delete: ask for that many at a time`,
    );
  let bytes = 0;
  for (const [deleted, one] of keys.entries()) {
    bytes += one.length;
    // If the deletion has a limit, stop early when its keys get too large for one revision. The caller asks again for
    // the rest.
    if (number !== 0 && bytes > KV_ITEM_MAX) return { pairs: [], more: true, number: deleted };
    draft.delete(one);
  }
  return { pairs: [], more, number: keys.length };
}

function get(draft: Draft, key: Uint8Array, budget: ReplyBudget): KvOpResult {
  const pair = draft.get(key);
  if (pair === undefined) return NOTHING;
  if (budget.take(pair)) return { ...NOTHING, pairs: [pair] };
  throw new TransactionRefusal(
    KvStatus.KV_TOO_LARGE,
    `the values that are read have more than ${KV_VALUE_MAX} bytes: read some of them by themselves`,
  );
}

function readAll(draft: Draft, keys: readonly Uint8Array[], more: boolean, budget: ReplyBudget): KvOpResult {
  const pairs: KvPair[] = [];
  for (const key of keys) {
    // Do not read a value that cannot fit, because every server is blocked while it applies the transaction.
    const pair = budget.isFull ? undefined : draft.get(key)!;
    if (pair === undefined || !budget.take(pair)) return { ...NOTHING, pairs, more: true };
    pairs.push(pair);
  }
  return { ...NOTHING, pairs, more };
}

/** Replaces the placeholder `THIS_REVISION` in a result with the transaction's actual revision. */
export function withRevision(result: KvOpResult, revision: number): KvOpResult {
  if (!result.pairs.some(({ modRevision }) => modRevision === THIS_REVISION)) return result;
  const pairs = result.pairs.map((pair) => {
    const { createRevision, modRevision } = pair;
    if (modRevision !== THIS_REVISION) return pair;
    const created = createRevision === THIS_REVISION ? revision : createRevision;
    return { ...pair, modRevision: revision, createRevision: created };
  });
  return { ...result, pairs };
}
