/**
 * The client's operations on keys: transactions, paged listings, history, and their result types. Start reading at
 * `KvTransaction` for writes, and at `lists.ts` for reads.
 *
 * Tested in `test/kv/client/keys/transactions.test.ts`.
 */

import { kindOf } from "../../../base/options.ts";
import {
  KV_BRANCHES_MAX,
  KV_ITEM_MAX,
  KV_KEY_MAX,
  KV_OPS_MAX,
  KV_SPARE_LOCKS,
  type KvBranch,
  type KvCheck,
  type KvOp,
  KvOpKind,
  type KvOpResult,
  type KvTxnOk,
} from "../../gen/kv.ts";
import { numberedKey } from "../../protocol/transaction.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvCallOptions, KvPutOptions, KvRangeOptions } from "../arguments/call-options.ts";
import { type KvBytes, keyBytes, valueBytes } from "../arguments/key-value-bytes.ts";
import {
  CALL_OPTIONS,
  checkExtraArgument,
  type KnownOptions,
  knownOptions,
  LOCK_FILTER_NAMES,
  SPAN_NAMES,
  SPAN_OPTIONS,
} from "../arguments/known-options.ts";
import { boundsOf, includesLocks, limitOf, limitsOf } from "../arguments/read-arguments.ts";
import { KvLimitError, KvUncertainError } from "../errors.ts";
import { leaseBytes } from "../locks/lease-id.ts";
import type { KvInput } from "./codecs.ts";
import { KvKeyCondition, KvRangeCondition, wholeNumber } from "./conditions.ts";
import { sendRequiringKeptKeys } from "./kept-leases.ts";
import { type KvPair, ownBytes, type TakeBytes } from "./results.ts";
import { type Scope, WHOLE_STORE } from "./scope.ts";

/** A key range: either all keys with `prefix`, or the keys from `start` (inclusive) to `end` (exclusive). */
export type KvSpanOptions = Pick<KvRangeOptions, "prefix" | "start" | "end">;

const RANGE_IN_TRANSACTION_OPTIONS: KnownOptions = knownOptions<
  KvSpanOptions & Pick<KvRangeOptions, "limit">
>({ ...SPAN_NAMES, limit: "value" });

/** A key range to delete. The entries of locks remain, unless `withLocks` is set. */
export type KvDeleteRangeOptions = Pick<
  KvRangeOptions,
  "prefix" | "start" | "end" | "withLocks" | "withoutLocks"
>;

export const DELETED_SPAN_OPTIONS: KnownOptions = knownOptions<KvDeleteRangeOptions>({
  ...SPAN_NAMES,
  ...LOCK_FILTER_NAMES,
});

/** The lease options of a put in a transaction. */
export type Binding = Pick<KvPutOptions, "lease" | "keepLease">;

const PUT_IN_TRANSACTION_OPTIONS: KnownOptions = knownOptions<Binding>({ lease: "value", keepLease: "flag" });

/** The outcome of a transaction: the branch that was executed, counted from 0, and its results. */
export interface KvTransactionOutcome<Branch extends number, Results extends readonly unknown[]> {
  readonly branch: Branch;
  /** The revision that the transaction created. If it changed nothing, this is the revision that it read. */
  readonly revision: number;
  /**
   * One result for each `get`, `range`, `delete`, `deleteRange`, `add` and `putNumbered` of the branch, in
   * order.
   */
  readonly results: Results;
}

/** The pairs that a transaction has read. */
export interface KvTransactionRange<Value = Buffer<ArrayBuffer>> {
  readonly pairs: readonly KvPair<Value>[];
  /** True if the range has more pairs than were returned. */
  readonly more: boolean;
}

/** The wire operations for one builder method, and the function that converts their results, if it has a result. */
interface Step {
  readonly ops: readonly KvOp[];
  readonly resultOf: ((results: readonly KvOpResult[]) => unknown) | undefined;
}

