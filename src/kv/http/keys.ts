import type { KvReadOptions } from "../client/call-options.ts";
import { KvConditionsError, KvDeniedError } from "../client/errors.ts";
import { changeJson, entryJson } from "../client/json-views.ts";
import { keyBytes } from "../client/key-value-bytes.ts";
import { opOf, putOf } from "../client/transaction.ts";
import {
  KV_LEASE_MAX_MS,
  KV_LEASE_MIN_MS,
  KV_RANGE_MAX,
  KV_VALUE_MAX,
  type KvCheck,
  type KvOp,
  KvOpKind,
  type KvTxnOk,
} from "../gen/kv.ts";
import { etagOf, Preconditions, preconditionFailed } from "./preconditions.ts";
import { invalid, Problem, problemOf } from "./problem.ts";
import type { Query } from "./query.ts";
import type { ApiRequest, Reply, Route } from "./route.ts";
import type { Writes } from "./writes.ts";

const READING = ["revision", "serializable"];

export const KEY_ROUTES: readonly Route[] = [
  { method: "GET", path: "keys/{key}", parameters: ["key", "metadata", "values", ...READING], answer: get },
  {
    method: "PUT",
    path: "keys/{key}",
    parameters: ["key", "ttlMs", "lease", "keepTtl"],
    bodyBytes: KV_VALUE_MAX,
    answer: put,
  },
  { method: "DELETE", path: "keys/{key}", parameters: ["key"], answer: remove },
  {
    method: "GET",
    path: "keys",
    parameters: ["prefix", "separator", "values", "reverse", "limit", "cursor", ...READING],
    lane: "listings",
    answer: list,
  },
  {
    method: "GET",
    path: "history/{key}",
    parameters: ["key", "limit", "values", ...READING],
    lane: "listings",
    answer: history,
  },
];

function readingOf(query: Query): KvReadOptions {
  return { revision: query.integer("revision", 1) ?? 0, serializable: query.flag("serializable") };
}

function notFound(): Problem {
  return new Problem("NOT_FOUND", "there is no such key");
}

async function get({ kv, name, query, headers }: ApiRequest): Promise<Reply> {
  if (query.flag("metadata")) {
    const values = query.flag("values", true);
    const entry = await kv.entry(name, { ...readingOf(query), values });
    if (entry === undefined) throw notFound();
    return { buildJson: () => entryJson(entry, { values }) };
  }
  const preconditions = new Preconditions(headers);
  const pair = await kv.get(name, readingOf(query));
  if (pair === undefined) throw notFound();
  const etag = etagOf(pair.modRevision);
  if (preconditions.isNotModified(pair.modRevision)) return { status: 304, headers: { etag } };
  return { headers: { etag, "content-disposition": "attachment" }, bytes: pair.value };
}

async function put({ kv, writes, name, query, headers, body }: ApiRequest): Promise<Reply> {
  const preconditions = new Preconditions(headers);
  const ttlMs = query.integer("ttlMs", KV_LEASE_MIN_MS, KV_LEASE_MAX_MS);
  const given = query.text("lease");
  const keepLease = query.flag("keepTtl");
  const bindings = Number(ttlMs !== undefined) + Number(given !== undefined) + Number(keepLease);
  if (bindings > 1) throw invalid("give only one of ttlMs, lease and keepTtl");
  if (bindings === 0 && preconditions.areNone && !writes.isIdempotent) {
    const { revision, prevRevision } = await kv.put(name, body);
    return written(revision, prevRevision === 0);
  }
  const checks = preconditions.checks(keyBytes(name));
  const lease = ttlMs === undefined ? given : await writes.grant(ttlMs, true);
  const set = putOf(KvOpKind.KV_OP_PUT, name, body, lease === undefined ? { keepLease } : { lease });
  return putUnder(checks, writes, set).catch(async (error: unknown) => {
    // With an Idempotency-Key, an earlier put may have been applied with this very lease.
    const isUnused = !writes.isIdempotent && (problemOf(error)?.status ?? 500) < 500;
    if (ttlMs !== undefined && isUnused) await kv.leases.revoke(lease!).catch(() => {});
    throw error;
  });
}

