import { crc32 } from "node:zlib";
import { decodeXdr, encodeXdr } from "../../xdr/index.ts";
import {
  type KvChangeSettingsResult,
  type KvOp,
  KvStatus,
  type KvTxnArgs,
  type KvTxnOk,
  type KvTxnRes,
} from "../gen/kv.ts";
import { storeTxnCodec } from "../gen/store.ts";
import { refusal } from "../refusal.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { failedChecks } from "./checks.ts";
import { Draft, TransactionRefusal } from "./draft.ts";
import type { LeasedState } from "./leases.ts";
import { NewBindings } from "./new-bindings.ts";
import { runOperations, withRevision } from "./operations.ts";
import { StoreAsOf, StoreNow } from "./store-views.ts";

type Result = KvTxnRes["result"];

/** Carries out the first branch whose checks all hold, as a whole or not at all. */
export function carryOutTransaction(state: LeasedState, { branches }: KvTxnArgs): Result {
  try {
    const failed = failedChecks(new StoreNow(state), branches);
    const branch = failed.length;
    if (branch === branches.length) return { status: KvStatus.KV_CONFLICT, failed };
    return { status: KvStatus.KV_OK, ok: { branch, ...change(state, branches[branch]!.ops) } };
  } catch (error) {
    if (error instanceof TransactionRefusal) return refusal(error.status, error.message);
    throw error;
  }
}

/** Nothing is changed before all is known. */
function change({ store, leases }: LeasedState, ops: readonly KvOp[]): Omit<KvTxnOk, "branch"> {
  const draft = new Draft(new StoreAsOf(store, store.revision));
  const results = runOperations(draft, ops);
  const changes = draft.changes();
  const bindings = new NewBindings(store, leases, changes);
  store.changeTogether(changes);
  bindings.make();
  const { revision } = store;
  return { revision, results: results.map((result) => withRevision(result, revision)) };
}

/**
 * What a session remembers of a transaction: not its results, which can be large.
 * @param before  the revision of the store before it
 */
export function rememberedOf(
  argBytes: Uint8Array,
  before: number,
  result: Result | KvChangeSettingsResult,
): Uint8Array {
  const { revision = 0, branch = 0 } = "ok" in result ? result.ok : {};
  return encodeXdr(storeTxnCodec, {
    ...{ status: result.status, revision, before, branch, checksum: crc32(argBytes) },
    failed: "failed" in result ? result.failed : [],
    message: "message" in result ? result.message : "",
  });
}

export const OTHER_CALL =
  "the session has used this sequence for another call: each new call needs the next sequence";

/** What a client gets that sends a transaction again: the results are read again, as of then. */
export function transactionAgain(
  store: MvccStore,
  { branches }: KvTxnArgs,
  argBytes: Uint8Array,
  remembered: Uint8Array,
): Result {
  if (!isOfTransaction(remembered)) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
  const { revision, before, branch, failed, message, ...done } = decodeXdr(storeTxnCodec, remembered);
  const status = done.status as KvStatus;
  if (done.checksum !== crc32(argBytes)) return refusal(KvStatus.KV_INVALID, OTHER_CALL);
  if (status === KvStatus.KV_CONFLICT) return { status, failed };
  if (status !== KvStatus.KV_OK) return refusal(status, message);
  if (before < store.oldestRevision) return { status, ok: { branch, revision, results: [] } };
  const results = runOperations(new Draft(new StoreAsOf(store, before)), branches[branch]!.ops);
  return {
    status,
    ok: { branch, revision, results: results.map((result) => withRevision(result, revision)) },
  };
}

/** Whether `rememberedOf` made these bytes of a call with the same arguments. */
export function isSameCall(argBytes: Uint8Array, remembered: Uint8Array): boolean {
  return isOfTransaction(remembered) && decodeXdr(storeTxnCodec, remembered).checksum === crc32(argBytes);
}

/** Puts and deletes are remembered by 28 bytes. */
const OF_PAIR_BYTES = 28;

export function isOfTransaction(remembered: Uint8Array): boolean {
  return remembered.length !== OF_PAIR_BYTES;
}