interface Branch {
  readonly checks: KvCheck[];
  readonly ops: KvOp[];
  readonly steps: Step[];
}

/** Sends a transaction; rejects with a `KvError`. */
export type SendTransaction = (branches: readonly KvBranch[], limits?: KvCallOptions) => Promise<KvTxnOk>;

const EMPTY = new Uint8Array(0);
const NO_LEASE = new Uint8Array(8);
const LAST_KEY = Buffer.alloc(KV_KEY_MAX, 0xff);

/**
 * A builder for a transaction, whose operations are applied atomically and exactly once.
 *
 * ```ts
 * const taken = await kv.txn()
 *   .if("seat/12").isMissing()
 *   .put("seat/12", "Ann").add("sold", 1)
 *   .else()
 *   .get("seat/12")
 *   .commit();
 * console.log(taken.branch === 0 ? `${taken.results[0]} are sold` : `taken by ${taken.results[0]?.value}`);
 * ```
 *
 * The methods can also be called in a loop. Nothing is sent until `commit` is called.
 */
export class KvTransaction<
  Outcome = never,
  Earlier extends readonly unknown[] = [],
  Results extends readonly unknown[] = [],
  Value = Buffer<ArrayBuffer>,
> {
  private readonly scope: Scope<Value>;
  private readonly send: SendTransaction;
  private readonly take: TakeBytes;
  private readonly branches: Branch[] = [{ checks: [], ops: [], steps: [] }];
  /** `if` was called, but its condition has not been completed. */
  private hasIncompleteCondition = false;

  constructor(send: SendTransaction, scope: Scope<Value> = WHOLE_STORE as never, take: TakeBytes = ownBytes) {
    this.take = take;
    this.send = send;
    this.scope = scope;
  }

  /** @internal Returns an empty transaction with the same options, for a namespace. */
  within<Inner>(scope: Scope<Inner>): KvTransaction<never, [], [], Inner> {
    return new KvTransaction(this.send, scope, this.take);
  }

  /** Adds a condition on a key. The branch's operations run only if all of its conditions hold. */
  if(key: KvBytes): KvKeyCondition<this, Value>;
  /** Adds a condition on a key range. */
  if(range: KvSpanOptions): KvRangeCondition<this>;
  if(what: KvBytes | KvSpanOptions): KvKeyCondition<this, Value> | KvRangeCondition<this> {
    this.requireCompleteCondition();
    const { checks, steps } = this.branch;
    if (steps.length > 0)
      throw new ArgumentError("if: conditions must come before operations; start another branch with else()");
    const isKey = typeof what === "string" || ArrayBuffer.isView(what);
    const { start: key, end } = isKey
      ? { start: keyBytes(this.scope.key(what)), end: EMPTY }
      : boundsOf(this.scope.range(SPAN_OPTIONS, what));
    const add = ({ field, relation, number, value }: Omit<KvCheck, "key" | "end">): this => {
      checks.push({ field, relation, key, end, number, value });
      this.hasIncompleteCondition = false;
      return this;
    };
    this.hasIncompleteCondition = true;
    return isKey ? new KvKeyCondition(add, this.scope) : new KvRangeCondition(add);
  }

  /** Adds another condition on a key. This is an alias of `if`. */
  and(key: KvBytes): KvKeyCondition<this, Value>;
  /** Adds another condition on a key range. This is an alias of `if`. */
  and(range: KvSpanOptions): KvRangeCondition<this>;
  and(what: KvBytes | KvSpanOptions): KvKeyCondition<this, Value> | KvRangeCondition<this> {
    return this.if(what as KvBytes);
  }

  /**
   * Starts a new branch, which is tried if a condition of the previous branch fails. It can have its own
   * conditions.
   */
  else(): KvTransaction<
    Outcome | KvTransactionOutcome<Earlier["length"], Results>,
    [...Earlier, unknown],
    [],
    Value
  > {
    this.requireCompleteCondition();
    if (this.branch.checks.length === 0)
      throw new ArgumentError("else: the previous branch has no condition, so this branch would never run");
    this.branches.push({ checks: [], ops: [], steps: [] });
    return this as never;
  }

  /** Sets `key` to `value`. This operation adds no entry to `results`. */
  put(key: KvBytes, value: KvInput<Value>, options: Binding = {}): this {
    return this.step(
      [putOf(KvOpKind.KV_OP_PUT, this.scope.key(key), this.scope.encode(value), options)],
      undefined,
    );
  }

  /**
   * Creates a key that consists of `key` and an increasing number in 16 hex digits. This lets many clients
   * append to one queue. The result is the new key.
   */
  putNumbered(
    key: KvBytes,
    value: KvInput<Value>,
    options: Pick<KvPutOptions, "lease"> = {},
  ): KvTransaction<Outcome, Earlier, [...Results, Buffer<ArrayBuffer>], Value> {
    const op = putOf(
      KvOpKind.KV_OP_PUT_NUMBERED,
      this.scope.prefixed("key", key),
      this.scope.encode(value),
      options,
    );
    return this.step([op], ([result]) => this.scope.relative(numberedKey(op.key, result!.number)));
  }

  /** Deletes `key`. The result is true if the key existed. */
  delete(key: KvBytes, ...mistaken: never[]): KvTransaction<Outcome, Earlier, [...Results, boolean], Value> {
    checkExtraArgument(mistaken[0]);
    return this.step(
      [opOf(KvOpKind.KV_OP_DELETE, keyBytes(this.scope.key(key)))],
      ([result]) => result!.number === 1,
    );
  }

  /** Deletes a range of at most 1,000 keys. The result is the number of deleted keys. */
  deleteRange(
    range: KvDeleteRangeOptions,
    ...mistaken: unknown[]
  ): KvTransaction<Outcome, Earlier, [...Results, number], Value> {
    checkExtraArgument(mistaken[0]);
    return this.step(deletionsOf(deletedRangeIn(this.scope, range)), countDeleted);
  }

  /** @internal Deletes the first `limit` keys of a range. In the result, `more` is true if keys remain. */
  deleteBatch(
    range: KvDeleteRangeOptions,
    limit: number,
  ): KvTransaction<Outcome, Earlier, [...Results, { deleted: number; more: boolean }], Value> {
    if (limit < 1 || limit > KV_OPS_MAX)
      throw new ArgumentError(`limit must be between 1 and ${KV_OPS_MAX}; got ${limit}`);
    const [span, ...last] = deletionsOf(deletedRangeIn(this.scope, range));
    return this.step([{ ...span!, number: limit }, ...last], (results) => ({
      deleted: countDeleted(results),
      more: results[0]!.more,
    }));
  }

  /**
   * Adds `number` to the key's value, a decimal integer. A missing key counts as 0. The result is the new
   * value.
   */
  add(
    key: KvBytes,
    number: number = 1,
    ...mistaken: never[]
  ): KvTransaction<Outcome, Earlier, [...Results, number], Value> {
    checkExtraArgument(mistaken[0]);
    const op = { ...opOf(KvOpKind.KV_OP_ADD, keyBytes(this.scope.key(key))), number: wholeNumber(number) };
    return this.step([op], ([result]) => result!.number);
  }

  /**
   * Reads `key`, including the effects of earlier operations. The result is the pair, or undefined if the key
   * does not exist.
   */
  get(
    key: KvBytes,
    ...mistaken: unknown[]
  ): KvTransaction<Outcome, Earlier, [...Results, KvPair<Value> | undefined], Value> {
    checkExtraArgument(mistaken[0]);
    return this.step([opOf(KvOpKind.KV_OP_GET, keyBytes(this.scope.key(key)))], ([result]) => {
      const pair = result!.pairs[0];
      return pair === undefined ? undefined : this.scope.pairOfTransaction(pair, this.take);
    });
  }

  /** Reads a key range, including its lock entries. The result has at most `limit` pairs. */
  range(
    range: KvSpanOptions & Pick<KvRangeOptions, "limit">,
  ): KvTransaction<Outcome, Earlier, [...Results, KvTransactionRange<Value>], Value> {
    const { start, end } = boundsOf(this.scope.range(RANGE_IN_TRANSACTION_OPTIONS, range));
    const op = { ...opOf(KvOpKind.KV_OP_RANGE, start), end, number: limitOf(range) };
    return this.step([op], ([result]) => ({
      pairs: result!.pairs.map((pair) => this.scope.pairOfTransaction(pair, this.take)),
      more: result!.more,
    }));
  }

  /**
   * Atomically executes the first branch whose conditions all hold. It can fail in the same ways as
   * `KvClient.put`.
   * @param options  overrides the options that were passed to `KvClient.txn`
   * @throws KvConditionsError if a condition fails in every branch
   * @throws KvConflictError if that branch has a put with `keepLease` of a missing key
   */
  async commit(options?: KvCallOptions): Promise<Outcome | KvTransactionOutcome<Earlier["length"], Results>> {
    if (kindOf(options) === "an Object") CALL_OPTIONS.check(options);
    const limits = options ? limitsOf(options) : undefined;
    this.requireCompleteCondition();
    const branches = this.branches.map(({ checks, ops }) => ({ checks: [...checks], ops: [...ops] }));
    const stepsByBranch = this.branches.map(({ steps }) => [...steps]);
    const { branch, revision, results } = await sendRequiringKeptKeys(branches, (sent) => {
      requireLimits(sent);
      return sendForResults(this.send, sent, limits);
    });
    const stepResults: unknown[] = [];
    let next = 0;
    for (const { ops, resultOf } of stepsByBranch[branch]!) {
      if (resultOf !== undefined) stepResults.push(resultOf(results.slice(next, next + ops.length)));
      next += ops.length;
    }
    return { branch, revision, results: stepResults } as never;
  }

  private get branch(): Branch {
    return this.branches[this.branches.length - 1]!;
  }

  /** Throws if an `if` lacks its condition. Otherwise, the operations after it would run unconditionally. */
  private requireCompleteCondition(): void {
    if (this.hasIncompleteCondition)
      throw new ArgumentError("if: complete the condition, such as if(key).exists(), before anything else");
  }

  /** Adds a step, and returns this builder with the type that the chain has at that point. */
  private step(ops: Step["ops"], resultOf: Step["resultOf"]): never {
    this.requireCompleteCondition();
    this.branch.ops.push(...ops);
    this.branch.steps.push({ ops, resultOf });
    return this as never;
  }
}

