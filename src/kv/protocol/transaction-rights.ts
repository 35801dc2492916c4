import { type KvBranch, type KvCheck, KvField, KvOpKind, type KvTxnArgs } from "../gen/kv.ts";
import type { KeySpan } from "./arguments.ts";
import { lockOf, looksLikePlace, queueOf } from "./lease.ts";
import { touchedByTransaction } from "./transaction.ts";

const SINGLE_KEY_WRITES: readonly KvOpKind[] = [
  KvOpKind.KV_OP_PUT,
  KvOpKind.KV_OP_PUT_KEEP_LEASE,
  KvOpKind.KV_OP_DELETE,
];

/**
 * Returns the keys that the caller of a transaction needs permissions for. A branch may check the revision of a key that
 * it puts or deletes without read permission, because a conditional KV_PUT reveals that revision to any writer.
 * Likewise, leaving a lock's queue needs only the permission to join it, because KV_LOCK reveals the entry ahead.
 */
export function rightsForTransaction(args: KvTxnArgs): { reads: KeySpan[]; writes: KeySpan[] } {
  const branches = args.branches.map(({ checks, ops }) => {
    if (leavesQueueUnlessFirst({ checks, ops })) {
      const { start, end } = queueOf(lockOf(ops[0]!.key));
      return { checks: [], ops: [{ ...ops[0]!, kind: KvOpKind.KV_OP_DELETE_SPAN, key: start, end }] };
    }
    if (checks.length === 0) return { checks, ops };
    const written = new Set(ops.filter(({ kind }) => SINGLE_KEY_WRITES.includes(kind)).map(keyText));
    const needsRead = (check: KvCheck): boolean =>
      check.field === KvField.KV_MOD_REVISION ? !written.has(keyText(check)) : !countsEmptyRange(check);
    return { checks: checks.filter(needsRead), ops };
  });
  return touchedByTransaction({ ...args, branches });
}

/** Whether all that the branch does is to delete a lock's queue entry if another entry is ahead of it. */
function leavesQueueUnlessFirst({ checks, ops }: KvBranch): boolean {
  if (checks.length !== 1 || ops.length !== 1) return false;
  const { field, key: ahead } = checks[0]!;
  const { kind, key: place } = ops[0]!;
  return (
    kind === KvOpKind.KV_OP_DELETE &&
    field === KvField.KV_MOD_REVISION &&
    looksLikePlace(place) &&
    looksLikePlace(ahead) &&
    Buffer.compare(lockOf(ahead), lockOf(place)) === 0 &&
    Buffer.compare(ahead, place) < 0
  );
}

function countsEmptyRange({ field, key, end }: KvCheck): boolean {
  return field === KvField.KV_SPAN_COUNT && end.length > 0 && Buffer.compare(key, end) === 0;
}

function keyText({ key }: { readonly key: Uint8Array }): string {
  return Buffer.from(key).toString("latin1");
}
