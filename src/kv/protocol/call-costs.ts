import {
  KV_LOCK_LIMIT_MAX,
  KV_VALUE_MAX,
  KvField,
  type KvLeaseRenewArgs,
  type KvLeaseRevokeArgs,
  type KvOp,
  KvOpKind,
  type KvPutSeriesArgs,
  type KvStampsArgs,
  type KvTxnArgs,
  type KvWatchArgs,
} from "../gen/kv.ts";

/*
 * The formulas for the `cost` column of `procedures.ts`.
 *
 * The cost of a call is an estimate of the bytes that it holds until its reply is written. The cost grows with the
 * keys and bytes that the call handles, so it also stands for the work that the call puts into shared queues.
 */

/** The memory for the objects of one call, or of one operation in a transaction. */
const ITEM_BYTES = 2 * 1024;
/** How many copies of a call's arguments are in memory: as received, and in the log or in a request to etcd. */
const ARGUMENT_COPIES = 2;
/** The memory for the timers, closures and search state of a long poll. */
const POLL_BYTES = 4 * 1024;
/** The memory for one watched range: its node in the index, with a copy of its bounds. */
const WATCHED_RANGE_BYTES = 768;
/**
 * The estimated cost of a lock request. Joining the queue of a lock searches the queue twice, and creates a key and a
 * lease.
 */
const LOCK_BYTES = 3 * ITEM_BYTES;
/** The number of keys assumed for a range whose size is not known in advance. */
const ASSUMED_KEYS = 256;
/** The memory per key of a range read in the native engine, which holds only references until it writes the reply. */
const POSITION_BYTES = 128;

/** Returns the cost that every call has, whatever its procedure. */
export function baseCost(messageBytes: number): number {
  return ITEM_BYTES + ARGUMENT_COPIES * messageBytes;
}

export const none = (): number => 0;
export const largeResult = (): number => KV_VALUE_MAX;
export const poll = (): number => POLL_BYTES;
export const lock = (): number => LOCK_BYTES;
export const lockHolders = (): number => KV_LOCK_LIMIT_MAX * POSITION_BYTES;
export const lockWait = (): number => POLL_BYTES + WATCHED_RANGE_BYTES;
export const renewal = ({ leases }: KvLeaseRenewArgs): number => leases.length * POSITION_BYTES;
export const stamps = ({ keys }: KvStampsArgs): number => keys.length * POSITION_BYTES;
export const series = ({ key, values }: KvPutSeriesArgs): number =>
  values.length * (POSITION_BYTES + key.length);
export const revocation = ({ leases }: KvLeaseRevokeArgs): number => leases.length * ITEM_BYTES;

const keysUpTo = (limit: number): number => (limit > 0 ? Math.min(limit, ASSUMED_KEYS) : ASSUMED_KEYS);
export const listing = ({ limit }: { readonly limit: number }, isEager: boolean): number =>
  keysUpTo(limit) * (isEager ? ITEM_BYTES : POSITION_BYTES);

function keysOf({ kind, number }: KvOp): number {
  return kind === KvOpKind.KV_OP_RANGE || kind === KvOpKind.KV_OP_DELETE_SPAN ? keysUpTo(number) : 1;
}

/**
 * The cap on a transaction's estimated cost. A transaction reads or changes a bounded number of keys, however many
 * ranges it names.
 */
const TRANSACTION_BYTES_MAX = 4 * KV_VALUE_MAX;

export function transaction({ branches }: KvTxnArgs): number {
  let keys = 0;
  for (const { checks, ops } of branches) {
    for (const { field } of checks) keys += field === KvField.KV_SPAN_CHANGE ? ASSUMED_KEYS : 1;
    for (const op of ops) keys += keysOf(op);
  }
  return Math.min(keys * ITEM_BYTES, TRANSACTION_BYTES_MAX);
}

export function watch({ spans }: Pick<KvWatchArgs, "spans">): number {
  let bytes = POLL_BYTES;
  for (const { start, end } of spans) bytes += WATCHED_RANGE_BYTES + start.length + end.length;
  return bytes;
}

/** Whether any branch of a transaction returns stored values. */
export function returnsValues({ branches }: KvTxnArgs): boolean {
  return branches.some(({ ops }) => ops.some(isRead));
}

/** Whether a transaction returns, compares or adds to stored values. */
export function readsValues({ branches }: KvTxnArgs): boolean {
  return branches.some(
    ({ checks, ops }) =>
      checks.some(({ field }) => field === KvField.KV_VALUE || field === KvField.KV_NUMBER) ||
      ops.some((op) => isRead(op) || op.kind === KvOpKind.KV_OP_ADD),
  );
}

function isRead({ kind }: KvOp): boolean {
  return kind === KvOpKind.KV_OP_GET || kind === KvOpKind.KV_OP_RANGE;
}
