/** Reads the keys of the document that a request names. */
import { isUtf8 } from "node:buffer";
import { jsonData } from "../../../base/json-data.ts";
import { shellCommand } from "../../../base/shell-command.ts";
import { endsInName } from "../../bulk/checks/separators.ts";
import type { KvReadOptions } from "../../client/arguments/call-options.ts";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { type EntryView, mapEntries } from "../../client/keys/entries.ts";
import { asView } from "../../client/keys/results.ts";
import { type DocumentMap, documentOf } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { isMarksKey } from "../../document/marks.ts";
import type { SizeLimits } from "../../formats/config/limits.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { Allowance } from "../../protocol/model/allowance.ts";
import { DOCUMENT_BYTES, DOCUMENT_VALUES } from "../policy.ts";
import { invalid, Problem } from "./problem.ts";
import type { ApiRequest } from "./route.ts";

export type DocumentFormat = "json" | "yaml";

export const DOCUMENT_LIMITS: SizeLimits = { values: DOCUMENT_VALUES, characters: DOCUMENT_BYTES };
/** The memory to reserve for a document whose size is not known yet, and for a change of a document. */
export const DOCUMENT_ROOM_BYTES: number = 4 * DOCUMENT_BYTES;

export interface StoredDocument {
  readonly entries: readonly EntryView[];
  /** The store's revision. */
  readonly revision: number;
}

/** The format that the parameter `format` or a header names. */
export function formatOf({ query }: ApiRequest, mediaTypes: string = ""): DocumentFormat | undefined {
  const format =
    query.text("format") ?? /json|ya?ml/i.exec(mediaTypes)?.[0].toLowerCase().replace("yml", "yaml");
  if (format === undefined || format === "json" || format === "yaml") return format;
  throw invalid(`format must be json or yaml; got "${format}"`);
}

/** Returns the key ranges of the request's document. */
export async function rangesOf({ kv, name: prefix, query }: ApiRequest): Promise<KeySpan[]> {
  if (!isUtf8(prefix)) throw invalid("the prefix of a document must be UTF-8 text");
  if (endsInName(prefix))
    throw invalid(`the prefix must end with a separator, as in ${JSON.stringify(`${prefix}/`)}`);
  const span = boundsOf({ prefix });
  const user = query.flag("readableOnly") ? await kv.access.whoami() : undefined;
  const parts = user === undefined || user.unrestricted ? [] : new Allowance(user.rights).readableParts(span);
  // If the caller may read nothing, the store reports the denial.
  return parts.length === 0 ? [span] : parts;
}

/** Returns undefined if the document is beyond the limits. */
export async function readDocument(
  request: ApiRequest,
  ranges: readonly KeySpan[],
  reading: KvReadOptions,
): Promise<StoredDocument | undefined> {
  const outcome = await readIfRoom(request, ranges, reading);
  if (outcome !== "no room") return outcome;
  await request.memory.waitFor(DOCUMENT_ROOM_BYTES);
  return readDocument(request, ranges, reading);
}

async function readIfRoom(
  { kv, memory }: ApiRequest,
  ranges: readonly KeySpan[],
  reading: KvReadOptions,
): Promise<StoredDocument | undefined | "no room"> {
  const entries: EntryView[] = [];
  let { revision = 0 } = reading;
  let bytes = 0;
  for (const range of ranges) {
    let from: Uint8Array | undefined;
    do {
      if (entries.length > 0 && !memory.tryHoldInTurn(DOCUMENT_ROOM_BYTES)) return "no room";
      const page = await kv.entryPage({ ...reading, ...range, revision, from, values: true });
      mapEntries(page, asView, (entry) => {
        entries.push(entry);
        bytes += entry.key.length + entry.size;
      });
      if (bytes > DOCUMENT_BYTES || hasTooManyValues(entries)) return undefined;
      revision ||= page.revision;
      from = page.next;
    } while (from.length > 0);
    // The store is still empty. A further read at revision 0 would see later writes.
    if (revision === 0) break;
  }
  return { entries, revision };
}

function hasTooManyValues(entries: readonly EntryView[]): boolean {
  if (entries.length <= DOCUMENT_VALUES) return false;
  return (
    entries.length > 2 * DOCUMENT_VALUES ||
    entries.filter(({ key }) => !isMarksKey(key)).length > DOCUMENT_VALUES
  );
}

/** A put raises the newest revision, and a deletion alone lowers the number of keys. So equal tags mean equal keys. */
export function tagOf({ entries }: StoredDocument): string {
  const newest = entries.reduce((revision, { modRevision }) => Math.max(revision, modRevision), 0);
  return `${newest}-${entries.length}`;
}

export function exists({ entries }: StoredDocument): boolean {
  return entries.some(({ key }) => !isMarksKey(key));
}

/** Runs work on the document. @throws Problem if the keys form no document, or if its format cannot hold it */
export function withDocument<Result>(
  prefix: Buffer,
  { entries }: StoredDocument,
  work: (document: DocumentMap) => Result,
): Result {
  try {
    return work(documentOf(prefix, entries));
  } catch (error) {
    if (!(error instanceof DocumentError)) throw error;
    throw new Problem("CONFLICT", error.message, { fields: jsonData("key", error.key) });
  }
}

/** @param words  the arguments of `kv_client` that do the request's job */
export function tooLarge({ server }: ApiRequest, problem: string, words: readonly string[]): Problem {
  const command = shellCommand(["kv_client", `--server=${server}`, ...words]);
  return new Problem("TOO_LARGE", `${problem}; use ${command}`, { fields: { command } });
}

export const BEYOND_LIMITS: string = `the document has more than ${DOCUMENT_VALUES} values or ${DOCUMENT_BYTES} bytes`;
