import { hash } from "node:crypto";
import { jsonData } from "../../../base/json-data.ts";
import { BulkError } from "../../bulk/base/errors.ts";
import type { Findings } from "../../bulk/base/findings.ts";
import { applyPlan, checkPlan, planChange } from "../../bulk/change.ts";
import { Rollback, type RollbackRequest } from "../../bulk/changes/rollback.ts";
import type { RestoreObstacle } from "../../bulk/checks/write-rules.ts";
import { markedDirectoryOf } from "../../bulk/marks/stored-marks.ts";
import { Exclusions } from "../../bulk/reading/exclusions.ts";
import { StoreReader } from "../../bulk/reading/store-reader.ts";
import { isConflict, isTooLarge } from "../../bulk/writing/step-writer.ts";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { KvError } from "../../client/errors.ts";
import { KvTransaction } from "../../client/keys/transaction.ts";
import type { KvBranch } from "../../gen/kv.ts";
import { Allowance, mayRead } from "../../protocol/model/allowance.ts";
import type { Idempotency } from "./idempotency.ts";
import { Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import type { Store } from "./store.ts";
import { datedPeriodOf } from "./times.ts";
import { revisionToUndo } from "./undo-time.ts";

const PARAMETERS = ["revision", "prefix", "readableOnly"];

export const UNDO_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "undo",
    parameters: PARAMETERS,
    lane: "listings",
    answer: (request) => undo(request, true),
  },
  {
    method: "POST",
    path: "undo",
    parameters: [...PARAMETERS, "planId"],
    lane: "listings",
    answer: (request) => undo(request, false),
  },
];

