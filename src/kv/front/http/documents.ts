/** The keys under a prefix as one JSON or YAML document. */
import { type DocumentMap, valuesOf } from "../../document/document.ts";
import { jsonOfDocument } from "../../document/document-json.ts";
import { SizeBudget } from "../../formats/config/limits.ts";
import { KV_WAIT_MAX_MS } from "../../gen/kv.ts";
import { DOCUMENT_BODY_BYTES } from "../policy.ts";
import { etagOf, Preconditions } from "./preconditions.ts";
import { invalid, Problem } from "./problem.ts";
import { pairsBytes, problemReply, type Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import {
  BEYOND_LIMITS,
  DOCUMENT_LIMITS,
  exists,
  formatOf,
  rangesOf,
  readDocument,
  type StoredDocument,
  tagOf,
  tooLarge,
  withDocument,
} from "./stored-document.ts";
import { READING, readingOf } from "./times.ts";

const SELECTION = ["prefix", "readableOnly"];

/** A server that changes no document does not load the parsers. */
export const DOCUMENT_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "documents/{prefix}",
    parameters: [...SELECTION, "format", "metadata", "waitMs", ...READING],
    isConditional: true,
    lane: "listings",
    answer: get,
  },
  {
    method: "PUT",
    path: "documents/{prefix}",
    parameters: [...SELECTION, "format", "base", "dryRun"],
    bodyBytes: DOCUMENT_BODY_BYTES,
    isConditional: true,
    lane: "listings",
    answer: async (request) => (await import("./document-changes.ts")).replace(request),
  },
  {
    method: "POST",
    path: "rollback/{prefix}",
    parameters: [...SELECTION, "to", "dryRun"],
    isConditional: true,
    lane: "listings",
    answer: async (request) => (await import("./document-changes.ts")).rollBack(request),
  },
];

async function get(request: ApiRequest): Promise<Reply> {
  const { name: prefix, query } = request;
  const preconditions = new Preconditions(request.headers);
  const format = formatOf(request, request.headers.accept) ?? "json";
  const waitMs = query.integer("waitMs", 0, KV_WAIT_MAX_MS) ?? 0;
  if (waitMs > 0 && (query.text("revision") !== undefined || query.flag("readableOnly")))
    throw invalid("waitMs cannot be combined with revision or readableOnly");
  const stored = await readDocument(request, await rangesOf(request), await readingOf(request));
  if (stored === undefined)
    throw tooLarge(request, BEYOND_LIMITS, ["export", `--format=${format}`, `--prefix=${prefix}`]);
  const tag = tagOf(stored);
  const revision = { "sundial-revision": String(stored.revision) };
  const awaited = waitMs === 0 ? undefined : { prefix, after: stored.revision, waitMs };
  if (!exists(stored))
    return {
      ...problemReply(new Problem("NOT_FOUND", "the prefix has no values", { headers: revision })),
      awaited,
    };
  const headers = { ...revision, etag: etagOf(tag) };
  if (preconditions.isNotModified(tag)) return { status: 304, headers, awaited };
  // A loop that waits must not spin while the keys form no document.
  const problem = awaited && (await request.compute(() => problemWith(prefix, stored)));
  if (problem !== undefined) return { ...problemReply(problem), awaited };
  const reply = (contentType: string, build: (document: DocumentMap) => object | string): Reply => ({
    headers,
    contentType,
    dataBytes: pairsBytes(stored.entries),
    buildJson: () => withDocument(prefix, stored, build),
  });
  if (query.flag("metadata")) return reply("application/json", (document) => metadataOf(stored, document));
  if (format === "json") return reply("application/json", jsonOfDocument);
  const { writeYaml } = await import("../../formats/config/yaml-writer.ts");
  // Every reply gets a final line end.
  return reply("application/yaml", (document) =>
    writeYaml(document, new SizeBudget(DOCUMENT_LIMITS)).slice(0, -1),
  );
}

function problemWith(prefix: Buffer, stored: StoredDocument): Problem | undefined {
  try {
    return withDocument(prefix, stored, () => undefined);
  } catch (error) {
    if (error instanceof Problem) return error;
    throw error;
  }
}

function metadataOf(stored: StoredDocument, document: DocumentMap): object {
  const leased = stored.entries.filter(({ lease }) => lease !== undefined);
  const expiring = new Set(leased.map(({ key }) => Buffer.from(key).toString()));
  const settings = Array.from(valuesOf(document), ({ key, text, kind }) => ({
    key,
    value: text,
    type: kind,
    expires: expiring.has(key) || undefined,
  }));
  return { revision: stored.revision, etag: etagOf(tagOf(stored)), settings };
}
