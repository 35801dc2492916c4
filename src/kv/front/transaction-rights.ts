import { type KvCheck, KvField, KvOpKind, type KvTxnArgs } from "../gen/kv.ts";
import type { Touched } from "../procedures.ts";
import { touchedByTransaction } from "../transaction.ts";

const SINGLE_KEY_WRITES: readonly KvOpKind[] = [
  KvOpKind.KV_OP_PUT,
  KvOpKind.KV_OP_PUT_KEEP_LEASE,
  KvOpKind.KV_OP_DELETE,
];

/**
 * Returns the keys that the caller of a transaction needs permissions for. A branch may check the revision of a key that
 * it puts or deletes without read permission, because a conditional KV_PUT reveals that revision to any writer.
 */
export function rightsForTransaction(args: KvTxnArgs): Touched {
  const branches = args.branches.map(({ checks, ops }) => {
    if (checks.length === 0) return { checks, ops };
    const written = new Set(ops.filter(({ kind }) => SINGLE_KEY_WRITES.includes(kind)).map(keyText));
    const needsRead = (check: KvCheck): boolean =>
      check.field !== KvField.KV_MOD_REVISION || !written.has(keyText(check));
    return { checks: checks.filter(needsRead), ops };
  });
  return touchedByTransaction({ ...args, branches });
}

function keyText({ key }: { readonly key: Uint8Array }): string {
  return Buffer.from(key).toString("latin1");
}
