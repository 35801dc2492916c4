import type { RequestOp } from "../gen/etcd.ts";
import {
  KV_ITEM_MAX,
  KV_TXN,
  type KvBranch,
  type KvCheck,
  KvField,
  type KvOp,
  KvOpKind,
  type KvOpResult,
  KvStatus,
  type KvTxnResult,
  kvTxnResultCodec,
} from "../gen/kv.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { looksLikePlace } from "../protocol/lease.ts";
import { failedChecks } from "../protocol/model/checks.ts";
import { Draft, type Drafted, SAME_LEASE, TransactionRefusal } from "../protocol/model/draft.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { runOperations, withRevision } from "../protocol/model/operations.ts";
import { refusal } from "../protocol/refusal.ts";
import { leasesAttachedBy, numberedKey, sparesLocks } from "../protocol/transaction.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { BulkDeletions, spanToEmpty } from "./bulk-deletion.ts";
import { Counters } from "./counters.ts";
import { hasCode, Refused } from "./errors.ts";
import { FetchedStore } from "./fetched-store.ts";
import { withOpenLeases } from "./key-leases.ts";
import { counterKey, rangesOf, requireOrdinary } from "./keys.ts";
import { LeasePermissions } from "./lease-permissions.ts";
import { leaseIdOf } from "./leases.ts";
import { dataPage } from "./lock-entries.ts";
import { isOwnLease } from "./own-leases.ts";
import { requireCarriable } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";
import {
  comparesOf,
  comparesOfChanges,
  comparesOfChecks,
  isBulkDeletion,
  isSweep,
  readsKey,
  targetsSpan,
} from "./transaction-compares.ts";
import type { WriteNotes, WritePlan } from "./write-plan.ts";
import { type EtcdWrite, WriteOnce, type WriterParts } from "./writer.ts";

/**
 * Returns the handler for KV_TXN. etcd has no multi-way branches, additions or numbered keys. The gateway therefore
 * reads the keys, evaluates the transaction with the native engine's code, and writes the changes conditionally.
 */
export function transactionAnswers(parts: WriterParts): EtcdAnswers<"txn"> {
  const deletions = new BulkDeletions(parts.etcd.clock);
  const permissions = new LeasePermissions(parts);
  return {
    async txn(args, call, context) {
      const write = new WriteOnce(parts, args, call, context, transactionOf(args.branches, deletions));
      const leases = leasesAttachedBy(args);
      if (leases.length > 0 && permissions.isRestricted(context))
        await permissions.require("change", leases.map(leaseIdOf), call, context);
      return write.run();
    },
  };
}

function transactionOf(branches: readonly KvBranch[], deletions: BulkDeletions): EtcdWrite<KvTxnResult> {
  const ops = branches.flatMap((branch) => branch.ops);
  const items = [...branches.flatMap(({ checks }) => checks), ...ops];
  for (const item of items) if (!targetsSpan(item)) requireOrdinary(item.key);
  const written = new Set(
    ops
      .filter(({ kind }) => kind !== KvOpKind.KV_OP_GET && kind !== KvOpKind.KV_OP_RANGE)
      .map(({ key }) => toLatin1(key)),
  );
  const readAndWritten = items.filter(
    (item) => (readsKey(item) || targetsSpan(item)) && written.has(toLatin1(item.key)),
  );
  return {
    proc: KV_TXN.proc,
    codec: kvTxnResultCodec,
    contended: [...readAndWritten.map(({ key }) => key), ...countersOf(ops)],
    isReadOnly: written.size === 0,
    plan(reader, isFirst) {
      const span = spanToEmpty(branches);
      if (span !== undefined) return deletions.plan(reader, span, isFirst);
      return planOf(new FetchedStore(reader), branches, isFirst).catch((error: unknown) => {
        // A refusal caused by the stored data is a result, and is recorded in the session like any other.
        const isResult =
          error instanceof TransactionRefusal ||
          (error instanceof Refused &&
            (error.status === KvStatus.KV_TOO_LARGE || error.status === KvStatus.KV_GONE));
        if (isResult) return refusal(error.status as TransactionRefusal["status"], error.message);
        throw error;
      });
    },
    again: (reader, revision, notes) => replay(reader, branches[notes.branch]!.ops, revision, notes),
  };
}

function countersOf(ops: readonly KvOp[]): Buffer[] {
  return ops.filter(({ kind }) => kind === KvOpKind.KV_OP_PUT_NUMBERED).map(({ key }) => counterKey(key));
}

