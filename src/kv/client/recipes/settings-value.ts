/** Turns the keys under a prefix into a value of the application's schema (rules 21.5 and 21.6). */
import type { Buffer } from "node:buffer";
import { escapeControls } from "../../../base/quote-data.ts";
import {
  type DocumentMap,
  type DocumentNode,
  type DocumentValue,
  documentOf,
  kindOf,
} from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { fromLatin1 } from "../../protocol/model/latin1.ts";
import { KvDecodeError } from "../errors.ts";
import type { KvSchema, SchemaIssue } from "../keys/codecs.ts";
import type { CachedPair } from "./cached-pairs.ts";

/** The whole keys under a prefix and their values, as Latin-1 strings in key order. */
export type SettingsState = readonly Pick<CachedPair, "key" | "value">[];

export interface InvalidSettings {
  readonly error: KvDecodeError;
  /** Names what is invalid, but leaves out the schema's messages, which may quote a secret. */
  readonly summary: string;
}

export type Reading<Value> = { readonly value: Value } | InvalidSettings;

/** The fields that the schema has rejected. For each, its messages, and the node of the document if there is one. */
type Rejections = Map<string, { readonly node: DocumentNode | undefined; readonly messages: Set<string> }>;

const NAMED_KEYS_MAX = 10;
const NOT_ASCII = /[\x80-\xff]/;
/** Only a number with many digits or a large exponent can be too large for a float. */
const LONG_NUMBER = /\d{16}|\d[eE]\+?\d{3}/;

/** Rebuilds the document of a state, and validates it. It does not reject, even if the schema throws. */
export async function readSettings<Value>(
  prefix: Buffer,
  state: SettingsState,
  schema: KvSchema<Value>,
): Promise<Reading<Value>> {
  try {
    const pairs = state.map(({ key, value }) => ({ key: textOrBytes(key), value: textOrBytes(value) }));
    return await validate(prefix, documentOf(prefix, pairs), schema);
  } catch (cause) {
    const summary = cause instanceof DocumentError ? cause.message : "the schema has thrown an exception";
    return invalid(prefix, cause, summary);
  }
}

/** ASCII needs no decoding, which would be a large part of the time that a change takes. */
function textOrBytes(latin1: string): string | Uint8Array {
  return NOT_ASCII.test(latin1) ? fromLatin1(latin1) : latin1;
}

/** A Standard Schema does not reveal its types. So each value that it rejects is offered again, in its second reading. */
async function validate<Value>(
  prefix: Buffer,
  document: DocumentMap,
  schema: KvSchema<Value>,
): Promise<Reading<Value>> {
  /** The values that have their second reading, with the messages for their first. */
  const reread = new Map<DocumentNode, ReadonlySet<string>>();
  for (;;) {
    const result = await schema["~standard"].validate(inputOf(document, reread));
    if (result.issues === undefined) return { value: result.value };
    const rejections = rejectionsOf(String(prefix), document, result.issues);
    const { size } = reread;
    for (const { node, messages } of rejections.values())
      if (node !== undefined && hasSecondReading(node) && !reread.has(node)) reread.set(node, messages);
    if (reread.size === size) return rejected(prefix, rejections, reread);
  }
}

function hasSecondReading(node: DocumentNode): boolean {
  return node.kind !== "map" && secondKindOf(node) !== node.kind;
}

function secondKindOf({ kind, text }: DocumentValue): DocumentValue["kind"] {
  if (kind === "string") return kindOf(text);
  return text === "" ? kind : "string";
}

function inputOf(node: DocumentNode, reread: ReadonlyMap<DocumentNode, unknown>): unknown {
  if (node.kind === "map") {
    const fields: [string, unknown][] = [];
    for (const [name, inner] of node.entries) fields.push([name, inputOf(inner, reread)]);
    // Unlike an assignment, this treats `__proto__` as an ordinary name.
    return Object.fromEntries(fields);
  }
  const { text } = node;
  switch (reread.has(node) ? secondKindOf(node) : node.kind) {
    case "string":
      return text;
    case "null":
      return null;
    case "boolean":
      return text.toLowerCase() === "true";
    case "number":
      return numberOrText(text);
    case "json":
      return JSON.parse(text, LONG_NUMBER.test(text) ? keepLargeNumbers : undefined);
  }
}

function numberOrText(literal: string): number | string {
  const number = Number(literal);
  const fits = Number.isSafeInteger(number) || (Number.isFinite(number) && /[.eE]/.test(literal));
  return fits ? number : literal;
}

function keepLargeNumbers(_: string, value: unknown, context?: { readonly source?: string }): unknown {
  return typeof value === "number" ? numberOrText(context!.source!) : value;
}

function rejectionsOf(prefix: string, document: DocumentMap, issues: readonly SchemaIssue[]): Rejections {
  const rejections: Rejections = new Map();
  for (const { path = [], message } of issues) {
    const names = Array.from(path, (step) => String(typeof step === "object" ? step.key : step));
    let node: DocumentNode | undefined = document;
    for (const name of names) node = node?.kind === "map" ? node.entries.get(name) : undefined;
    rejections.getOrInsert(prefix + names.join("/"), { node, messages: new Set() }).messages.add(message);
  }
  return rejections;
}

function rejected(
  prefix: Buffer,
  rejections: Rejections,
  reread: ReadonlyMap<DocumentNode, ReadonlySet<string>>,
): InvalidSettings {
  const named = rejections.entries().take(NAMED_KEYS_MAX).toArray();
  const problems = named.map(([key, { node, messages }]) => {
    const first = (node && reread.get(node)) ?? messages;
    const second = [...messages.difference(first)];
    const form = node?.kind === "string" ? "without its quotes" : "as text";
    return `${key}: ${[...first].join(", ")}${second.length > 0 ? ` (${form}: ${second.join(", ")})` : ""}`;
  });
  const more = rejections.size > named.length ? [`and ${rejections.size - named.length} more`] : [];
  const cause = new TypeError(escapeControls([...problems, ...more].join("; ")));
  const keys = escapeControls([...named.map(([key]) => key), ...more].join(", "));
  return invalid(prefix, cause, `the schema rejects ${keys}`);
}

function invalid(prefix: Buffer, cause: unknown, summary: string): InvalidSettings {
  const subject = `the settings under ${escapeControls(String(prefix))}`;
  return { error: new KvDecodeError(prefix, cause, subject), summary };
}
