/** Keeps a put with `keepLease` from creating its key, which KV_OP_PUT_KEEP_LEASE alone would do (rule 6.13). */

import { type KvBranch, type KvCheck, KvField, KvOpKind, KvRelation, type KvTxnOk } from "../../gen/kv.ts";
import { KvConditionsError, KvConflictError } from "../errors.ts";

const EMPTY = new Uint8Array(0);

/** A branch that is sent for the caller's branch number `origin`. */
interface SentBranch extends KvBranch {
  readonly origin: number;
  /** The branch runs if the caller's conditions hold but a key is missing, so that no later branch runs instead. */
  readonly isFallback: boolean;
}

/** Sends a transaction. Rejects with `KvConflictError` if the selected branch would keep the lease of a missing key. */
export async function sendRequiringKeptKeys(
  branches: readonly KvBranch[],
  send: (branches: readonly KvBranch[]) => Promise<KvTxnOk>,
): Promise<KvTxnOk> {
  const added = branches.map(existenceChecksFor);
  if (added.every((checks) => checks.length === 0)) return send(branches);
  const last = branches.length - 1;
  const sent = branches.flatMap(({ checks, ops }, origin): SentBranch[] => {
    const guarded = { checks: [...checks, ...added[origin]!], ops, origin, isFallback: false };
    if (added[origin]!.length === 0 || origin === last) return [guarded];
    return [guarded, { checks, ops: [], origin, isFallback: true }];
  });
  const ok = await send(sent.map(({ checks, ops }) => ({ checks, ops }))).catch((error: unknown) => {
    if (!(error instanceof KvConditionsError)) throw error;
    const failed = error.failed.filter((_, at) => !sent[at]!.isFallback);
    throw failed[last]! >= branches[last]!.checks.length
      ? new KvConflictError(0)
      : new KvConditionsError(failed);
  });
  const { origin, isFallback } = sent[ok.branch]!;
  if (isFallback) throw new KvConflictError(0);
  return { ...ok, branch: origin };
}

/** Returns a check for each key whose lease the branch keeps, unless the branch already ensures that it exists. */
function existenceChecksFor({ checks, ops }: KvBranch): KvCheck[] {
  if (!ops.some(({ kind }) => kind === KvOpKind.KV_OP_PUT_KEEP_LEASE)) return [];
  const existing = new Set(checks.filter(impliesExistence).map(keyText));
  const added: KvCheck[] = [];
  for (const op of ops) {
    const keepsLease = op.kind === KvOpKind.KV_OP_PUT_KEEP_LEASE;
    if (keepsLease && !existing.has(keyText(op))) added.push(exists(op.key));
    if (keepsLease || op.kind === KvOpKind.KV_OP_PUT) existing.add(keyText(op));
  }
  return added;
}

function impliesExistence({ field, relation, number, value }: KvCheck): boolean {
  if (field === KvField.KV_KEY_LEASE) return relation === KvRelation.KV_EQUAL && value.length > 0;
  return (
    field === KvField.KV_MOD_REVISION &&
    relation === (number === 0 ? KvRelation.KV_NOT_EQUAL : KvRelation.KV_EQUAL)
  );
}

function exists(key: Uint8Array): KvCheck {
  return {
    field: KvField.KV_MOD_REVISION,
    relation: KvRelation.KV_NOT_EQUAL,
    key,
    end: EMPTY,
    number: 0,
    value: EMPTY,
  };
}

function keyText({ key }: { readonly key: Uint8Array }): string {
  return Buffer.from(key).toString("latin1");
}
