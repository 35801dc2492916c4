import type { Compare } from "../gen/etcd.ts";
import {
  KV_LOOKS_MAX,
  KV_OPS_MAX,
  type KvCheck,
  KvField,
  type KvOp,
  KvOpKind,
  type KvOpResult,
  KvRelation,
  KvStatus,
} from "../gen/kv.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { looksLikePlace } from "../protocol/lease.ts";
import { compares } from "../protocol/model/checks.ts";
import { type Drafted, TransactionRefusal } from "../protocol/model/draft.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { sparesLocks } from "../protocol/transaction.ts";
import { isAt, isPresent, noneCreatedSince, nonePutSince } from "./compares.ts";
import type { FetchedStore } from "./fetched-store.ts";

/**
 * Builds the comparisons that protect a transaction from changes between its evaluation in the gateway and its commit
 * in etcd. etcd cannot check a range for deletions, so where they matter, each key needs its own comparison.
 */

/** The most keys that are compared individually. With its default limit, etcd rejects far fewer. */
const COMPARED_KEYS_MAX = KV_LOOKS_MAX;
/** A range deletion with a higher limit than this counts as a bulk deletion. See `isBulkDeletion`. */
const FEW_KEYS = 64;
/** The most keys that a range may have to be deleted without comparisons. See `isSweep`. */
const SWEPT_KEYS_MAX = 0.9 * KV_OPS_MAX;

export function targetsSpan(item: KvCheck | KvOp): boolean {
  if ("field" in item) return item.field === KvField.KV_SPAN_COUNT || item.field === KvField.KV_SPAN_CHANGE;
  return item.kind === KvOpKind.KV_OP_RANGE || item.kind === KvOpKind.KV_OP_DELETE_SPAN;
}

/** Whether a check or operation depends on the previous state of a single key. */
export function readsKey(item: KvCheck | KvOp): boolean {
  const isBlind =
    "kind" in item && (item.kind === KvOpKind.KV_OP_PUT || item.kind === KvOpKind.KV_OP_PUT_NUMBERED);
  return !isBlind && !targetsSpan(item);
}

/**
 * Whether a branch consists of one range deletion with a high limit, as in `del --prefix`. If other clients delete some
 * of the keys first, it just deletes fewer, and no other operation depends on that.
 */
export function isBulkDeletion(ops: readonly KvOp[]): boolean {
  return ops.length === 1 && ops[0]!.kind === KvOpKind.KV_OP_DELETE_SPAN && ops[0]!.number > FEW_KEYS;
}

/**
 * Whether a deletion takes all keys of its span, and leaves room for more. etcd can then delete the whole span without
 * comparisons, including the keys that are created in the meantime.
 */
export function isSweep(store: FetchedStore, op: KvOp): boolean {
  const { kind, key, end, number } = op;
  if (sparesLocks(op)) return false;
  if (kind !== KvOpKind.KV_OP_DELETE_SPAN || (number !== 0 && number < KV_OPS_MAX)) return false;
  const { keys, more } = store.listingOf({ start: key, end })!;
  return !more && keys.length <= SWEPT_KEYS_MAX;
}

/**
 * Returns the comparisons that fail if a transaction's inputs have changed. Call it within `FetchedStore.compute`.
 * @param checks the checks that determined which branch runs
 * @param sweeps the deletions that need no comparisons
 */
export function comparesOf(
  store: FetchedStore,
  checks: readonly KvCheck[],
  ops: readonly KvOp[],
  results: readonly KvOpResult[],
  sweeps: readonly KvOp[],
): Compare[] {
  const keys = new Map([...checks, ...ops].filter(readsKey).map(({ key }) => [toLatin1(key), key]));
  return [
    ...[...keys.values()].map((key) => isAt(key, store.locate(key).modRevision)),
    ...checks
      .filter(targetsSpan)
      .flatMap((check) =>
        check.field === KvField.KV_SPAN_COUNT
          ? comparesForCount(store, check)
          : comparesForChange(store, check),
      ),
    ...ops.flatMap((op, at) =>
      op.kind === KvOpKind.KV_OP_DELETE_SPAN && !sweeps.includes(op)
        ? comparesForDeletion(store, op, results[at]!.more && !isBulkDeletion(ops))
        : [],
    ),
  ];
}