/** Throws a `KvLimitError` if the transaction has too many branches, conditions, operations or bytes. */
export function requireLimits(
  branches: readonly KvBranch[],
  advice: string = "split it into several transactions",
): void {
  const limits: readonly (readonly [what: string, count: number, most: number])[] = [
    ["branches", branches.length, KV_BRANCHES_MAX],
    ["conditions", branches.reduce((sum, { checks }) => sum + checks.length, 0), KV_OPS_MAX],
    ["operations", branches.reduce((sum, { ops }) => sum + ops.length, 0), KV_OPS_MAX],
    [
      "bytes",
      branches.reduce((sum, { checks, ops }) => sum + bytesOf(checks) + bytesOf(ops), 0),
      KV_ITEM_MAX,
    ],
  ];
  for (const [what, count, most] of limits)
    if (count > most)
      throw new KvLimitError(`the transaction has ${count} ${what}, but the limit is ${most}; ${advice}`);
}

/**
 * Sends a transaction. In addition to the errors of `send`, it rejects with `KvUncertainError` if a resent transaction
 * was applied but its results are no longer available.
 */
export async function sendForResults(
  send: SendTransaction,
  branches: readonly KvBranch[],
  limits?: KvCallOptions,
): Promise<KvTxnOk> {
  const ok = await send(branches, limits);
  const { ops } = branches[ok.branch]!;
  // Missing results do not matter if the branch has only puts, because a put returns nothing.
  const isPut = ({ kind }: KvOp): boolean =>
    kind === KvOpKind.KV_OP_PUT || kind === KvOpKind.KV_OP_PUT_KEEP_LEASE;
  if (ok.results.length === ops.length || ops.every(isPut)) return ok;
  throw new KvUncertainError(
    `the transaction was applied at revision ${ok.revision}, but its results are unavailable: history was compacted or has grown too much since then`,
    [],
  );
}

