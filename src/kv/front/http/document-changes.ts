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
import type { Plan } from "../../bulk/writing/plan.ts";
import { isTooLarge } from "../../bulk/writing/step-writer.ts";
import { documentOf, kindOf, valuesOf } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { parserOf, textOfConfig } from "../../formats/config/config-file.ts";
import { LineError } from "../../formats/line-error.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../gen/kv.ts";
import { writePlanned } from "./planned-write.ts";
import { etagOf, Preconditions } from "./preconditions.ts";
import { invalid, Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest } from "./route.ts";
import {
  BEYOND_LIMITS,
  DOCUMENT_LIMITS,
  DOCUMENT_ROOM_BYTES,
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

interface Job {
  /** Identifies what the request asks for. */
  readonly description: string;
  /** The arguments of `kv_client` that do the job in batches. */
  readonly command: readonly string[];
  /** @param skipped  receives the keys that stay as they are, although they differ */
  change(target: DocumentTarget, stored: StoredDocument, skipped: object[]): Promise<Change>;
}

/** The reasons for which a replacement can be refused. Each completes a sentence about a key. */
const REFUSALS: Partial<Record<Reason, readonly [Problem["code"], string]>> = {
  removesLease: ["CONFLICT", "has a lease, which a new value would remove; delete the key first"],
  wouldOverwriteLock: ["CONFLICT", "belongs to a lock"],
  invalidKey: ["TOO_LARGE", `would be longer than ${KV_KEY_MAX} bytes`],
  valueTooLarge: ["TOO_LARGE", `would have a value of more than ${KV_VALUE_MAX} bytes`],
};

export async function replace(request: ApiRequest): Promise<Reply> {
  const { name: prefix, headers, body } = request;
  const format = formatOf(request, headers["content-type"]);
  // `curl -d` removes the line ends of a file, and sends the type of a form. What remains can be valid YAML.
  if (format === undefined)
    throw new Problem("INVALID", "send Content-Type: application/json or application/yaml", { status: 415 });
  return changeDocument(request, {
    description: `${format} ${hash("sha256", body)}`,
    command: [
      "import",
      `--format=${format}`,
      `--add-prefix=${prefix}`,
      "--delete-others",
      `document.${format}`,
    ],
    async change(target, stored) {
      const [parse, text] = await Promise.all([parserOf(format), textOfConfig(Readable.from([body]))]);
      const storedJson = await request.compute(() => storedJsonOf(prefix, stored));
      const pairs = await request.compute(() => parse(text, { limits: DOCUMENT_LIMITS, storedJson }));
      if (!pairs?.length) throw invalid("the document is empty; to delete all its keys, use a transaction");
      return replacement(target, pairs);
    },
  });
}

/** Returns the lists and objects that single keys hold. Keys that form no document can be replaced all the same. */
function storedJsonOf(prefix: Buffer, { entries }: StoredDocument): Map<string, string> {
  const start = prefix.toString().length;
  try {
    const values = valuesOf(documentOf(prefix, entries)).filter(
      ({ kind, text }) => kind === "json" && text !== "{}",
    );
    return new Map(values.map(({ key, text }) => [key.slice(start), text]));
  } catch (error) {
    if (error instanceof DocumentError) return new Map();
    throw error;
  }
}

export async function rollBack(request: ApiRequest): Promise<Reply> {
  const { kv, name: prefix, query } = request;
  const to = query.text("to") ?? "";
  const revision = /^\d+$/.test(to)
    ? query.integer("to", 0)!
    : await kv.revisionAt(datedPeriodOf("to", to).startMs);
  return changeDocument(request, {
    description: `rollback ${to}`,
    command: ["rollback", `--prefix=${prefix}`, `--to=${revision}`, "--batches"],
    async change(target, _stored, skipped) {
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
    const stored =
      revision === 0 ? { entries: [], revision } : await readDocument(request, ranges, { revision });
    if (stored === undefined) throw tooLarge(request, BEYOND_LIMITS, job.command);
    preconditions.require(tagOf(stored), exists(stored));
    try {
      const skipped: object[] = [];
      const change = await job.change({ reader, prefix, ranges, txn }, stored, skipped);
      await using plan = await planChange(change);
      checkPlan(plan);
      const changes = await changesOf(plan, stored);
      skipped.push(...undeletedKeys(plan.findings));
      if (isDryRun)
        return { isReadOnly: true, buildJson: () => ({ etag: etagOf(tagOf(stored)), changes, skipped }) };
      const written = changes.length === 0 ? revision : await applyWhole(change, plan, stored.entries.length);
      return { buildJson: () => ({ revision: written, changes, skipped }) };
    } catch (error) {
      throw problemOfChange(error, (problem) => tooLarge(request, problem, job.command));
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
      return invalid("the prefix cannot hold a document");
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
