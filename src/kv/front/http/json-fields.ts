import { decodeText, encodingOf } from "../../../base/text-encoding.ts";
import { KV_OPS_MAX } from "../../gen/kv.ts";
import { conflictingField, exceededJsonLimit } from "./json-limits.ts";
import { invalid, Problem } from "./problem.ts";

/** An object in the body of a request. Each method throws a `Problem` that names the field. */
export class JsonFields {
  private readonly fields: Readonly<Record<string, unknown>>;
  private readonly path: string;
  private readonly unread: Set<string>;

  /** Parses a request body. An empty body counts as `{}`. */
  static of(body: Buffer): JsonFields {
    let parsed: unknown;
    try {
      const text = decodeText(body);
      const utf8 = encodingOf(body) === "utf-8" ? body : Buffer.from(text);
      const problem = exceededJsonLimit(utf8);
      if (problem !== undefined) throw problem;
      parsed = JSON.parse(text.trim() || "{}");
      const repeated = conflictingField(utf8);
      if (repeated !== undefined)
        throw invalid(`the field "${repeated.slice(0, 100)}" is given more than once`);
    } catch (error) {
      if (error instanceof Problem) throw error;
      throw invalid(`the body is not valid UTF-8 JSON: ${(error as Error).message}`);
    }
    return new JsonFields(parsed, "");
  }

  private constructor(value: unknown, path: string) {
    if (typeof value !== "object" || value === null || Array.isArray(value))
      throw invalid(`${path.slice(0, -1) || "the body"} must be an object`);
    this.fields = value as Record<string, unknown>;
    this.path = path;
    // Treat null fields as absent, because many JSON encoders write null for an unset field, and Go
    // does for an empty list.
    this.unread = new Set(Object.keys(value).filter((name) => this.fields[name] !== null));
  }

  /** Reads bytes from the text field `name`, or from its hexadecimal variant, such as `keyHex` for `key`. */
  bytes(name: string): Buffer | undefined {
    const text = this.take<string>(
      name,
      "Unicode text",
      (value) => typeof value === "string" && !/\p{Surrogate}/u.test(value),
    );
    if (text !== undefined) return Buffer.from(text);
    const isHex = (value: unknown): boolean =>
      typeof value === "string" && value.length % 2 === 0 && !/[^0-9a-f]/i.test(value);
    const hex = this.take<string>(`${name}Hex`, "hex", isHex);
    return hex === undefined ? undefined : Buffer.from(hex, "hex");
  }

  text(name: string): string | undefined {
    return this.take(name, "text", (value) => typeof value === "string");
  }

  hasText(name: string): boolean {
    return typeof this.fields[name] === "string";
  }

  integer(name: string): number | undefined {
    return this.take(name, "an integer between -(2^53 - 1) and 2^53 - 1", Number.isSafeInteger);
  }

  flag(name: string): boolean | undefined {
    return this.take(name, "true or false", (value) => typeof value === "boolean");
  }

  objects(name: string): JsonFields[] {
    const items = this.take<unknown[]>(name, "an array", Array.isArray) ?? [];
    if (items.length > KV_OPS_MAX) throw invalid(`${this.path}${name} has more than ${KV_OPS_MAX} items`);
    return items.map((item, at) => new JsonFields(item, `${this.path}${name}[${at}].`));
  }

  required<Value>(name: string, value: Value | undefined): Value {
    if (value !== undefined) return value;
    throw invalid(`${this.path}${name} is missing`);
  }

  /** Rejects the object if it has a field that has not been read. */
  end(): void {
    const [other] = this.unread;
    if (other !== undefined) throw invalid(`${this.path}${other.slice(0, 100)} is not a valid field here`);
  }

  private take<Value>(name: string, kind: string, isRight: (value: unknown) => boolean): Value | undefined {
    if (!this.unread.delete(name)) return undefined;
    if (isRight(this.fields[name])) return this.fields[name] as Value;
    throw invalid(`${this.path}${name} must be ${kind}`);
  }
}
