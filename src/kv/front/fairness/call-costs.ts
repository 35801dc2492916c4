import { KV_VALUE_MAX, KvField, type KvOp, KvOpKind } from "../../gen/kv.ts";
import type { ArgsOf, KvName } from "../../protocol/procedures.ts";

/*
 * The cost of a call is an estimate of the bytes that it holds until its reply is written. The cost grows with the
 * keys and bytes that the call handles, so it also stands for the work that the call puts into shared queues.
 */

/** The objects of a call or of one operation in a transaction. */
const ITEM_BYTES = 2 * 1024;
/** The arguments are kept as they arrived, and once more in the log or in a request to etcd. */
const ARGUMENT_COPIES = 2;
/** The timers, closures and search state of a long poll. */
const POLL_BYTES = 4 * 1024;
/** A watched range has a node in the index, which also copies its keys. */
const WATCHED_RANGE_BYTES = 768;
/** Joining the queue of a lock searches the queue twice, and creates a key and a lease. */
const LOCK_BYTES = 3 * ITEM_BYTES;
/** The number of keys assumed for a range whose size is not known in advance. */
const ASSUMED_KEYS = 256;
/** A member finds the positions of the keys first, and reads the pairs only when it writes the reply. */
const POSITION_BYTES = 128;

/** @param isEager  the engine holds a read's whole result before the reply is written, as the gateway does */
type ExtraCost<N extends KvName> = (args: ArgsOf<N>, isEager: boolean) => number;

const none = (): number => 0;
const largeResult = (): number => KV_VALUE_MAX;
const keysUpTo = (limit: number): number => (limit > 0 ? Math.min(limit, ASSUMED_KEYS) : ASSUMED_KEYS);
const listing = ({ limit }: { readonly limit: number }, isEager: boolean): number =>
  keysUpTo(limit) * (isEager ? ITEM_BYTES : POSITION_BYTES);

function keysOf({ kind, number }: KvOp): number {
  return kind === KvOpKind.KV_OP_RANGE || kind === KvOpKind.KV_OP_DELETE_SPAN ? keysUpTo(number) : 1;
}

/** A transaction reads or changes a bounded number of keys, however many ranges it names. */
const TRANSACTION_BYTES_MAX = 4 * KV_VALUE_MAX;

function transaction({ branches }: ArgsOf<"txn">): number {
  let keys = 0;
  for (const { checks, ops } of branches) {
    for (const { field } of checks) keys += field === KvField.KV_SPAN_CHANGE ? ASSUMED_KEYS : 1;
    for (const op of ops) keys += keysOf(op);
  }
  return Math.min(keys * ITEM_BYTES, TRANSACTION_BYTES_MAX);
}

function watch({ spans }: ArgsOf<"watch">): number {
  let bytes = POLL_BYTES;
  for (const { start, end } of spans) bytes += WATCHED_RANGE_BYTES + start.length + end.length;
  return bytes;
}

/** What each procedure costs beyond its arguments. A procedure without a row does not compile. */
const EXTRA_COSTS: { readonly [N in KvName]: ExtraCost<N> } = {
  null: none,
  put: none,
  get: none,
  delete: none,
  range: listing,
  list: listing,
  entries: listing,
  history: listing,
  txn: transaction,
  watch,
  replicas: () => POLL_BYTES,
  lock: () => LOCK_BYTES,
  lockWait: () => POLL_BYTES + WATCHED_RANGE_BYTES,
  leaseGrant: none,
  leaseRenew: ({ leases }) => leases.length * POSITION_BYTES,
  leaseRevoke: ({ leases }) => leases.length * ITEM_BYTES,
  leases: largeResult,
  status: none,
  storage: none,
  roundTrips: none,
  journal: none,
  metrics: largeResult,
  members: none,
  changeMembers: none,
  moveLeader: none,
  compact: none,
  settings: none,
  changeSettings: none,
  access: none,
  changeAccess: largeResult,
  whoami: none,
  snapshotOpen: none,
  snapshotHistory: none,
  snapshotRead: largeResult,
};

/** Returns the function that computes the cost of a call of this procedure, in bytes. */
export function costFunction(
  name: KvName,
): (args: unknown, messageBytes: number, isEager: boolean) => number {
  const extraCost = EXTRA_COSTS[name] as (args: unknown, isEager: boolean) => number;
  return (args, messageBytes, isEager) =>
    ITEM_BYTES + ARGUMENT_COPIES * messageBytes + extraCost(args, isEager);
}

const DATA_READS: ReadonlySet<KvName> = new Set(["get", "range", "list", "entries", "history"]);

/**
 * Whether the engine loads stored values for this call before its reply is written. The arguments do not show how
 * large these are, so the size is estimated from the connection's earlier results.
 */
export function holdsStoredData(name: KvName, args: unknown, isEager: boolean): boolean {
  if (name !== "txn") return isEager && DATA_READS.has(name);
  return (args as ArgsOf<"txn">).branches.some(({ ops }) => ops.some(isRead));
}

function isRead({ kind }: KvOp): boolean {
  return kind === KvOpKind.KV_OP_GET || kind === KvOpKind.KV_OP_RANGE;
}
