/** Turns the keys of a document into a value of the application's schema (rules 21.5 and 21.6). */
import type { Buffer } from "node:buffer";
import { escapeControls } from "../../../base/quote-data.ts";
import { isPromise } from "../../../oncrpc/late-result.ts";
import { mergeSpellings } from "../../document/spellings.ts";
import type { Deadline } from "../../platform/deadline.ts";
import { KvDecodeError } from "../errors.ts";
import type { KvSchema, SchemaIssue } from "../keys/codecs.ts";
import type { Invalid, Reading } from "./document-follower.ts";
import { type DocumentState, layersOfState } from "./document-state.ts";
import { changedPaths, type Field, fieldOf, fieldsAlong, inputOf } from "./settings-input.ts";
import { chooseReadings, type JsonSchema, typesOf } from "./settings-types.ts";

/** Why the schema rejects a value, or what it has done to it. */
interface Problem {
  readonly names: readonly string[];
  readonly message: string;
}

const NAMED_KEYS_MAX = 10;
const DECLARE_TYPES =
  "the schema does not declare its types, so text cannot be told from a number or a boolean; use a schema that has Standard JSON Schema, such as one of Zod or of Valibot's toStandardJsonSchema";

export class SettingsReader<Value> {
  /** Names the settings in a message. */
  readonly subject: string;
  private readonly prefixes: readonly Buffer[];
  private readonly schema: KvSchema<Value>;
  /** Undefined if the schema does not declare its types. */
  private readonly types: JsonSchema | undefined;

  constructor(prefixes: readonly Buffer[], schema: KvSchema<Value>) {
    this.subject = `the settings under ${escapeControls(prefixes.join(", "))}`;
    this.prefixes = prefixes;
    this.schema = schema;
    this.types = typesOf(schema);
  }

  /** Rebuilds the document of a state, and validates it once. It does not reject, even if the schema throws. */
  async read(state: DocumentState, deadline: Deadline): Promise<Reading<Value, KvDecodeError>> {
    let root: Field;
    try {
      root = fieldOf(mergeSpellings(layersOfState(this.prefixes, state)));
      if (this.types !== undefined) chooseReadings(root, this.types);
    } catch (cause) {
      return this.invalid((cause as Error).message, cause);
    }
    try {
      const validation = this.schema["~standard"].validate(inputOf(root));
      const result = isPromise(validation) ? await deadline.race(validation) : validation;
      if (result === undefined) return this.invalid("the schema has not finished within the timeout");
      if (result.issues !== undefined) return this.rejected(root, result.issues.map(problemOf), "rejects");
      // Without declared types, a cast or a fallback shows only in the result.
      const changed = this.types === undefined ? [...changedPaths(root, result.value)] : [];
      if (changed.length === 0) return { value: result.value };
      const problems = changed.map((names) => ({ names, message: "the result has another value" }));
      return this.rejected(root, problems, "changes");
    } catch (cause) {
      return this.invalid("the schema has thrown an exception", cause);
    }
  }

  private rejected(root: Field, problems: readonly Problem[], verb: string): Invalid<KvDecodeError> {
    const byKey = new Map<string, Set<string>>();
    let needsTypes = false;
    for (const { names, message } of problems) {
      const fields = fieldsAlong(root, names);
      const field = fields[names.length - 1];
      const messages = byKey.getOrInsert(this.keyOf(fields, names), new Set());
      messages.add(field?.reading === "missing" ? "must not be null" : message);
      needsTypes ||= this.types === undefined && (field?.second !== undefined || field?.first === null);
    }
    const named = byKey.entries().take(NAMED_KEYS_MAX).toArray();
    const more = byKey.size > named.length ? [`and ${byKey.size - named.length} more`] : [];
    const advice = needsTypes ? `; ${DECLARE_TYPES}` : "";
    const details = [...named.map(([key, messages]) => `${key}: ${[...messages].join(", ")}`), ...more];
    const keys = [...named.map(([key]) => key), ...more];
    return this.invalid(
      `the schema ${verb} ${escapeControls(keys.join(", "))}${advice}`,
      new TypeError(escapeControls(details.join("; ")) + advice),
    );
  }

  /** Returns the key that holds a path. A missing value gets its key in the last layer. */
  private keyOf(fields: readonly Field[], names: readonly string[]): string {
    const at = fields.findIndex(({ key }) => key !== undefined);
    if (at < 0) return this.prefixes.at(-1) + names.join("/");
    return [fields[at]!.key, ...names.slice(at + 1)].join("/");
  }

  private invalid(summary: string, cause: unknown = new TypeError(summary)): Invalid<KvDecodeError> {
    return { error: new KvDecodeError(this.prefixes[0]!, cause, this.subject), summary };
  }
}

function problemOf({ path = [], message }: SchemaIssue): Problem {
  return { names: Array.from(path, (step) => String(typeof step === "object" ? step.key : step)), message };
}