/**
 * Translates a branch's checks into etcd's own comparisons, or returns undefined unless they all test a key's revision or
 * version for equality. Both engines take these numbers for 0 if the key is missing.
 */
export function comparesOfChecks(checks: readonly KvCheck[]): Compare[] | undefined {
  const translated = checks.map(({ field, relation, key, number }): Compare | undefined => {
    if (relation !== KvRelation.KV_EQUAL) return undefined;
    if (field === KvField.KV_MOD_REVISION) return isAt(key, number);
    if (field === KvField.KV_CREATE_REVISION)
      return { key, target: "CREATE", result: "EQUAL", createRevision: number };
    return field === KvField.KV_KEY_VERSION
      ? { key, target: "VERSION", result: "EQUAL", version: number }
      : undefined;
  });
  return translated.every((compare) => compare !== undefined) ? translated : undefined;
}

export function comparesOfChanges(store: FetchedStore, changes: readonly Drafted[]): Compare[] {
  const put = changes.filter(({ value }) => value !== null).map(({ at }) => at.key);
  // If the transaction only deletes, require that one of its keys still exists. Otherwise etcd might change nothing,
  // and return another write's revision.
  if (put.length === 0) return [isPresent(changes.at(-1)!.at.key)];
  // Require that each overwritten key in a lock's queue is unchanged, because the put reuses the lease that was read.
  return put
    .filter(looksLikePlace)
    .filter((key) => store.head(key) !== undefined)
    .map((key) => isAt(key, store.locate(key).modRevision));
}

/** Returns the comparisons for a key count check. The count may change as long as the check's outcome does not. */
function comparesForCount(store: FetchedStore, { key, end, relation, number }: KvCheck): Compare[] {
  const span = { start: key, end };
  const count = store.count(span);
  const turning = [number - 1, number, number + 1].filter(
    (other) => other >= 0 && compares(other - number, relation) !== compares(count - number, relation),
  );
  const least = Math.max(-1, ...turning.filter((other) => other < count)) + 1;
  return [
    ...(turning.some((other) => other > count) ? noneCreatedSince(span, store.reader.revision) : []),
    ...stillThere(store, span, least),
  ];
}

function comparesForChange(store: FetchedStore, { key, end, number }: KvCheck): Compare[] {
  const span = { start: key, end };
  // Add no comparisons if the range has already changed after the given revision. Further writes
  // cannot alter the check's outcome.
  if (number < 0 || store.changedSince(span, number) === true) return [];
  return [...nonePutSince(span, store.reader.revision), ...stillThere(store, span, store.count(span))];
}

/**
 * Returns the comparisons for a range deletion.
 * @param isCut whether the limit leaves keys behind, which would come within the limit if an earlier key were deleted
 */
function comparesForDeletion(store: FetchedStore, { key, end }: KvOp, isCut: boolean): Compare[] {
  const { keys, more } = store.listingOf({ start: key, end })!;
  const seen = { start: key, end: more ? keyAfter(keys.at(-1)!) : end };
  return [...noneCreatedSince(seen, store.reader.revision), ...(isCut ? keys.map(isPresent) : [])];
}

function stillThere(store: FetchedStore, span: KeySpan, count: number): Compare[] {
  if (count <= COMPARED_KEYS_MAX) return count === 0 ? [] : store.keys(span, count, []).keys.map(isPresent);
  throw new TransactionRefusal(
    KvStatus.KV_TOO_LARGE,
    `on etcd, this range check needs one comparison for each of ${count} keys, which exceeds etcd's --max-txn-ops`,
  );
}