async function planOf(
  store: FetchedStore,
  branches: readonly KvBranch[],
  isFirst: boolean,
): Promise<WritePlan<KvTxnResult> | KvTxnResult> {
  const { reader } = store;
  const unread = isFirst ? await planWithoutReading(reader, branches) : undefined;
  if (unread !== undefined) return unread;
  for (const key of blindlyPut(branches)) store.ignore(key);
  await fetchKeys(store, [...branches.flatMap(({ checks }) => checks), ...branches[0]!.ops]);
  const failed = await store.compute(() => failedChecks(store, branches));
  const branch = failed.length;
  if (branch === branches.length) return { status: KvStatus.KV_CONFLICT, failed };
  const { checks, ops } = branches[branch]!;
  const numbered = countersOf(ops);
  const counters = await Counters.read(reader, numbered);
  const { results, changes } = await draftOf(store, ops, counters.last);
  const notes = { branch, number: counters.last, readRevision: changes.length === 0 ? reader.revision : 0 };
  if (changes.length === 0)
    return { compares: [], ops: [], notes, result: () => done(branch, reader.revision, results) };
  const deciding = [...failed.map((at, earlier) => branches[earlier]!.checks[at]!), ...checks];
  // On a retry after a conflict, delete whole ranges without checking for new keys. Otherwise a steady writer could
  // starve the deletion.
  const sweeps = isFirst ? [] : ops.filter((op, at) => !results[at]!.more && isSweep(store, op));
  const requests = requestsFor(store, ops, changes, sweeps);
  return withOpenLeases(reader, isFirst, {
    compares: [
      ...(await store.compute(() => comparesOf(store, deciding, ops, results, sweeps))),
      ...counters.compares,
      ...comparesOfChanges(store, changes),
    ],
    ops: [...requests, ...counters.advance(numbered.length)],
    notes,
    // Range reads are not protected by etcd comparisons, so recompute the results if another write came between the
    // read and the commit.
    result: (revision) =>
      revision === reader.revision + 1 || !ops.some(targetsSpan)
        ? done(branch, revision, results)
        : replay(reader, ops, revision, notes),
  });
}

/**
 * Plans a compare-and-swap, whose first branch only puts keys and has checks that etcd can evaluate itself. If they fail,
 * the next attempt reads the keys. Returns undefined for any other transaction.
 */
async function planWithoutReading(
  reader: EtcdReader,
  branches: readonly KvBranch[],
): Promise<WritePlan<KvTxnResult> | undefined> {
  const { checks, ops } = branches[0]!;
  if (checks.length === 0 || ops.length === 0) return undefined;
  // Values that are too large must be refused only if the checks hold.
  if (ops.reduce((sum, { key, value }) => sum + key.length + value.length, 0) > KV_ITEM_MAX) return undefined;
  if (ops.some(({ kind, key }) => kind !== KvOpKind.KV_OP_PUT || looksLikePlace(key))) return undefined;
  // A range deletion in a later branch needs the first attempt for itself, because only that attempt keeps its limit.
  if (branches.some((branch) => branch.ops.some(targetsSpan))) return undefined;
  const compares = comparesOfChecks(checks);
  if (compares === undefined) return undefined;
  const store = new FetchedStore(reader);
  for (const { key } of ops) store.ignore(key);
  const draft = new Draft(store);
  const results = runOperations(draft, ops);
  return withOpenLeases(reader, true, {
    compares,
    ops: requestsFor(store, ops, draft.changes(), []),
    isSpeculative: true,
    result: (revision) => done(0, revision, results),
  });
}

/** Returns the keys that can be overwritten without being read. Keys in lock queues are read, to keep their leases. */
function blindlyPut(branches: readonly KvBranch[]): Uint8Array[] {
  const checks = branches.flatMap((branch) => branch.checks);
  const ops = branches.flatMap((branch) => branch.ops);
  if (checks.some(targetsSpan) || ops.some(({ kind }) => kind !== KvOpKind.KV_OP_PUT)) return [];
  const checked = new Set(checks.map(({ key }) => toLatin1(key)));
  return ops.map(({ key }) => key).filter((key) => !checked.has(toLatin1(key)) && !looksLikePlace(key));
}

function fetchKeys(store: FetchedStore, items: readonly (KvCheck | KvOp)[]): Promise<void> {
  const needsValue = (item: KvCheck | KvOp): boolean =>
    "field" in item
      ? item.field === KvField.KV_VALUE || item.field === KvField.KV_NUMBER
      : item.kind === KvOpKind.KV_OP_GET || item.kind === KvOpKind.KV_OP_ADD;
  return store.fetch(
    items
      .filter((item) => !targetsSpan(item))
      .map((item) => ({ key: item.key, keysOnly: !needsValue(item) })),
  );
}

