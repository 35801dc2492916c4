/* Finds the stored values on which the outcome of a transaction depends. Only those are read while it is applied. */
import { KV_VALUE_MAX, type KvBranch, KvField, type KvOp, KvOpKind } from "../../gen/kv.ts";
import { PAIR_BYTES } from "../../protocol/model/operations.ts";
import type { MvccStore } from "../store/mvcc-store.ts";

/** The longest value that an addition can write. */
const SUM_BYTES_MAX = String(Number.MIN_SAFE_INTEGER).length;
/** A check of a range's last change reads the positions of up to this many records. */
const SPAN_CHANGE_RECORDS = 2;

/** Whether the gets of a branch could exceed the size of a response, which makes the transaction fail. */
export function mayGetTooMuch(store: MvccStore, ops: readonly KvOp[]): boolean {
  const gets = ops.filter(({ kind }) => kind === KvOpKind.KV_OP_GET);
  if (gets.length <= 1) return false;
  const writtenBytes = ops.reduce((most, { value }) => Math.max(most, value.length), SUM_BYTES_MAX);
  let bytes = 0;
  for (const { key } of gets)
    bytes += PAIR_BYTES + Math.max(store.recordBytesOf(key), key.length + writtenBytes);
  return bytes > KV_VALUE_MAX;
}

/** Returns the keys whose values can decide the outcome of a branch. */
export function decidingKeys(store: MvccStore, { checks, ops }: KvBranch): Uint8Array[] {
  const needsGets = mayGetTooMuch(store, ops);
  return [
    ...checks.filter(({ field }) => field === KvField.KV_VALUE || field === KvField.KV_NUMBER),
    ...ops.filter(({ kind }) => kind === KvOpKind.KV_OP_ADD || (kind === KvOpKind.KV_OP_GET && needsGets)),
  ].map(({ key }) => key);
}

/** Returns the most records that applying a transaction now would have to wait for. */
export function decidingRecordCount(store: MvccStore, branches: readonly KvBranch[]): number {
  let count = 0;
  for (const branch of branches) {
    count += decidingKeys(store, branch).length;
    for (const { field } of branch.checks) if (field === KvField.KV_SPAN_CHANGE) count += SPAN_CHANGE_RECORDS;
  }
  return count;
}
