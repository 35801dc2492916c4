/**
 * This folder rebuilds a document from the keys under a prefix, as docs/reference/documents.md specifies, and converts it to
 * JSON and to environment variables. It knows no client and no file format. Start reading at `documentOf`.
 */
import { isUtf8 } from "node:buffer";
import { DocumentError, quoteKey } from "./document-error.ts";
import { directoryOfMarksKey, type Marks, parseMarks, unquotedEntryOf } from "./marks.ts";

export type DocumentNode = DocumentMap | DocumentValue;

export interface DocumentMap {
  readonly kind: "map";
  readonly entries: Map<string, DocumentNode>;
  /** The names that had no quotes in YAML, although they look like another type. */
  unquotedNames?: Set<string>;
}

/** The value of one key. */
export interface DocumentValue {
  /** `json` is a list or an object. */
  readonly kind: "string" | "number" | "boolean" | "null" | "json";
  /** The stored text, so a number keeps all its digits. */
  readonly text: string;
  /** The whole key, for messages. */
  readonly key: string;
  readonly mark: string | undefined;
  /** The position of its prefix, if the document is merged from several. */
  readonly layer: number;
}

/** A key and its value, as bytes or as text that is already decoded. */
export interface DocumentPair {
  readonly key: Uint8Array | string;
  readonly value: Uint8Array | string;
  readonly isLock?: boolean | undefined;
}

/** A name in the path of a key. */
export interface PathStep {
  /** The part of the key that precedes the name. */
  readonly directory: string;
  readonly name: string;
}

/** The number of names in the path of a value. */
const DEPTH_MAX = 64;
const BOOLEAN = /^(?:true|True|TRUE|false|False|FALSE)$/;
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/**
 * Rebuilds the document under a prefix.
 * @param pairs  the keys that start with the prefix, in any order
 * @throws DocumentError
 */
export function documentOf(
  prefix: Uint8Array | string,
  pairs: Iterable<DocumentPair>,
  layer: number = 0,
): DocumentMap {
  const start = textOf(prefix, prefix).length;
  const marks = new Map<string, Marks>();
  const values: [key: string, text: string][] = [];
  for (const pair of pairs) {
    if (pair.isLock) continue;
    const key = textOf(pair.key, pair.key);
    const text = textOf(pair.value, pair.key);
    const directory = directoryOfMarksKey(key);
    if (directory === undefined) values.push([key, text]);
    else parseMarks(key, text, marks.getOrInsert(directory, new Map()));
  }
  const root: DocumentMap = { kind: "map", entries: new Map() };
  for (const [key, text] of values) {
    const path = pathOf(key, start, marks);
    if (path.length > DEPTH_MAX)
      throw new DocumentError("TOO_DEEP", key, `is nested more than ${DEPTH_MAX} levels deep`);
    const { directory, name } = path.pop()!;
    const mark = marks.get(directory)?.get(name);
    const parent = path.reduce((map, step) => innerMap(withStyleOf(step, map, marks), step.name), root);
    withStyleOf({ directory, name }, parent, marks);
    const isFolderKey = name === "" && text === "" && mark === undefined;
    if (!isFolderKey) addValue(parent, name, { kind: kindOf(text, mark), text, key, mark, layer });
  }
  return root;
}

/** Adds a later layer to a document. Maps are merged name by name, and any other value replaces the earlier one. */
export function mergeInto(earlier: DocumentMap, later: DocumentMap): DocumentMap {
  for (const [name, node] of later.entries) {
    const existing = earlier.entries.get(name);
    if (existing?.kind !== "map") earlier.entries.set(name, node);
    else if (node.kind === "map") mergeInto(existing, node);
    else if (node.kind !== "json" || node.text !== "{}") earlier.entries.set(name, node);
  }
  return earlier;
}

export function* valuesOf({ entries }: DocumentMap): Generator<DocumentValue, void> {
  for (const node of entries.values()) {
    if (node.kind === "map") yield* valuesOf(node);
    else yield node;
  }
}

/** Yields the keys of the strings that some readers of YAML take for another type, such as `no`. */
export function* unquotedKeys(document: DocumentMap): Generator<string, void> {
  for (const { kind, mark, key } of valuesOf(document))
    if (kind === "string" && mark === "unquoted") yield key;
}

/**
 * Splits a key into names. A name ends at the next slash, unless its directory has a mark for a longer name.
 * @param start  the length of the document's prefix
 * @param marks  the marks of each directory
 */
export function pathOf(
  key: string,
  start: number,
  marks: Pick<ReadonlyMap<string, Marks>, "get">,
): PathStep[] {
  const path: PathStep[] = [];
  for (let at = start; at <= key.length;) {
    const directory = key.slice(0, at);
    const marked = marks.get(directory);
    const slash = key.indexOf("/", at);
    const shortest = slash < 0 ? key.length : slash;
    let end = marked === undefined ? shortest : key.length;
    while (end > shortest && !marked?.has(key.slice(at, end))) end = key.lastIndexOf("/", end - 1);
    path.push({ directory, name: key.slice(at, end) });
    at = end + 1;
  }
  return path;
}

/** Returns the type of a value. */
export function kindOf(text: string, mark?: string): DocumentValue["kind"] {
  if (mark === "string") return "string";
  if (mark === "null" && text === "") return "null";
  if (BOOLEAN.test(text)) return "boolean";
  if (NUMBER.test(text) && Number.isFinite(Number(text))) return "number";
  return isListOrObject(text) ? "json" : "string";
}

function isListOrObject(text: string): boolean {
  if (!text.startsWith("[") && !text.startsWith("{")) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Records in a map whether one of its names had no quotes. */
function withStyleOf(
  { directory, name }: PathStep,
  map: DocumentMap,
  marks: ReadonlyMap<string, Marks>,
): DocumentMap {
  if (marks.get(directory)?.has(unquotedEntryOf(name)))
    map.unquotedNames = (map.unquotedNames ?? new Set<string>()).add(name);
  return map;
}

function innerMap({ entries }: DocumentMap, name: string): DocumentMap {
  const existing = entries.get(name);
  if (existing?.kind === "map") return existing;
  if (existing !== undefined) requirePlaceholder(existing);
  const map: DocumentMap = { kind: "map", entries: new Map() };
  entries.set(name, map);
  return map;
}

function addValue({ entries }: DocumentMap, name: string, value: DocumentValue): void {
  if (entries.has(name)) requirePlaceholder(value);
  else entries.set(name, value);
}

/** A null or an empty map gives way to keys below it. Any other value would be lost. */
export function isPlaceholder(text: string): boolean {
  return text === "" || text === "{}";
}

function requirePlaceholder({ key, text }: DocumentValue): void {
  if (isPlaceholder(text)) return;
  throw new DocumentError(
    "VALUE_AND_MAP",
    key,
    `has a value, and there are also keys under ${quoteKey(`${key}/`)}; delete the value or those keys`,
  );
}

function textOf(bytes: Uint8Array | string, key: Uint8Array | string): string {
  if (typeof bytes === "string") return bytes;
  if (!isUtf8(bytes))
    throw new DocumentError(
      "NOT_TEXT",
      key,
      "or its value is not UTF-8 text; keep binary data under another prefix",
    );
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}
