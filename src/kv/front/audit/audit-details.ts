import { isUtf8 } from "node:buffer";
import {
  KV_HISTORY_BYTES,
  KV_HISTORY_CHANGES,
  KV_HISTORY_MS,
  KV_QUOTA_BYTES,
  KV_TIME_AND_AUTHOR,
  type KvHeader,
  type KvLockOk,
  KvOpKind,
  type KvRight,
  type KvTxnArgs,
  type KvTxnOk,
} from "../../gen/kv.ts";
import { withoutCondition } from "../../protocol/access-condition.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import {
  type ArgsOf,
  type KvName,
  PROCEDURES,
  type ResOf,
  type WriteName,
} from "../../protocol/procedures.ts";
import { rightText } from "../../protocol/right-text.ts";
import { spanText } from "../../protocol/span-text.ts";
import { ADDING, numberedKey } from "../../protocol/transaction.ts";
import { changesUriUsers, isUriUsers } from "../../protocol/uri-users.ts";

/** The procedure-specific fields of an audit log line. `audit.ts` adds the caller and the outcome. */

export type Fields = Readonly<Record<string, unknown>>;

/** Describes one changed key for the audit log. A key that is not UTF-8 is written in base64. */
export function changeOf(kind: "put" | "delete", bytes: Uint8Array): Fields {
  const key = Buffer.from(bytes);
  return isUtf8(key) ? { kind, key: key.toString() } : { kind, keyBase64: key.toString("base64") };
}

export function leasesOf(leases: readonly Uint8Array[]): Fields {
  return { leases: leases.map((lease) => Buffer.from(lease).toString("hex")) };
}

function rightsOf(rights: readonly KvRight[]): string[] {
  return rights.map((right) => `${right.who} ${right.denied ? "may not" : "may"} ${rightText(right)}`);
}

const SETTING_NAMES: Readonly<Record<number, string>> = {
  [KV_HISTORY_BYTES]: "history-size",
  [KV_HISTORY_MS]: "history-age",
  [KV_HISTORY_CHANGES]: "history-changes",
  [KV_QUOTA_BYTES]: "quota",
  [KV_TIME_AND_AUTHOR]: "time-and-author",
};

/** For each procedure, the audit fields that describe its request. They are logged whatever the outcome. */
export const REQUEST_FIELDS: { readonly [N in KvName]?: (args: ArgsOf<N>) => Fields } = {
  changeAccess: (change) => ({
    granted: rightsOf(change.granted),
    revoked: rightsOf(withoutCondition(change).revoked),
    ...(changesUriUsers(change) && { uriUsers: change.granted.some(isUriUsers) }),
  }),
  changeSettings: ({ changes }) => ({
    settings: Object.fromEntries(
      changes.map(({ name, limit }) => [SETTING_NAMES[name] ?? name, limit || null]),
    ),
  }),
  changeMembers: memberChangeOf,
  changeMembersSince: memberChangeOf,
  moveLeader: ({ server }) => ({ leader: server || null }),
  compact: ({ revision }) => ({ oldest: revision }),
  leaseGrant: ({ lease, ttlMs }) => ({ ...leasesOf([lease]), ttlMs }),
  leaseRenew: ({ leases }) => leasesOf(leases),
  leaseRevoke: ({ leases }) => leasesOf(leases),
};

function memberChangeOf({ change: { kind: _, ...change } }: ArgsOf<"changeMembers">): Fields {
  return { member: change };
}

/** The audit fields that describe the effects of a successful call. */
export interface EffectFields extends Fields {
  /** The revisions whose changed keys must be looked up in the store, because the call does not name them. */
  readonly unknown?: { readonly first: number; readonly last: number; readonly count?: number };
}

type OkOf<N extends KvName> =
  ResOf<N> extends { readonly result: infer Result } ? Extract<Result, { ok: unknown }>["ok"] : never;

/**
 * For each write, the keys that a successful call has changed, or null if the procedure never changes keys. The code does
 * not compile if a write has no entry.
 */
export const EFFECT_FIELDS: {
  readonly [N in WriteName]: ((args: ArgsOf<N>, ok: OkOf<N>, header: KvHeader) => EffectFields) | null;
} = {
  put: ({ key }) => ({ changes: [changeOf("put", key)] }),
  putSeries: ({ key, values }, { revision }) => ({
    revision: revision + values.length - 1,
    puts: values.length,
    changes: [changeOf("put", key)],
  }),
  delete: ({ key }) => ({ changes: [changeOf("delete", key)] }),
  lock: lockFields,
  lockWithLimit: lockFields,
  txn: transactionFields,
  leaseRevoke(_, { ended, deleted }, { server, revision }) {
    if (deleted === 0) return { changes: [] };
    if (server !== 0) return deletionFields(revision, deleted);
    // On an etcd gateway, the deleted keys can be looked up only for a single lease. etcd revokes each lease in its own
    // revision, and other writes may lie in between.
    return ended === 1
      ? { revision, unknown: { first: revision, last: revision, count: deleted } }
      : { changes: null };
  },
  lockWait: null,
  leaseGrant: null,
  leaseRenew: null,
  compact: null,
  changeSettings: null,
  changeAccess: null,
  createSecret: null,
};

function lockFields(_args: unknown, { place }: KvLockOk): EffectFields {
  return { changes: [changeOf("put", place)] };
}

/** Describes `count` deletions that ended at `revision`. The native engine uses one revision number per key. */
export function deletionFields(revision: number, count: number): EffectFields {
  return { revision, unknown: { first: revision - count + 1, last: revision, count } };
}

function transactionFields(args: KvTxnArgs, { branch, revision, results }: KvTxnOk): EffectFields {
  const ran = args.branches[branch]!;
  const { writes = [] } = PROCEDURES.txn.touches({ ...args, branches: [ran] });
  const fields = { branch, writes: writes.length > 0 ? writes.map(spanText) : undefined };
  const last = new Map<string, Fields>();
  for (const [at, { kind, key, number: operand }] of ran.ops.entries()) {
    // Do not log an increment by 0 as a change, because it only reads the key.
    if (kind === KvOpKind.KV_OP_ADD && operand === 0) continue;
    // The result may be missing, because the response to a retried transaction does not always include results.
    const number = results[at]?.number;
    const isNumbered = kind === KvOpKind.KV_OP_PUT_NUMBERED;
    if ((kind === KvOpKind.KV_OP_DELETE_SPAN && Number(number) !== 0) || (isNumbered && number === undefined))
      return number === undefined && !isNumbered
        ? { ...fields, changes: null }
        : { ...fields, unknown: { first: revision, last: revision } };
    const written = isNumbered ? numberedKey(key, Number(number)) : key;
    if (ADDING.includes(kind)) last.set(toLatin1(written), changeOf("put", written));
    if (kind === KvOpKind.KV_OP_DELETE && Number(number) !== 0)
      last.set(toLatin1(key), changeOf("delete", key));
  }
  // Log no revision if the transaction changed nothing, because it then created no new revision.
  return { ...fields, changes: [...last.values()], ...(last.size === 0 && { revision: undefined }) };
}