export const SKIP_REASONS: Readonly<Record<RestoreObstacle, string>> = {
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

/** Runs the rollback of `kv_client rollback --undo`, in one transaction. */
async function undo(request: ApiRequest, isPreview: boolean): Promise<Reply> {
  const { kv, query } = request;
  const idempotency = isPreview ? undefined : request.idempotency;
  const { selection, mayHaveHiddenKeys } = await selectionOf(request);
  const { revision, prefix } = selection;
  const fact = noConflictFact(revision, prefix!);
  try {
    const skipped: object[] = [];
    const onSkipped = (key: Buffer, reason: RestoreObstacle): void =>
      void skipped.push({ ...jsonData("key", key), reason: SKIP_REASONS[reason] });
    const start = idempotency && (await revisionBeforeEarlierAttempt(kv, idempotency, selection, fact));
    const rollback = new Rollback(
      new StoreReader(kv),
      { ...selection, onSkipped, txn: idempotency && (() => txnOnce(kv, idempotency, fact)) },
      start,
    );
    await using plan = await planChange(rollback);
    checkPlan(plan);
    const steps = (await Array.fromAsync(plan.steps.pages())).flat().sort((a, b) => a.key.compare(b.key));
    const restored = steps.filter(({ value }) => value !== undefined).map(({ key }) => key);
    const deleted = steps.filter(({ value }) => value === undefined).map(({ key }) => key);
    const json = {
      restored: restored.map((key) => jsonData("key", key)),
      deleted: deleted.map((key) => jsonData("key", key)),
      skipped,
      otherKeys: Number(plan.findings.all.find(({ reason }) => reason === "partialUndo")?.detail ?? 0),
      mayHaveHiddenKeys,
    };
    // The writes depend on the caller's permissions and on other undos, which can change after a preview.
    const planId = hash(
      "sha256",
      JSON.stringify([revision, [restored, deleted].map((keys) => keys.map((key) => key.toString("hex")))]),
    );
    if (isPreview) return { buildJson: () => ({ ...json, planId }) };
    if ((query.text("planId") ?? planId) !== planId)
      throw new Problem(
        "CONFLICT",
        "the undo would change other keys than its preview listed, perhaps because your permissions have changed; preview it again",
      );
    if (steps.length === 0) {
      const detail =
        skipped.length > 0
          ? "nothing was undone, because every key of the revision was skipped"
          : "nothing is left to undo, because every key has its earlier value";
      throw new Problem("CONFLICT", detail, { fields: { skipped } });
    }
    const lastChange = revisionsOf(await rollback.laterChanges(plan.revision)).at(-1);
    for (const name of lastChange === undefined ? [fact] : [`${fact} after ${lastChange}`, fact])
      if ((await idempotency?.mark(name)) === false)
        throw new Problem("UNAVAILABLE", "the Idempotency-Key could not be recorded; nothing was changed");
    const result = await applyPlan(rollback, plan);
    return { buildJson: () => ({ revision: result.revision, ...json }) };
  } catch (error) {
    throw problemOfUndo(error, revision);
  }
}

/**
 * A retry must make the same transaction, which then returns the original result. So each attempt records the last change of
 * its keys that it has seen. If a further change follows, it may be that attempt's own, and the retry plans against the revision
 * before it.
 */
async function revisionBeforeEarlierAttempt(
  kv: Store,
  idempotency: Idempotency,
  selection: RollbackRequest,
  fact: string,
): Promise<number | undefined> {
  if (!(await idempotency.isMarked(fact))) return undefined;
  const changes = revisionsOf(
    await new Rollback(new StoreReader(kv), selection).laterChanges(await kv.currentRevision()),
  );
  const wereSeen = await Promise.all(
    changes.map((change) => idempotency.isMarked(`${fact} after ${change}`)),
  );
  const next = changes[wereSeen.lastIndexOf(true) + 1];
  return next && next - 1;
}

/** Returns the revisions of the changes of values, in ascending order. */
function revisionsOf(changes: ReadonlyMap<string, number | undefined>): number[] {
  const ofValues = [...changes].filter(
    ([key]) => markedDirectoryOf(Buffer.from(key, "latin1")) === undefined,
  );
  return [...new Set(ofValues.flatMap(([, revision]) => revision ?? []))].sort((a, b) => a - b);
}

/**
 * Starts a transaction in the request's session. A session holds one transaction, so one that depends on marks, and may have to
 * be merged and sent again, gets a session for each state of these marks. Its conditions prevent a second undo.
 */
function txnOnce(kv: Store, idempotency: Idempotency, fact: string): KvTransaction {
  return new KvTransaction(async (branches: readonly KvBranch[]) => {
    const ofMarks = branches[0]!.checks.filter(
      ({ key }) => markedDirectoryOf(Buffer.from(key)) !== undefined,
    );
    if (ofMarks.length === 0) return kv.transact(branches, {}, idempotency.session);
    await idempotency.claim(fact);
    return kv.transact(
      branches,
      {},
      idempotency.sessionFor(hash("sha256", JSON.stringify(branches[0]!.checks))),
    );
  });
}

function noConflictFact(revision: number, prefix: Buffer): string {
  return `no conflict with undo ${revision} ${prefix.toString("hex")}`;
}

async function selectionOf(
  request: ApiRequest,
): Promise<{ selection: RollbackRequest; mayHaveHiddenKeys: boolean }> {
  const { kv, query, idempotency } = request;
  const text = query.text("revision") ?? "";
  const named = /^\d+$/.test(text) ? query.integer("revision", 1)! : datedPeriodOf("revision", text);
  const prefix = query.bytes("prefix") ?? ALL_KEYS;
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
  // Trying to read all keys would be logged as a denial, although the undo is permitted.
  const user = await kv.access.whoami();
  const span = boundsOf({ prefix });
  const ranges = user.unrestricted ? [span] : new Allowance(user.rights).readableParts(span);
  if (ranges.length === 0) throw nothingToUndo(revision);
  const policy = { rewritesEqualValues: true };
  return {
    selection: {
      revision,
      isUndo: true,
      span: { prefix },
      prefix,
      ranges,
      exclusions: new Exclusions(),
      policy,
      allowsBatches: false,
    },
    mayHaveHiddenKeys: !mayRead(user, boundsOf({})),
  };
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

function problemOfUndo(error: unknown, revision: number): unknown {
  const obstacle = error instanceof BulkError ? error.obstacle : undefined;
  if (isConflict(error) || obstacle?.code === "conflict")
    return new Problem("CONFLICT", "another client has just changed one of the keys");
  if (isTooLarge(error) || obstacle?.code === "needsBatches")
    return new Problem(
      "TOO_LARGE",
      `the undo does not fit in one transaction; use kv_client rollback --undo ${revision} --batches`,
    );
  switch (obstacle?.code) {
    case "nothingToUndo":
      return nothingToUndo(revision);
    case "undoCompacted":
      return new Problem("COMPACTED", `the history before revision ${revision} has been compacted`);
    case "futureRevision":
      return new Problem(
        "FUTURE_REVISION",
        `revision ${revision} does not exist yet; the current revision is ${obstacle.current}`,
      );
    case "changedAgain": {
      const { key, modRevision } = obstacle;
      const when = modRevision === undefined ? `after revision ${revision}` : `at revision ${modRevision}`;
      return new Problem("CONFLICT", `the key ${JSON.stringify(key.toString())} changed again ${when}`, {
        fields: jsonData("key", key),
      });
    }
    case "refused":
      return reachesSibling(obstacle.findings);
    case "interrupted":
      return obstacle.cause;
    default:
      return error;
  }
}

function nothingToUndo(revision: number): Problem {
  return new Problem("NOT_FOUND", `revision ${revision} changed none of the selected keys`);
}

/** The undo skips the keys that would cause any other refusal. */
function reachesSibling(findings: Findings): Problem {
  const key = Buffer.from(findings.all.find(({ effect }) => effect === "refused")!.subjects[0]!);
  return new Problem(
    "INVALID",
    `the prefix does not end with a separator, and the undo reaches ${JSON.stringify(key.toString())} beside it; end the prefix with its separator`,
    { fields: jsonData("key", key) },
  );
}
