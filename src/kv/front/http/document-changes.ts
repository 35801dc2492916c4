/** Replaces a document, or rolls it back, in one transaction. */
import { hash } from "node:crypto";
import { Readable } from "node:stream";
import { jsonData } from "../../../base/json-data.ts";
import { quoteData } from "../../../base/quote-data.ts";
import { BulkError } from "../../bulk/base/errors.ts";
import type { Findings, Reason } from "../../bulk/base/findings.ts";
import { type Change, checkPlan, planChange } from "../../bulk/change.ts";
import {
  applyWhole,
  type DocumentTarget,
  replacement,
  restoration,
} from "../../bulk/changes/document-change.ts";
import { resultingDocument } from "../../bulk/changes/resulting-document.ts";
import type { Plan } from "../../bulk/writing/plan.ts";
import { isTooLarge } from "../../bulk/writing/step-writer.ts";
import { documentOf, kindOf } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { parserOf, textOfConfig } from "../../formats/config/config-file.ts";
import {
  mergeEdit,
  type PairsByKey,
  pairsOfDocument,
  withStoredSpellings,
} from "../../formats/config/edits.ts";
import type { ConfigPair } from "../../formats/config/flatten.ts";
import { LineError } from "../../formats/line-error.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { writePlanned } from "./planned-write.ts";
import { etagOf, Preconditions } from "./preconditions.ts";
import { invalid, Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest } from "./route.ts";
import {
  BEYOND_LIMITS,
  DOCUMENT_LIMITS,
  DOCUMENT_ROOM_BYTES,
  type DocumentFormat,
  exists,
  formatOf,
  rangesOf,
  readDocument,
  type StoredDocument,
  tagOf,
  tooLarge,
} from "./stored-document.ts";
import { datedPeriodOf } from "./times.ts";
import { SKIP_REASONS } from "./undo.ts";

/** What a change leaves out or overwrites, for the response. */
interface Remarks {
  /** The keys that stay as they are, although they differ. */
  readonly skipped: object[];
  /** The keys that another client has changed too. */
  conflicts?: object[];
}

interface Job {
  /** Identifies what the request asks for. */
  readonly description: string;
  /** Whether the result must be a document. A rollback can return to any keys. */
  readonly needsDocument: boolean;
  /** Returns the arguments of `kv_client` that do the job in batches, on the store at a revision. */
  command(revision: number): readonly string[];
  change(target: DocumentTarget, stored: StoredDocument, remarks: Remarks): Promise<Change>;
}

const EMPTY = "the document is empty; to delete all its keys, use a transaction";

/** The reasons for which a replacement can be refused. Each completes a sentence about a key. */
const REFUSALS: Partial<Record<Reason, readonly [Problem["code"], string]>> = {
  removesLease: ["CONFLICT", "has a lease, which a new value would remove; delete the key first"],
  wouldOverwriteLock: ["CONFLICT", "belongs to a lock"],
  invalidKey: ["TOO_LARGE", `would be longer than ${KV_KEY_MAX} bytes`],
  valueTooLarge: ["TOO_LARGE", `would have a value of more than ${KV_VALUE_MAX} bytes`],
};

