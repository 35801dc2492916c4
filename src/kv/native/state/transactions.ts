import { crc32 } from "node:zlib";
import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import {
  type KvChangeSettingsResult,
  type KvOp,
  KvOpKind,
  type KvOpResult,
  KvStatus,
  type KvTxnArgs,
  type KvTxnRes,
} from "../../gen/kv.ts";
import { storeTxnCodec } from "../../gen/store.ts";
import { OTHER_CALL } from "../../protocol/frozen-texts.ts";
import { failedChecks } from "../../protocol/model/checks.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import { Draft, TransactionRefusal } from "../../protocol/model/draft.ts";
import { Operations, withRevision } from "../../protocol/model/operations.ts";
import { refusal } from "../../protocol/refusal.ts";
import { RecordsNeeded } from "../store/cold/records-needed.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { LeasedState } from "./leases.ts";
import { decidingKeys, mayGetTooMuch } from "./needed-values.ts";
import { NewBindings } from "./new-bindings.ts";
import { StoreNow } from "./store-views.ts";

type Result = KvTxnRes["result"];

/**
 * The work budget for range reads while a transaction is applied, in `StoreAsOf` steps: about 2,500 small pairs.
 * Further range reads are left to `TxnResults`. They change nothing, and only the responding server needs them.
 */
const RANGE_STEPS = 12_000;

/** A transaction's result that still lacks the per-operation results, because it is a retry or they are costly. */
export interface UnreadResult extends Extract<Result, { readonly ok: unknown }> {
  /** The revision against which the operations ran. See `TxnResults`. */
  readonly before: number;
  /** True if the transaction was just applied, and false for a retry. */
  readonly isFirst: boolean;
}

/** Evaluates a transaction. The returned effect atomically applies the first branch whose checks all pass. */
export function decideTransaction(state: LeasedState, { branches }: KvTxnArgs): Decision<Result> {
  const { store, leases } = state;
  try {
    const now = new StoreNow(state);
    now.expectValues(() => branches.flatMap((branch) => decidingKeys(store, branch)));
    const failed = failedChecks(now, branches);
    const branch = failed.length;
    if (branch === branches.length) return { status: KvStatus.KV_CONFLICT, failed };
    const draft = new Draft(now);
    const { ops } = branches[branch]!;
    const drafted = runWithoutDelay(store, now, new Operations(draft), ops);
    const changes = draft.changes();
    const bindings = new NewBindings(store, leases, changes);
    const { revision: before } = store;
    const revision = before + changes.length;
    const isWhole = drafted.length === ops.length;
    const ok = {
      branch,
      revision,
      results: isWhole ? drafted.map((one) => withRevision(one, revision)) : [],
    };
    const result = isWhole
      ? { status: KvStatus.KV_OK, ok }
      : { status: KvStatus.KV_OK, ok, before, isFirst: true };
    return new Effect(result, () => bindings.make(() => store.changeTogether(changes)));
  } catch (error) {
    if (error instanceof TransactionRefusal) return refusal(error.status, error.message);
    throw error;
  }
}

/**
 * Runs a branch's operations, and returns their results. It leaves out reads that cannot affect the outcome, from the
 * first one that would wait for the disk or exceed the budget.
 */
function runWithoutDelay(
  store: MvccStore,
  now: StoreNow,
  operations: Operations,
  ops: readonly KvOp[],
): KvOpResult[] {
  const results: KvOpResult[] = [];
  const stepsMax = now.steps + RANGE_STEPS;
  let needsGets: boolean | undefined;
  const mayLeaveOut = ({ kind }: KvOp): boolean => {
    if (kind !== KvOpKind.KV_OP_GET) return kind === KvOpKind.KV_OP_RANGE;
    needsGets ??= mayGetTooMuch(store, ops);
    return !needsGets;
  };
  let isWhole = true;
  for (const op of ops) {
    if (op.kind === KvOpKind.KV_OP_RANGE && now.steps >= stepsMax) isWhole = false;
    if (!isWhole && mayLeaveOut(op)) continue;
    try {
      results.push(operations.run(op));
    } catch (error) {
      if (!(error instanceof RecordsNeeded && mayLeaveOut(op))) throw error;
      isWhole = false;
    }
  }
  return results;
}

/**
 * Encodes the summary of a transaction that its session saves. It omits the operations' results, which can be large.
 * @param before the store's revision before the transaction
 */
export function rememberedOf(
  argBytes: Uint8Array,
  before: number,
  result: Result | KvChangeSettingsResult,
): Uint8Array {
  const { revision = 0, branch = 0 } = "ok" in result ? result.ok : {};
  return encodeXdr(storeTxnCodec, {
    status: result.status,
    revision,
    before,
    branch,
    checksum: checksumOf(argBytes),
    failed: "failed" in result ? result.failed : [],
    message: "message" in result ? result.message : "",
  });
}

/** Rebuilds the response to a retried transaction from the summary that its session saved. */
export function retriedTransactionResult(
  argBytes: Uint8Array,
  remembered: Uint8Array,
): Result | UnreadResult {
  if (!isSameCall(argBytes, remembered)) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
  const { revision, before, branch, failed, message, ...done } = decodeXdr(storeTxnCodec, remembered);
  const status = done.status as KvStatus;
  if (status === KvStatus.KV_CONFLICT) return { status, failed };
  if (status !== KvStatus.KV_OK) return refusal(status, message);
  return { status, ok: { branch, revision, results: [] }, before, isFirst: false };
}

/**
 * Returns the checksum that distinguishes a retry from a different call. Collisions are possible, and can be forged.
 */
export function checksumOf(argBytes: Uint8Array): number {
  return crc32(argBytes);
}

/** Returns whether a saved summary (see `rememberedOf`) belongs to a call with the same arguments. */
export function isSameCall(argBytes: Uint8Array, remembered: Uint8Array): boolean {
  return (
    isTransactionSummary(remembered) && decodeXdr(storeTxnCodec, remembered).checksum === checksumOf(argBytes)
  );
}

/** The size of the result that a session saves for a put or a delete. */
const PAIR_OVERHEAD_BYTES = 28;

export function isTransactionSummary(remembered: Uint8Array): boolean {
  return remembered.length !== PAIR_OVERHEAD_BYTES;
}