async function draftOf(
  store: FetchedStore,
  ops: readonly KvOp[],
  lastNumber: number,
): Promise<{ results: KvOpResult[]; changes: Drafted[] }> {
  let number = lastNumber;
  await fetchKeys(
    store,
    ops.map((op) =>
      op.kind === KvOpKind.KV_OP_PUT_NUMBERED ? { ...op, key: numberedKey(op.key, ++number) } : op,
    ),
  );
  store.lastNumber = lastNumber;
  return store.compute(() => {
    const draft = new Draft(store);
    const results = runOperations(draft, ops);
    for (const { pairs } of results) pairs.forEach(requireCarriable);
    return { results, changes: draft.changes() };
  });
}

function done(branch: number, revision: number, results: readonly KvOpResult[]): KvTxnResult {
  return okWith({ branch, revision, results: results.map((result) => withRevision(result, revision)) });
}

/** Recomputes the results of a branch that was applied at `revision`, from the store's preceding state. */
async function replay(
  reader: EtcdReader,
  ops: readonly KvOp[],
  revision: number,
  { branch, number, readRevision }: WriteNotes,
): Promise<KvTxnResult> {
  const before = reader.at(readRevision || revision - 1);
  const after = reader.at(readRevision || revision);
  const resultsOf = async (): Promise<KvOpResult[]> => {
    if (!isBulkDeletion(ops)) return (await draftOf(new FetchedStore(before), ops, number)).results;
    const span = { start: ops[0]!.key, end: ops[0]!.end };
    const [had, has] = await Promise.all([before.count(span), after.count(span)]);
    const left = sparesLocks(ops[0]!)
      ? (await dataPage(after, span, { limit: 1, keysOnly: true })).pairs.length
      : has;
    return [{ pairs: [], more: left > 0, number: had - has }];
  };
  const results = await resultsOf().catch((error: unknown) => {
    // Report success without results if they cannot be recomputed, as after a compaction or a very large range
    // deletion. The transaction has been applied regardless.
    if (error instanceof TransactionRefusal || hasCode(error, "COMPACTED")) return [];
    throw error;
  });
  return done(branch, after.revision, results);
}

/**
 * Converts the changes to etcd operations. Adjacent keys of a range deletion share one operation. It must not cover a
 * key that is also put, because an etcd transaction may write a key only once.
 */
function requestsFor(
  store: FetchedStore,
  ops: readonly KvOp[],
  changes: readonly Drafted[],
  sweeps: readonly KvOp[],
): RequestOp[] {
  const successors = new Map<string, string>();
  for (const { kind, key, end } of ops) {
    const keys = kind === KvOpKind.KV_OP_DELETE_SPAN ? store.listingOf({ start: key, end })!.keys : [];
    for (let at = 1; at < keys.length; at++) successors.set(toLatin1(keys[at - 1]!), toLatin1(keys[at]!));
  }
  const puts: RequestOp[] = [];
  const putKeys: Uint8Array[] = [];
  const runs: { first: Uint8Array; last: Uint8Array }[] = [];
  let run: (typeof runs)[number] | undefined;
  for (const {
    at: { key },
    value,
    lease,
  } of [...changes].sort((a, b) => Buffer.compare(a.at.key, b.at.key))) {
    if (value !== null) {
      const isPlace = looksLikePlace(key) && isOwnLease(store.head(key)?.lease ?? "0", "place");
      const id = lease === SAME_LEASE || isPlace ? store.head(key)?.lease : lease && leaseIdOf(lease);
      puts.push({ put: { key, value, lease: id ?? "0" } });
      run = undefined;
      putKeys.push(key);
    } else if (sweeps.some((sweep) => covers(sweep, key))) {
      run = undefined;
    } else if (run !== undefined && successors.get(toLatin1(run.last)) === toLatin1(key)) {
      run.last = key;
    } else {
      run = { first: key, last: key };
      runs.push(run);
    }
  }
  const spans = [
    ...runs.map(({ first, last }) => ({ start: first, end: keyAfter(last) })),
    ...sweeps.flatMap((sweep) => spansAround(sweep, putKeys)),
  ];
  return [...spans.flatMap(rangesOf).map((deleteRange) => ({ deleteRange })), ...puts];
}

function covers(deletion: KvOp, key: Uint8Array): boolean {
  return Buffer.compare(deletion.key, key) <= 0 && Buffer.compare(key, deletion.end) < 0;
}

/** The span of a deletion without the given keys, which must be sorted. */
function spansAround(deletion: KvOp, keys: readonly Uint8Array[]): KeySpan[] {
  const gaps = keys.filter((key) => covers(deletion, key));
  return [deletion.key, ...gaps.map(keyAfter)].map((start, at) => ({ start, end: gaps[at] ?? deletion.end }));
}