export async function replace(request: ApiRequest): Promise<Reply> {
  const { name: prefix, query, headers, body } = request;
  const format = formatOf(request, headers["content-type"]);
  // `curl -d` removes the line ends of a file, and sends the type of a form. What remains can be valid YAML.
  if (format === undefined)
    throw new Problem("INVALID", "send Content-Type: application/json or application/yaml", { status: 415 });
  const base = query.integer("base", 0);
  const isReviewed = headers["if-match"] !== undefined;
  return changeDocument(request, {
    description: `${format} ${base} ${hash("sha256", body)}`,
    needsDocument: true,
    command: (revision) => [
      "import",
      `--format=${format}`,
      `--add-prefix=${prefix}`,
      "--delete-others",
      ...(isReviewed || base !== undefined ? [`--if-revision=${base ?? revision}`] : []),
      `document.${format}`,
    ],
    async change(target, stored, remarks) {
      if (base === undefined)
        return replacement(target, await editedPairs(request, format, await pairsOf(request, stored)));
      const earlier = await readAt(request, target.ranges, base);
      if (earlier === undefined) throw new Problem("TOO_LARGE", BEYOND_LIMITS);
      const basePairs = await pairsOf(request, earlier);
      const current = await pairsOf(request, stored);
      if (current === undefined)
        throw new Problem("CONFLICT", "the keys form no document any more, so nothing can be merged");
      const edited = await editedPairs(request, format, basePairs);
      const { pairs, conflicts } = await request.compute(() =>
        mergeEdit(basePairs ?? new Map(), edited, current),
      );
      remarks.conflicts = conflicts.map((key) => ({ key: prefix + key }));
      if (conflicts.length === 0 || isReviewed || query.flag("dryRun")) return replacement(target, pairs);
      const problem = `the key ${quoteData(Buffer.from(prefix + conflicts[0]!), false)} has changed since revision ${base}`;
      throw new Problem("CONFLICT", problem, { fields: remarks.conflicts[0]! });
    },
  });
}

/** Returns undefined if the keys form no document. They can be replaced all the same. */
function pairsOf(
  { name: prefix, compute }: ApiRequest,
  { entries }: StoredDocument,
): Promise<PairsByKey | undefined> {
  return compute(() => {
    try {
      return pairsOfDocument(documentOf(prefix, entries));
    } catch (error) {
      if (error instanceof DocumentError) return undefined;
      throw error;
    }
  });
}

/** Parses the body. What it leaves unchanged keeps the form that it has in `stored`. */
async function editedPairs(
  { body, compute }: ApiRequest,
  format: DocumentFormat,
  stored: PairsByKey = new Map(),
): Promise<ConfigPair[]> {
  const [parse, text] = await Promise.all([parserOf(format), textOfConfig(Readable.from([body]))]);
  return compute(() => {
    const storedJson = new Map<string, string>();
    for (const [key, { value, mark }] of stored) {
      const json = value.toString();
      if (json !== "{}" && kindOf(json, mark) === "json") storedJson.set(key, json);
    }
    const pairs = parse(text, { limits: DOCUMENT_LIMITS, storedJson });
    if (!pairs?.length) throw invalid(EMPTY);
    return format === "json" ? withStoredSpellings(pairs, stored) : pairs;
  });
}

async function readAt(
  request: ApiRequest,
  ranges: readonly KeySpan[],
  revision: number,
): Promise<StoredDocument | undefined> {
  // Revision 0 is the empty store. In a request, it would mean the latest revision.
  return revision === 0 ? { entries: [], revision } : readDocument(request, ranges, { revision });
}

export async function rollBack(request: ApiRequest): Promise<Reply> {
  const { kv, name: prefix, query } = request;
  const to = query.text("to") ?? "";
  const revision = /^\d+$/.test(to)
    ? query.integer("to", 0)!
    : await kv.revisionAt(datedPeriodOf("to", to).startMs);
  return changeDocument(request, {
    description: `rollback ${to}`,
    needsDocument: false,
    command: () => ["rollback", `--prefix=${prefix}`, `--to=${revision}`, "--batches"],
    async change(target, _stored, { skipped }) {
      return restoration(target, revision, (key, obstacle) => {
        const reason = SKIP_REASONS[obstacle];
        if (reason !== "lock") skipped.push({ ...jsonData("key", key), reason });
      });
    },
  });
}

