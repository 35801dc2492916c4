import { jsonData } from "../../../base/json-data.ts";
import { KvConditionsError, KvError } from "../../client/errors.ts";
import { changesAround } from "../../client/keys/changes-between.ts";
import type { KvEntry } from "../../client/keys/entries.ts";
import { type Expiry, expiryOf } from "../../client/keys/expiry.ts";
import { KvTransaction } from "../../client/keys/transaction.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../../gen/kv.ts";
import { Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import type { Store } from "./store.ts";
import { datedPeriodOf } from "./times.ts";
import { revisionToUndo } from "./undo-time.ts";

const PARAMETERS = ["revision", "prefix", "readableOnly"];

export const UNDO_ROUTES: readonly Route[] = [
  { method: "GET", path: "undo", parameters: PARAMETERS, lane: "listings", answer: preview },
  { method: "POST", path: "undo", parameters: PARAMETERS, lane: "listings", answer: undo },
];

/** Only permanent data is restored, overwritten or deleted, as with `kv_client rollback --undo`. */
const SKIP_REASONS: Readonly<Record<Expiry, string | undefined>> = {
  permanent: undefined,
  lock: "lock",
  expiring: "lease",
  unknown: "unknownExpiry",
  unrecorded: "unknownExpiry",
  possibleLock: "unknownExpiry",
};
const CONCURRENT_KEYS = 32;
const ALL_KEYS = Buffer.alloc(0);

/** A key before and after a revision. An entry is undefined if the key did not exist. */
interface KeyChange {
  readonly key: Buffer;
  readonly before: KvEntry | undefined;
  readonly after: KvEntry | undefined;
}

/** How to reverse a revision. It depends only on the history, so a repeated request makes the same transaction. */
interface UndoPlan {
  readonly revision: number;
  readonly keys: readonly Buffer[];
  readonly restored: KeyChange[];
  readonly deleted: KeyChange[];
  readonly skipped: { readonly key: Buffer; readonly reason: string }[];
  /** The number of readable keys that the revision changed outside the prefix. */
  readonly otherKeys: number;
  /** Whether the caller may not read some keys, which the revision may have changed too. */
  readonly mayHaveHiddenKeys: boolean;
}

async function preview(request: ApiRequest): Promise<Reply> {
  const plan = await planUndo(request);
  const conflict = await findConflict(request.kv, plan);
  if (conflict !== undefined) throw conflict;
  return { buildJson: () => planJson(plan) };
}

async function undo(request: ApiRequest): Promise<Reply> {
  const plan = await planUndo(request);
  await requireNoConflict(request, plan);
  const isEmpty = plan.restored.length + plan.deleted.length === 0;
  const revision = isEmpty ? undefined : await commit(request, plan);
  return { buildJson: () => ({ revision, ...planJson(plan) }) };
}

/**
 * Rejects an undo whose keys have changed again. For a retry, the later change may be the undo itself. So a request
 * with an Idempotency-Key records that it has passed this check, and its transaction then returns the original result.
 */
async function requireNoConflict({ kv, idempotency, query }: ApiRequest, plan: UndoPlan): Promise<void> {
  const fact = noConflictFact(plan.revision, query.bytes("prefix") ?? ALL_KEYS);
  const conflict = await findConflict(kv, plan);
  if (conflict !== undefined) {
    if (!(await idempotency?.isMarked(fact))) throw conflict;
  } else if ((await idempotency?.mark(fact)) === false) {
    throw new Problem("UNAVAILABLE", "the Idempotency-Key could not be recorded; nothing was changed");
  }
}

function noConflictFact(revision: number, prefix: Buffer): string {
  return `no conflict with undo ${revision} ${prefix.toString("hex")}`;
}

async function planUndo(request: ApiRequest): Promise<UndoPlan> {
  const { kv, query, idempotency } = request;
  const text = query.text("revision") ?? "";
  const named = /^\d+$/.test(text) ? query.integer("revision", 1)! : datedPeriodOf("revision", text);
  const prefix = query.bytes("prefix") ?? ALL_KEYS;
  // The log leaves out keys that the caller may not read, so a plan could otherwise miss a part of the revision.
  const denial = query.flag("readableOnly") ? undefined : await denialOf(kv, prefix);
  if (denial !== undefined)
    throw new Problem(
      "DENIED",
      `${denial.message}; add readableOnly=true to undo only the changes of keys that you may read`,
    );
  const wasAccepted =
    idempotency && ((undone: number) => idempotency.isMarked(noConflictFact(undone, prefix)));
  const revision =
    typeof named === "number" ? named : await revisionToUndo(request, prefix, named, wasAccepted);
  const changed = await keysChangedAt(kv, revision);
  const keys = changed.filter((key) => key.subarray(0, prefix.length).equals(prefix));
  if (keys.length === 0)
    throw new Problem("NOT_FOUND", `revision ${revision} changed none of the selected keys`);
  if (keys.length > KV_OPS_MAX) throw tooLarge(revision);
  const otherKeys = changed.length - keys.length;
  const mayHaveHiddenKeys = (await denialOf(kv, ALL_KEYS)) !== undefined;
  const plan: UndoPlan = {
    revision,
    keys,
    restored: [],
    deleted: [],
    skipped: [],
    otherKeys,
    mayHaveHiddenKeys,
  };
  for (let at = 0; at < keys.length; at += CONCURRENT_KEYS) {
    const reads = keys.slice(at, at + CONCURRENT_KEYS).map((key) => readChange(kv, key, revision));
    for (const change of await Promise.all(reads)) addToPlan(plan, change);
  }
  const bytes = plan.restored.reduce((sum, { key, before }) => sum + key.length + before!.size, 0);
  if (bytes > KV_ITEM_MAX) throw tooLarge(revision);
  return plan;
}

/** Returns the store's refusal if the caller may not read every key with a prefix. */
async function denialOf(kv: Store, prefix: Buffer): Promise<KvError | undefined> {
  try {
    await kv.entries({ prefix, limit: 1 }).next();
    return undefined;
  } catch (error) {
    if (error instanceof KvError && error.code === "DENIED") return error;
    throw error;
  }
}

/** Returns the readable keys that a revision changed, in sorted order. */
async function keysChangedAt(kv: Store, revision: number): Promise<Buffer[]> {
  const keys: Buffer[] = [];
  for await (const { entries, isCutOff } of kv.log({ revision, after: revision - 1, withLocks: true })) {
    for (const { changes } of entries) for (const { key } of changes) keys.push(key);
    if (isCutOff && keys.length === 0)
      throw new Problem("COMPACTED", `the history before revision ${revision} has been compacted`);
  }
  return keys.sort(Buffer.compare);
}

async function readChange(kv: Store, key: Buffer, revision: number): Promise<KeyChange> {
  const [before, after] = await Promise.all([
    revision === 1 ? undefined : kv.entry(key, { revision: revision - 1 }),
    kv.entry(key, { revision }),
  ]);
  return { key, before, after };
}

function addToPlan(plan: UndoPlan, change: KeyChange): void {
  const { key, before, after } = change;
  const reasonToSkip = (entry: KvEntry | undefined): string | undefined =>
    entry && SKIP_REASONS[expiryOf(entry)];
  const reason = reasonToSkip(before) ?? reasonToSkip(after);
  if (reason !== undefined) plan.skipped.push({ key, reason });
  else if (before !== undefined) plan.restored.push(change);
  else if (after !== undefined) plan.deleted.push(change);
}

/** Searches the history for a later change of the keys. Their current state would not show a put and a deletion. */
async function findConflict(kv: Store, { revision, keys }: UndoPlan): Promise<Problem | undefined> {
  const names = new Set(keys.map((key) => key.toString("latin1")));
  for await (const { key, modRevision } of changesAround(
    kv,
    keys,
    revision + 1,
    await kv.currentRevision(),
  )) {
    if (!names.has(key.toString("latin1"))) continue;
    const detail = `the key ${JSON.stringify(key.toString())} changed again at revision ${modRevision}`;
    return new Problem("CONFLICT", detail, { fields: jsonData("key", key) });
  }
  return undefined;
}

/** Applies the plan if its keys are still as the revision left them. Returns the new revision. */
async function commit(
  { kv, idempotency }: ApiRequest,
  { revision, restored, deleted }: UndoPlan,
): Promise<number> {
  const keys = restored.map(({ key }) => key);
  const pairs = await kv.getMany(keys, { revision: revision - 1 });
  const txn = new KvTransaction((branches) => kv.transact(branches, {}, idempotency?.session));
  for (const { key, after } of [...restored, ...deleted]) txn.if(key).hasRevision(after?.modRevision ?? 0);
  for (const { key } of deleted) txn.delete(key);
  for (const pair of pairs) txn.put(pair!.key, pair!.value);
  try {
    return (await txn.commit()).revision;
  } catch (error) {
    if (error instanceof KvConditionsError)
      throw new Problem("CONFLICT", "another client has just changed one of the keys");
    const isTooLarge = error instanceof KvError && ["TOO_LARGE", "OUT_OF_LIMITS"].includes(error.code);
    throw isTooLarge ? tooLarge(revision) : error;
  }
}

function tooLarge(revision: number): Problem {
  return new Problem(
    "TOO_LARGE",
    `the undo does not fit in one transaction; use kv_client rollback --undo ${revision} --batches`,
  );
}

function planJson({ restored, deleted, skipped, otherKeys, mayHaveHiddenKeys }: UndoPlan): object {
  return {
    restored: restored.map(({ key }) => jsonData("key", key)),
    deleted: deleted.map(({ key }) => jsonData("key", key)),
    skipped: skipped.map(({ key, reason }) => ({ ...jsonData("key", key), reason })),
    otherKeys,
    mayHaveHiddenKeys,
  };
}
