/** Turns the keys under a prefix into a value of the application's schema (rules 21.5 and 21.6). */
import type { Buffer } from "node:buffer";
import { escapeControls } from "../../../base/quote-data.ts";
import { documentOf } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { fromLatin1 } from "../../protocol/model/latin1.ts";
import { KvDecodeError } from "../errors.ts";
import type { KvSchema, SchemaIssue } from "../keys/codecs.ts";
import type { CachedPair } from "./cached-pairs.ts";
import { type Field, fieldAt, fieldOf, inputOf, readAgain } from "./settings-input.ts";
import { chooseReadings } from "./settings-types.ts";

/** The whole keys under a prefix and their values, as Latin-1 strings in key order. */
export type SettingsState = readonly Pick<CachedPair, "key" | "value">[];

export interface InvalidSettings {
  readonly error: KvDecodeError;
  /** Names what is invalid, but leaves out the schema's messages, which may quote a secret. */
  readonly summary: string;
}

export type Reading<Value> = { readonly value: Value } | InvalidSettings;

/** The fields that the schema has rejected. For each, its messages, and the field itself if the document has it. */
type Rejections = Map<string, { readonly field: Field | undefined; readonly messages: Set<string> }>;

const NAMED_KEYS_MAX = 10;
const NOT_ASCII = /[\x80-\xff]/;

/** Rebuilds the document of a state, and validates it. It does not reject, even if the schema throws. */
export async function readSettings<Value>(
  prefix: Buffer,
  state: SettingsState,
  schema: KvSchema<Value>,
): Promise<Reading<Value>> {
  try {
    const pairs = state.map(({ key, value }) => ({ key: textOrBytes(key), value: textOrBytes(value) }));
    return await validate(prefix, fieldOf(documentOf(prefix, pairs)), schema);
  } catch (cause) {
    const summary = cause instanceof DocumentError ? cause.message : "the schema has thrown an exception";
    return invalid(prefix, cause, summary);
  }
}

/** ASCII needs no decoding, which would be a large part of the time that a change takes. */
function textOrBytes(latin1: string): string | Uint8Array {
  return NOT_ASCII.test(latin1) ? fromLatin1(latin1) : latin1;
}

/** Declared types may be missing, and do not show every check. So a value whose first reading is rejected gets its second. */
async function validate<Value>(
  prefix: Buffer,
  root: Field,
  schema: KvSchema<Value>,
): Promise<Reading<Value>> {
  chooseReadings(root, schema);
  /** The messages for the first readings that were rejected. */
  const reread = new Map<Field, ReadonlySet<string>>();
  for (;;) {
    const result = await schema["~standard"].validate(inputOf(root));
    if (result.issues === undefined) return { value: result.value };
    const rejections = rejectionsOf(String(prefix), root, result.issues);
    const { size } = reread;
    for (const { field, messages } of rejections.values())
      if (field !== undefined && readAgain(field)) reread.set(field, messages);
    if (reread.size === size) return rejected(prefix, rejections, reread);
  }
}

function rejectionsOf(prefix: string, root: Field, issues: readonly SchemaIssue[]): Rejections {
  const rejections: Rejections = new Map();
  for (const { path = [], message } of issues) {
    const names = Array.from(path, (step) => String(typeof step === "object" ? step.key : step));
    const field = fieldAt(root, names);
    rejections.getOrInsert(prefix + names.join("/"), { field, messages: new Set() }).messages.add(message);
  }
  return rejections;
}

function rejected(
  prefix: Buffer,
  rejections: Rejections,
  reread: ReadonlyMap<Field, ReadonlySet<string>>,
): InvalidSettings {
  const named = rejections.entries().take(NAMED_KEYS_MAX).toArray();
  const problems = named.map(([key, { field, messages }]) => {
    if (field?.reading === "missing") return `${key}: must not be null`;
    const first = (field && reread.get(field)) ?? messages;
    const second = [...messages.difference(first)];
    const form = typeof field?.second === "string" ? "as text" : "without its quotes";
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