/** The total size of the keys and values. */
function bytesOf(items: readonly (KvCheck | KvOp)[]): number {
  return items.reduce((sum, { key, end, value }) => sum + key.length + end.length + value.length, 0);
}

export function opOf(kind: KvOpKind, key: Uint8Array, value: Uint8Array = EMPTY): KvOp {
  return { kind, key, end: EMPTY, value, number: 0, lease: NO_LEASE };
}

export function putOf(kind: KvOpKind, key: KvBytes, value: KvBytes, options: Binding): KvOp {
  const { lease, keepLease = false } = PUT_IN_TRANSACTION_OPTIONS.check(options);
  if (keepLease && (lease !== undefined || kind !== KvOpKind.KV_OP_PUT))
    throw new ArgumentError("keepLease cannot be combined with lease or used for a new key");
  const op = opOf(keepLease ? KvOpKind.KV_OP_PUT_KEEP_LEASE : kind, keyBytes(key), valueBytes(value));
  return lease === undefined ? op : { ...op, lease: leaseBytes(lease) };
}

/**
 * Returns the operations that delete a range. On the wire, a range deletion needs an exclusive end key, so an unbounded
 * range takes a second operation to delete the greatest possible key.
 */
export function deletionsOf(range: KvDeleteRangeOptions): KvOp[] {
  // A string is treated as a range without bounds, which is rejected below.
  const { start, end } = boundsOf(typeof range === "string" ? {} : DELETED_SPAN_OPTIONS.check(range));
  // Reject a range without bounds, so that an unset variable in the caller's program cannot delete every key.
  if (start.length === 0 && end.length === 0)
    throw new ArgumentError(String.raw`deleteRange: name the keys; { start: "\0" } means all keys`);
  const op = opOf(
    KvOpKind.KV_OP_DELETE_SPAN,
    start,
    includesLocks(range) ? EMPTY : Uint8Array.of(KV_SPARE_LOCKS),
  );
  if (end.length > 0) return [{ ...op, end }];
  return [{ ...op, end: LAST_KEY }, opOf(KvOpKind.KV_OP_DELETE, LAST_KEY)];
}

/** Translates a range to delete. It is validated first, because the namespace's bounds would hide an empty prefix. */
export function deletedRangeIn<Value>(
  scope: Scope<Value>,
  range: KvDeleteRangeOptions,
): KvDeleteRangeOptions {
  deletionsOf(range);
  return scope.range(DELETED_SPAN_OPTIONS, range);
}

export function countDeleted(results: readonly KvOpResult[]): number {
  return results.reduce((sum, { number }) => sum + number, 0);
}

/** What one transaction of `deleteKeys` did. */
export interface KvKeysDeleted {
  readonly keys: number;
  readonly revision: number;
}

/** Whether a transaction changes nothing, whichever branch runs. */
export function onlyReads(branches: readonly KvBranch[]): boolean {
  return branches.every(({ ops }) =>
    ops.every(({ kind }) => kind === KvOpKind.KV_OP_GET || kind === KvOpKind.KV_OP_RANGE),
  );
}
