/*
 * Splits range deletions around the queues of a client's own locks. See rule 6.10 of
 * docs/reference/client-specification.md.
 */
import { KV_SPARE_LOCKS, type KvBranch, type KvOp, KvOpKind, type KvTxnOk } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { sparesLocks } from "../../protocol/transaction.ts";

/**
 * The most lock queues that a range deletion handles with separate operations. By default, etcd accepts 128 operations
 * in a transaction.
 */
const QUEUES_MAX = 16;
/** The most operations in one batch of a range deletion. A gateway takes too long to plan many more. */
export const BATCH_OPS_MAX: number = 2 * QUEUES_MAX + 2;
const SPARE_LOCKS = Uint8Array.of(KV_SPARE_LOCKS);

/** Whether an operation is a range deletion that also deletes lock entries. */
export function deletesLocks(op: KvOp): boolean {
  return op.kind === KvOpKind.KV_OP_DELETE_SPAN && !sparesLocks(op);
}

export function overlaps({ key, end }: KvOp, span: KeySpan): boolean {
  return isBefore(max(key, span.start), min(end, span.end));
}

/** Returns the operations that delete the same range, apart from the lock entries in `queues`. */
export function sparing(deletion: KvOp, queues: readonly KeySpan[]): KvOp[] {
  let spared = spansWithin(deletion, queues);
  if (spared.length > QUEUES_MAX) spared = [{ start: spared[0]!.start, end: spared.at(-1)!.end }];
  return [
    ...skipping(deletion, spared),
    ...spared.map(({ start, end }) => ({ ...deletion, key: start, end, value: SPARE_LOCKS })),
  ].sort((a, b) => Buffer.compare(a.key, b.key));
}

/** Returns the operations that delete the same range, apart from all keys in `gaps`. */
function skipping(deletion: KvOp, gaps: readonly KeySpan[]): KvOp[] {
  const parts: KvOp[] = [];
  let { key } = deletion;
  for (const gap of spansWithin(deletion, gaps)) {
    parts.push({ ...deletion, key, end: gap.start });
    key = gap.end;
  }
  return [...parts, { ...deletion, key }].filter((part) => isBefore(part.key, part.end));
}

/** Clips spans to the range of a deletion, sorts them, and joins those that overlap. */
function spansWithin(deletion: KvOp, spans: readonly KeySpan[]): KeySpan[] {
  const clipped = spans
    .filter((span) => overlaps(deletion, span))
    .map(({ start, end }) => ({ start: max(start, deletion.key), end: min(end, deletion.end) }))
    .sort((a, b) => Buffer.compare(a.start, b.start));
  const joined: typeof clipped = [];
  for (const span of clipped) {
    const last = joined.at(-1);
    if (last === undefined || isBefore(last.end, span.start)) joined.push(span);
    else last.end = max(last.end, span.end);
  }
  return joined;
}

/** A transaction in which each range deletion is replaced by its parts. */
export class SplitTransaction {
  readonly branches: readonly KvBranch[];
  /** For each operation of each original branch, the operations that replace it. */
  private readonly parts: readonly KvOp[][][];

  constructor(original: readonly KvBranch[], split: (deletion: KvOp) => KvOp[]) {
    this.parts = original.map(({ ops }) => ops.map((op) => (deletesLocks(op) ? split(op) : [op])));
    this.branches = original.map(({ checks }, at) => ({ checks, ops: this.parts[at]!.flat() }));
  }

  /** Converts the response into a response to the original transaction. */
  merge(ok: KvTxnOk): KvTxnOk {
    // Return the response unchanged if its results are missing, which can happen after the transaction was resent.
    if (ok.results.length !== this.branches[ok.branch]!.ops.length) return ok;
    const remaining = [...ok.results];
    const results = this.parts[ok.branch]!.map(({ length }) => {
      const own = remaining.splice(0, length);
      return {
        pairs: own.flatMap(({ pairs }) => pairs),
        more: own.some(({ more }) => more),
        number: own.reduce((sum, { number }) => sum + number, 0),
      };
    });
    return { ...ok, results };
  }
}

function isBefore(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) < 0;
}

function min(a: Uint8Array, b: Uint8Array): Uint8Array {
  return isBefore(a, b) ? a : b;
}

function max(a: Uint8Array, b: Uint8Array): Uint8Array {
  return isBefore(a, b) ? b : a;
}
