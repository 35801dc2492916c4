import {
  type KvCheck,
  KvField,
  type KvOp,
  KvOpKind,
  KvRelation,
  type KvTxnArgs,
  type KvTxnOk,
  type KvTxnResult,
} from "../../src/kv/gen/kv.ts";

/** What tests write of a check: all else is empty. */
export interface CheckText {
  readonly field?: keyof typeof KvField;
  readonly relation?: keyof typeof KvRelation;
  readonly key?: string;
  readonly end?: string;
  readonly number?: number;
  readonly value?: string;
}

export interface OpText extends Pick<CheckText, "key" | "end" | "number" | "value"> {
  readonly kind: keyof typeof KvOpKind;
  /** Eight characters. The default is no lease. */
  readonly lease?: string;
}

export interface BranchText {
  readonly checks?: readonly CheckText[];
  readonly ops?: readonly OpText[];
}

export function check({ field = "KV_MOD_REVISION", relation = "KV_EQUAL", ...rest }: CheckText): KvCheck {
  return { field: KvField[field], relation: KvRelation[relation], ...members(rest) };
}

export function op({ kind, lease, ...rest }: OpText): KvOp {
  return { kind: KvOpKind[kind], ...members(rest), lease: lease ? Buffer.from(lease) : new Uint8Array(8) };
}

/** Without a session unless one is named. */
export function txnArgs(branches: readonly BranchText[], session = "", sequence = 0): KvTxnArgs {
  return {
    session: Buffer.from(session.padEnd(8, "\0")),
    sequence,
    branches: branches.map(({ checks = [], ops = [] }) => ({ checks: checks.map(check), ops: ops.map(op) })),
  };
}

/** What a transaction came to that was carried out. */
export function okOf(result: KvTxnResult): KvTxnOk {
  if ("ok" in result) return result.ok;
  throw new Error(`the transaction was answered ${JSON.stringify(result)}`);
}

function members({ key = "", end = "", number = 0, value = "" }: Omit<CheckText, "field" | "relation">) {
  return { key: Buffer.from(key), end: Buffer.from(end), number, value: Buffer.from(value) };
}