async function changeDocument(request: ApiRequest, job: Job): Promise<Reply> {
  const { kv, name: prefix, query, headers, memory } = request;
  const preconditions = new Preconditions(headers);
  const isDryRun = query.flag("dryRun");
  const ranges = await rangesOf(request);
  if (!memory.tryHoldInTurn(DOCUMENT_ROOM_BYTES)) await memory.waitFor(DOCUMENT_ROOM_BYTES);
  const description = JSON.stringify([
    job.description,
    prefix.toString(),
    query.flag("readableOnly"),
    preconditions,
  ]);
  const idempotency = isDryRun ? undefined : request.idempotency;
  return writePlanned({ kv, idempotency }, description, async (reader, txn) => {
    const revision = reader.pinned;
    const stored = await readAt(request, ranges, revision);
    if (stored === undefined) throw tooLarge(request, BEYOND_LIMITS, job.command(revision));
    preconditions.require(tagOf(stored), exists(stored));
    try {
      const remarks: Remarks = { skipped: [] };
      const change = await job.change({ reader, prefix, ranges, txn }, stored, remarks);
      await using plan = await planChange(change);
      checkPlan(plan);
      const changes = await changesOf(plan, stored);
      remarks.skipped.push(...undeletedKeys(plan.findings));
      const keepsOtherKeys = remarks.skipped.length > 0 || remarks.conflicts !== undefined;
      if (job.needsDocument && keepsOtherKeys) await resultingDocument(reader, plan, prefix, ranges);
      if (isDryRun)
        return { isReadOnly: true, buildJson: () => ({ etag: etagOf(tagOf(stored)), changes, ...remarks }) };
      const written = changes.length === 0 ? revision : await applyWhole(change, plan, stored.entries.length);
      return { buildJson: () => ({ revision: written, changes, ...remarks }) };
    } catch (error) {
      throw problemOfChange(error, (problem) => tooLarge(request, problem, job.command(revision)));
    }
  });
}

async function changesOf(plan: Plan, { entries }: StoredDocument): Promise<object[]> {
  const current = new Map(entries.map(({ key, value }) => [Buffer.from(key).toString("latin1"), value]));
  const typed = (bytes: Uint8Array, mark: string | undefined): object => {
    const value = Buffer.from(bytes);
    return { ...jsonData("value", value), type: kindOf(value.toString(), mark) };
  };
  const steps = (await Array.fromAsync(plan.pages())).flat().sort((a, b) => a.key.compare(b.key));
  return steps.map(({ key, value }) => {
    const { before, after } = plan.marks.marksOfValue(key);
    const previous = current.get(key.toString("latin1"));
    return {
      kind: value === undefined ? "delete" : "put",
      ...jsonData("key", key),
      ...(value && typed(value, after)),
      previous: previous === undefined ? null : typed(previous, before),
    };
  });
}

function undeletedKeys(findings: Findings): object[] {
  const keys = findings.all.find(({ reason }) => reason === "wouldDeleteLease")?.subjects ?? [];
  return keys.map((key) => ({ ...jsonData("key", Buffer.from(key)), reason: "lease" }));
}

function problemOfChange(error: unknown, needsCommand: (problem: string) => Problem): unknown {
  if (error instanceof DocumentError)
    return new Problem("CONFLICT", `after the change, ${error.message}`, {
      fields: jsonData("key", error.key),
    });
  if (error instanceof LineError) {
    const problem = `line ${error.line}: ${error.message}`;
    if (error.remedy === "splitFile") return needsCommand(problem);
    return new Problem("INVALID", problem, { fields: { line: error.line } });
  }
  const obstacle = error instanceof BulkError ? error.obstacle : undefined;
  if (isTooLarge(error) || obstacle?.code === "needsBatches")
    return needsCommand("the change does not fit in one transaction");
  switch (obstacle?.code) {
    case "futureRevision":
      return new Problem(
        "FUTURE_REVISION",
        `revision ${obstacle.revision} does not exist yet; the current revision is ${obstacle.current}`,
      );
    case "noKeys":
      return invalid(EMPTY);
    case "refused":
      return refusalOf(obstacle.findings);
    case "interrupted":
      return new Problem(
        "UNCERTAIN",
        "the values were written, but some marks of their types may be missing",
      );
    default:
      return error;
  }
}

function refusalOf(findings: Findings): Problem {
  const { reason, subjects } = findings.all.find(({ effect }) => effect === "refused")!;
  const [code, problem] = REFUSALS[reason] ?? ["INVALID", "cannot be written"];
  const key = Buffer.from(subjects[0] ?? "");
  return new Problem(code, `the key ${quoteData(key, false)} ${problem}`, { fields: jsonData("key", key) });
}
