import { hash } from "node:crypto";
import { jsonData } from "../../../base/json-data.ts";
import { AtomicUndo } from "../../bulk/atomic-undo.ts";
import { readableKeysChangedAt } from "../../bulk/differences.ts";
import { startsWith } from "../../bulk/key-prefix.ts";
import { restoreMarks } from "../../bulk/restore-marks.ts";
import { SiblingCheck } from "../../bulk/separators.ts";
import { isTooLarge } from "../../bulk/step-writer.ts";
import type { Step } from "../../bulk/steps.ts";
import { markedDirectoryOf } from "../../bulk/stored-marks.ts";
import type { RestoreObstacle } from "../../bulk/write-rules.ts";
import { KvConditionsError, KvError } from "../../client/errors.ts";
import { mayRead } from "../../protocol/model/allowance.ts";
import { Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import type { Store } from "./store.ts";
import { datedPeriodOf } from "./times.ts";
import { revisionToUndo } from "./undo-time.ts";

const PARAMETERS = ["revision", "prefix", "readableOnly"];

export const UNDO_ROUTES: readonly Route[] = [
  { method: "GET", path: "undo", parameters: PARAMETERS, lane: "listings", answer: preview },
  { method: "POST", path: "undo", parameters: [...PARAMETERS, "planId"], lane: "listings", answer: undo },
];

const SKIP_REASONS: Readonly<Record<RestoreObstacle, string>> = {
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

interface UndoPlan {
  readonly reversal: AtomicUndo;
  /** The readable keys that the revision changed outside the prefix. */
  readonly otherKeys: readonly Buffer[];
  /** Whether the caller may not read some keys, which the revision may have changed too. */
  readonly mayHaveHiddenKeys: boolean;
}

async function preview(request: ApiRequest): Promise<Reply> {
  const plan = await planUndo(request);
  const conflict = await findConflict(request.kv, plan);
  if (conflict !== undefined) throw conflict;
  return { buildJson: () => ({ ...planJson(plan), planId: planIdOf(plan) }) };
}

async function undo(request: ApiRequest): Promise<Reply> {
  const plan = await planUndo(request);
  const previewed = request.query.text("planId");
  if (previewed !== undefined && previewed !== planIdOf(plan))
    throw new Problem(
      "CONFLICT",
      "the undo would change other keys than its preview listed, perhaps because your permissions have changed; preview it again",
    );
  await requireNoConflict(request, plan);
  if (plan.reversal.restored.length + plan.reversal.deleted.length === 0) {
    const detail = "nothing was undone, because every key of the revision was skipped";
    throw new Problem("CONFLICT", detail, { fields: { skipped: planJson(plan)["skipped"] } });
  }
  const revision = await commit(request, plan);
  return { buildJson: () => ({ revision, ...planJson(plan) }) };
}

/**
 * Rejects an undo whose keys have changed again, or hold a moved value. For a retry, the later change may be the undo
 * itself. So a request with an Idempotency-Key records that it has passed this check, and its transaction then returns
 * the original result.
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
  const changed = await readableKeysChangedAt(kv, revision);
  if (changed === undefined)
    throw new Problem("COMPACTED", `the history before revision ${revision} has been compacted`);
  const isSelected = (key: Buffer): boolean => startsWith(key, prefix);
  const keys = changed.filter(isSelected);
  if (keys.length === 0)
    throw new Problem("NOT_FOUND", `revision ${revision} changed none of the selected keys`);
  const reversal = await AtomicUndo.plan(kv, revision, keys);
  if (reversal === undefined) throw tooLarge(revision);
  await requireNoSibling(kv, prefix, reversal);
  // Trying to read all keys would be logged as a denial, although the undo is permitted.
  const mayHaveHiddenKeys = !mayRead(await kv.access.whoami(), { start: ALL_KEYS, end: ALL_KEYS });
  return { reversal, otherKeys: changed.filter((key) => !isSelected(key)), mayHaveHiddenKeys };
}

async function requireNoSibling(kv: Store, prefix: Buffer, { restored, deleted }: AtomicUndo): Promise<void> {
  const siblings = new SiblingCheck(prefix);
  for (const { key } of [...restored, ...deleted]) siblings.add(key, true);
  await siblings.addStored(kv, false);
  const [key] = siblings.reached;
  if (key === undefined) return;
  throw new Problem(
    "INVALID",
    `the prefix does not end with a separator, and the undo reaches ${JSON.stringify(key.toString())} beside it; end the prefix with its separator`,
    { fields: jsonData("key", key) },
  );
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

async function findConflict(kv: Store, { reversal, otherKeys }: UndoPlan): Promise<Problem | undefined> {
  const current = await kv.currentRevision();
  const change = await reversal.findConflict(current);
  if (change !== undefined) {
    const detail = `the key ${JSON.stringify(change.key.toString())} changed again at revision ${change.modRevision}`;
    return new Problem("CONFLICT", detail, { fields: jsonData("key", change.key) });
  }
  const movedKey = await reversal.findMovedKey(kv, otherKeys, current);
  if (movedKey === undefined) return undefined;
  return new Problem(
    "CONFLICT",
    `the key ${JSON.stringify(movedKey.toString())} seems to have been moved here from outside the prefix, and holds the only copy of its value; undo the whole revision, or undo its source first. If nothing was moved, put the old value`,
    { fields: jsonData("movedKey", movedKey) },
  );
}

/** Returns the writes that restore the selected keys' marks, if the revision changed those outside the prefix. */
async function marksToRestore({ kv, query }: ApiRequest, { reversal, otherKeys }: UndoPlan): Promise<Step[]> {
  const prefix = query.bytes("prefix") ?? ALL_KEYS;
  const start = prefix.toString();
  const paths = new Set(
    otherKeys.flatMap((key) => markedDirectoryOf(key) ?? []).filter((path) => start.startsWith(path)),
  );
  if (paths.size === 0) return [];
  const now = await kv.currentRevision();
  // A retry must make the same transaction, so it reads the marks from before its own undo.
  const undoneAt = (await reversal.findConflict(now))?.modRevision;
  const restore = {
    past: reversal.revision - 1,
    last: reversal.revision,
    current: undoneAt === undefined ? now : undoneAt - 1,
    start,
    isSelected: (key: Buffer) => startsWith(key, prefix),
  };
  return (await Promise.all(Array.from(paths, (path) => restoreMarks(kv, path, restore)))).flat();
}

async function commit(request: ApiRequest, plan: UndoPlan): Promise<number> {
  const { kv, idempotency } = request;
  const { reversal } = plan;
  const marks = await marksToRestore(request, plan);
  try {
    return await reversal.commit(kv, idempotency?.session, marks);
  } catch (error) {
    if (error instanceof KvConditionsError)
      throw new Problem("CONFLICT", "another client has just changed one of the keys");
    throw isTooLarge(error) ? tooLarge(reversal.revision) : error;
  }
}

function tooLarge(revision: number): Problem {
  return new Problem(
    "TOO_LARGE",
    `the undo does not fit in one transaction; use kv_client rollback --undo ${revision} --batches`,
  );
}

/** Identifies the writes of a plan. They depend on the caller's permissions, which can change after a preview. */
function planIdOf({ reversal: { revision, restored, deleted } }: UndoPlan): string {
  const keys = [restored, deleted].map((checks) => checks.map(({ key }) => key.toString("hex")));
  return hash("sha256", JSON.stringify([revision, keys]));
}

function planJson({ reversal, otherKeys, mayHaveHiddenKeys }: UndoPlan): Record<string, unknown> {
  const { restored, deleted, skipped } = reversal;
  return {
    restored: restored.map(({ key }) => jsonData("key", key)),
    deleted: deleted.map(({ key }) => jsonData("key", key)),
    skipped: skipped.map(({ key, reason }) => ({ ...jsonData("key", key), reason: SKIP_REASONS[reason] })),
    otherKeys: otherKeys.length,
    mayHaveHiddenKeys,
  };
}
