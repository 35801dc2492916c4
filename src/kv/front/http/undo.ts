import { jsonData } from "../../../base/json-data.ts";
import { KvConditionsError, KvError } from "../../client/errors.ts";
import { changesAround } from "../../client/keys/changes-between.ts";
import { KvTransaction } from "../../client/keys/transaction.ts";
import {
  type KeyVersions,
  Undo,
  type UndoHistory,
  type UndoPolicy,
  type UndoSkip,
  undoActionFor,
} from "../../client/keys/undo.ts";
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

/** Only permanent data is restored, overwritten or deleted. Values are not compared, so the plan need not read them. */
const POLICY: UndoPolicy = { rewritesEqualValues: true };
const SKIP_REASONS: Readonly<Record<UndoSkip, string>> = {
  lock: "lock",
  wouldOverwriteLock: "lock",
  hadLease: "lease",
  replacedPermanently: "lease",
  wouldOverwriteLease: "lease",
  wouldDeleteLease: "lease",
  unknownExpiry: "unknownExpiry",
  possibleLock: "unknownExpiry",
};
const ALL_KEYS = Buffer.alloc(0);

/** A key before and after the revision. */
interface ChangedKey extends KeyVersions {
  readonly key: Buffer;
}

/** How to reverse a revision. It depends only on the history, so a repeated request makes the same transaction. */
interface UndoPlan {
  readonly reversal: Undo;
  readonly restored: ChangedKey[];
  readonly deleted: ChangedKey[];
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
  const fact = noConflictFact(plan.reversal.revision, query.bytes("prefix") ?? ALL_KEYS);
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
    reversal: new Undo(historyOf(kv), revision, keys, POLICY),
    restored: [],
    deleted: [],
    skipped: [],
    otherKeys,
    mayHaveHiddenKeys,
  };
  for await (const page of plan.reversal.versions(revision))
    for (const versions of page) addToPlan(plan, versions);
  const bytes = plan.restored.reduce((sum, { key, past }) => sum + key.length + past!.size, 0);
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

function historyOf(kv: Store): UndoHistory {
  return {
    lookUp: (keys, revision) => Promise.all(keys.map((key) => kv.entry(key, { revision }))),
    changesOf: (keys, first, last) => changesAround(kv, keys, first, last),
  };
}

function addToPlan(plan: UndoPlan, versions: KeyVersions): void {
  const action = undoActionFor(versions, POLICY);
  if (action === "keep") return;
  const { key } = (versions.past ?? versions.current)!;
  if (action === "restore") plan.restored.push({ key, ...versions });
  else if (action === "delete") plan.deleted.push({ key, ...versions });
  else plan.skipped.push({ key, reason: SKIP_REASONS[action] });
}

async function findConflict(kv: Store, { reversal }: UndoPlan): Promise<Problem | undefined> {
  const change = await reversal.findConflict(await kv.currentRevision());
  if (change === undefined) return undefined;
  const detail = `the key ${JSON.stringify(change.key.toString())} changed again at revision ${change.modRevision}`;
  return new Problem("CONFLICT", detail, { fields: jsonData("key", change.key) });
}

/** Applies the plan if its keys are still as the revision left them. Returns the new revision. */
async function commit(
  { kv, idempotency }: ApiRequest,
  { reversal: { revision }, restored, deleted }: UndoPlan,
): Promise<number> {
  const keys = restored.map(({ key }) => key);
  const pairs = await kv.getMany(keys, { revision: revision - 1 });
  const txn = new KvTransaction((branches) => kv.transact(branches, {}, idempotency?.session));
  for (const { key, current } of [...restored, ...deleted])
    txn.if(key).hasRevision(current?.modRevision ?? 0);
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