/** Runs a put as a transaction, and finds out whether it created the key. */
async function putUnder(alternatives: readonly KvCheck[][], writes: Writes, put: KvOp): Promise<Reply> {
  try {
    // A retry with an Idempotency-Key may reach an older server, and must send the same transaction there.
    const { revision, results } = await under(alternatives, writes, [opOf(KvOpKind.KV_OP_GET, put.key), put]);
    return written(revision, results[0]?.pairs.length === 0);
  } catch (error) {
    if (!(error instanceof KvDeniedError)) throw error;
  }
  // Without read permission, the branch that runs shows whether the key was missing. Only If-Match gives several
  // alternatives, and it never holds for a missing key.
  const isMissing = new Preconditions({ "if-none-match": "*" }).checks(put.key).flat();
  const creating = alternatives.length === 1 ? [[...isMissing, ...alternatives.flat()]] : [];
  const { revision, branch } = await under([...creating, ...alternatives], writes, [put]);
  return written(revision, branch < creating.length);
}

function written(revision: number, isNew: boolean): Reply {
  return { status: isNew ? 201 : 200, headers: { etag: etagOf(revision) }, json: { revision } };
}

async function remove({ writes, name, headers }: ApiRequest): Promise<Reply> {
  const ops = [opOf(KvOpKind.KV_OP_DELETE, keyBytes(name))];
  const { revision, results } = await under(new Preconditions(headers).checks(name), writes, ops);
  if (results[0]?.number === 0) throw notFound();
  return { json: { revision } };
}

function under(alternatives: readonly KvCheck[][], writes: Writes, ops: readonly KvOp[]): Promise<KvTxnOk> {
  return writes.transact(alternatives.map((checks) => ({ checks, ops }))).catch((error: unknown) => {
    throw error instanceof KvConditionsError ? preconditionFailed() : error;
  });
}

/** A cursor is the revision of the first page, and the key to continue with. */
export function cursorOf(query: Query): { readonly revision: number; readonly from: Buffer } | undefined {
  const cursor = query.text("cursor") || undefined;
  const [, revision, from] = /^(\d{1,16})\.([\w-]+)$/.exec(cursor ?? "") ?? [];
  if (cursor !== undefined && from === undefined)
    throw invalid("invalid cursor; pass the cursor of the previous response unchanged");
  return from === undefined
    ? undefined
    : { revision: Number(revision), from: Buffer.from(from, "base64url") };
}

export function cursorText(revision: number, from: Buffer | undefined): string | undefined {
  return from && `${revision}.${from.toString("base64url")}`;
}

async function list({ kv, query }: ApiRequest): Promise<Reply> {
  const separator = query.bytes("separator");
  const values = query.flag("values");
  const pages = kv.entries({
    ...readingOf(query),
    ...cursorOf(query),
    ...(separator !== undefined && { separator }),
    prefix: query.bytes("prefix") ?? "",
    reverse: query.flag("reverse"),
    limit: query.integer("limit", 1, KV_RANGE_MAX) ?? KV_RANGE_MAX,
    values,
  });
  const { entries, next, revision } = (await pages.next()).value!;
  return {
    buildJson: () => ({
      revision,
      entries: entries.map((entry) => entryJson(entry, { values })),
      cursor: cursorText(revision, next),
    }),
  };
}

async function history({ kv, name, query }: ApiRequest): Promise<Reply> {
  const limit = query.integer("limit", 1, KV_RANGE_MAX) ?? KV_RANGE_MAX;
  const values = query.flag("values", true);
  const { changes, next, isCutOff } = (await kv.history(name, { ...readingOf(query), limit }).next()).value!;
  return {
    buildJson: () => ({
      changes: changes.map((change) => changeJson(change, { values })),
      next,
      cutOff: isCutOff,
    }),
  };
}
