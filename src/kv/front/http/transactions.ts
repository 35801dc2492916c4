import { jsonData } from "../../../base/json-data.ts";
import { pairJson } from "../../client/keys/json-views.ts";
import { type KvPair, viewBytes } from "../../client/keys/results.ts";
import {
  KvTransaction,
  type KvTransactionOutcome,
  type KvTransactionRange,
  onlyReads,
  type SendTransaction,
} from "../../client/keys/transaction.ts";
import type { KvBranch, KvCheck } from "../../gen/kv.ts";
import { JSON_BYTES } from "../policy.ts";
import { JsonFields } from "./json-fields.ts";
import { invalid } from "./problem.ts";
import { pairsBytes, type Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import type { Store } from "./store.ts";
import { datedPeriodOf } from "./times.ts";

// biome-ignore lint/suspicious/noExplicitAny: its results are known only when the body is read
type Transaction = KvTransaction<any, any, any>;

/** Converts an operation's result to JSON. It is undefined for an operation that has no result. */
type View = ((result: never) => object) | undefined;

/** The times in `unchangedSince`, by the index of their condition. */
type ConditionTimes = Map<number, number>;

/** The JSON converter for each operation. Closures in `addOperation` would keep the parsed body in memory. */
const VIEWS = {
  putNumbered: (key: Buffer) => jsonData("key", key),
  get: (pair: KvPair | undefined) => ({ pair: pair === undefined ? null : pairJson(pair) }),
  range: ({ pairs, more }: KvTransactionRange) => ({ pairs: pairs.map((pair) => pairJson(pair)), more }),
  add: (number: number) => ({ number }),
  delete: (deleted: number | boolean) => ({ deleted: Number(deleted) }),
  deleteBatch: (result: { deleted: number; more: boolean }) => result,
} satisfies Record<string, View>;

export const TRANSACTION_ROUTES: readonly Route[] = [
  {
    method: "POST",
    path: "txn",
    parameters: [],
    bodyBytes: JSON_BYTES,
    lane: "transactions",
    answer: transact,
  },
];

async function transact({ kv, idempotency, body, compute }: ApiRequest): Promise<Reply> {
  let isReadOnly = false;
  let dataBytes = 0;
  const send: SendTransaction = async (branches) => {
    isReadOnly = onlyReads(branches);
    const resolved = times.size === 0 ? branches : await withRevisions(kv, branches, times);
    const ok = await kv.transact(resolved, {}, idempotency?.session);
    dataBytes = pairsBytes(ok.results.flatMap(({ pairs }) => pairs));
    return ok;
  };
  const txn: Transaction = new KvTransaction(send, undefined, viewBytes);
  const { views, times } = await compute(() => addBody(txn, body));
  const { branch, revision, results }: KvTransactionOutcome<number, never[]> = await txn.commit();
  return {
    isReadOnly,
    dataBytes,
    buildJson: () => ({
      succeeded: branch === 0,
      revision,
      results: views[branch]!.map((view) => (view === undefined ? {} : view(results.shift()!))),
    }),
  };
}

/** Sets the revisions of the conditions that were given as times. */
async function withRevisions(
  kv: Store,
  branches: readonly KvBranch[],
  times: ConditionTimes,
): Promise<KvBranch[]> {
  // A put with keepTtl makes the builder repeat the first branch's conditions in a second branch.
  const resolved = new Map<KvCheck, KvCheck>();
  for (const [at, timeMs] of times) {
    const check = branches[0]!.checks[at]!;
    resolved.set(check, { ...check, number: await kv.revisionAt(timeMs) });
  }
  return branches.map(({ checks, ops }) => ({
    checks: checks.map((check) => resolved.get(check) ?? check),
    ops,
  }));
}

/** Adds the body's conditions and operations to `txn`. Returns the views for each branch, and the times to resolve. */
function addBody(txn: Transaction, body: Buffer): { views: View[][]; times: ConditionTimes } {
  const fields = JsonFields.of(body);
  const conditions = fields.objects("if");
  const lists = [fields.objects("then"), fields.objects("else")];
  fields.end();
  if (lists.flat().length === 0)
    throw invalid('the transaction is empty; expected {"if": […], "then": […], "else": […]}');
  const times: ConditionTimes = new Map();
  for (const [at, condition] of conditions.entries())
    addCondition(txn, condition, (timeMs) => times.set(at, timeMs));
  const views = lists.map((operations, at) => {
    if (at > 0 && operations.length > 0) txn.else();
    return operations.map((operation) => addOperation(txn, operation));
  });
  return { views, times };
}

/** Reads `unchangedSince`. For a time, it calls `onTime` and returns a placeholder. */
function unchangedSinceOf(fields: JsonFields, onTime: (timeMs: number) => void): number | undefined {
  if (!fields.hasText("unchangedSince")) return fields.integer("unchangedSince");
  onTime(datedPeriodOf("unchangedSince", fields.text("unchangedSince")!).startMs);
  return 0;
}

function addCondition(txn: Transaction, fields: JsonFields, onTime: (timeMs: number) => void): void {
  let count = 0;
  const when = <Value>(value: Value | undefined, add: (value: Value) => unknown): void => {
    if (value === undefined) return;
    count += 1;
    add(value);
  };
  const prefix = fields.bytes("prefix");
  if (prefix === undefined) {
    const key = fields.required("key", fields.bytes("key"));
    when(fields.flag("exists"), (exists) => (exists ? txn.if(key).exists() : txn.if(key).isMissing()));
    when(fields.integer("revision"), (revision) => txn.if(key).hasRevision(revision));
    when(fields.bytes("value"), (value) => txn.if(key).is(value));
    when(fields.bytes("notValue"), (value) => txn.if(key).isNot(value));
    when(fields.integer("atLeast"), (number) => txn.if(key).isAtLeast(number));
    when(fields.integer("atMost"), (number) => txn.if(key).isAtMost(number));
    when(fields.text("lease"), (lease) => txn.if(key).hasLease(lease));
  } else {
    when(fields.flag("exists"), (exists) =>
      exists ? txn.if({ prefix }).hasAtLeast(1) : txn.if({ prefix }).isEmpty(),
    );
    when(unchangedSinceOf(fields, onTime), (revision) => txn.if({ prefix }).isUnchangedSince(revision));
  }
  fields.end();
  if (count !== 1)
    throw invalid(
      "a condition must test exactly one property of its key or prefix, such as exists, revision or value",
    );
}

function addOperation(txn: Transaction, fields: JsonFields): View {
  const bytes = (name: string): Buffer => fields.required(name, fields.bytes(name));
  const binding = (): { lease?: string } => {
    const lease = fields.text("lease");
    return lease === undefined ? {} : { lease };
  };
  const add = (): View => {
    switch (fields.text("op")) {
      case "put":
        txn.put(bytes("key"), bytes("value"), { ...binding(), keepLease: fields.flag("keepTtl") === true });
        return undefined;
      case "putNumbered":
        txn.putNumbered(bytes("key"), bytes("value"), binding());
        return VIEWS.putNumbered;
      case "get":
        txn.get(bytes("key"));
        return VIEWS.get;
      case "range":
        txn.range({ prefix: bytes("prefix"), limit: fields.integer("limit") ?? Number.MAX_SAFE_INTEGER });
        return VIEWS.range;
      case "add":
        txn.add(bytes("key"), fields.integer("number"));
        return VIEWS.add;
      case "delete":
        return addDeletion(txn, fields);
      default:
        throw invalid("op must be put, putNumbered, get, range, add or delete");
    }
  };
  const view = add();
  fields.end();
  return view;
}

function addDeletion(txn: Transaction, fields: JsonFields): View {
  const prefix = fields.bytes("prefix");
  if (prefix === undefined) {
    txn.delete(fields.required("key", fields.bytes("key")));
    return VIEWS.delete;
  }
  if (prefix.length === 0) throw invalid("the prefix is empty, and that would delete every key");
  const range = { prefix, withLocks: fields.flag("withLocks"), withoutLocks: fields.flag("withoutLocks") };
  const limit = fields.integer("limit");
  if (limit === undefined) {
    txn.deleteRange(range);
    return VIEWS.delete;
  }
  txn.deleteBatch(range, limit);
  return VIEWS.deleteBatch;
}
