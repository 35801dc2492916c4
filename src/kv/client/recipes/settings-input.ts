/** A document as the input of a schema, in which a value can have two readings (rules 21.5, 21.6 and 21.11). */
import { type DocumentNode, type DocumentValue, kindOf } from "../../document/document.ts";

/** One reading of a field. */
export type Shape = string | number | boolean | null | Field[] | Map<string, Field>;

/** A member of a map, or an item of a list. */
export interface Field {
  /** The whole key, if the value has one of its own. */
  readonly key?: string;
  readonly first: Shape;
  readonly second?: Shape | undefined;
  /** The reading that the schema gets. A null is left out as `missing` (rule 21.11). */
  reading: "first" | "second" | "missing";
}

/** Only a number with many digits or a large exponent can be too large for a float. */
const LONG_NUMBER = /\d{16}|\d[eE]\+?\d{3}/;

const ABSENT = Symbol("absent");

export function fieldOf(node: DocumentNode): Field {
  if (node.kind === "map") {
    const members = new Map<string, Field>();
    for (const [name, inner] of node.entries) members.set(name, fieldOf(inner));
    return { first: members, reading: "first" };
  }
  const { kind, text, key } = node;
  const secondKind = kind === "string" ? kindOf(text) : "string";
  const second = secondKind === kind || text === "" ? undefined : shapeOfText(secondKind, text);
  return { key, first: shapeOfText(kind, text), second, reading: "first" };
}

/** Returns the reading that the schema gets. */
export function shapeOf({ first, second, reading }: Field): Shape | undefined {
  return reading === "second" ? second : first;
}

/** Returns a new plain value, because a schema may change its input. */
export function inputOf(field: Field): unknown {
  const shape = shapeOf(field);
  if (Array.isArray(shape)) return shape.map(inputOf);
  if (!(shape instanceof Map)) return shape;
  const members: [string, unknown][] = [];
  for (const [name, member] of shape) if (member.reading !== "missing") members.push([name, inputOf(member)]);
  // Unlike an assignment, this treats `__proto__` as an ordinary name.
  return Object.fromEntries(members);
}

/** Returns the field of each name in a path, as far as the document has them. */
export function fieldsAlong(root: Field, names: readonly string[]): Field[] {
  const fields: Field[] = [];
  for (const name of names) {
    const shape = shapeOf(fields.at(-1) ?? root);
    const field = Array.isArray(shape) ? shape[Number(name)] : shape instanceof Map && shape.get(name);
    if (!field) break;
    fields.push(field);
  }
  return fields;
}

/**
 * Yields the path of each value that has two readings, and has neither of them in a schema's result. A name that the
 * result lacks may be unknown to the schema or renamed by it, so it counts only if a cast to a string would change its text.
 */
export function* changedPaths(
  field: Field,
  result: unknown,
  names: readonly string[] = [],
): Generator<readonly string[], void> {
  const { first, second } = field;
  if (second !== undefined) {
    const isIntact =
      result === ABSENT
        ? typeof first !== "number" || String(first) === second
        : hasReading(result, field, "first") || hasReading(result, field, "second");
    if (!isIntact) yield names;
  } else if (first instanceof Map)
    for (const [name, member] of first) yield* changedPaths(member, memberOf(result, name), [...names, name]);
}

/** The schema may have added defaults to a list or an object, or dropped its unknown names. Their own values have one reading. */
function hasReading(result: unknown, field: Field, reading: "first" | "second"): boolean {
  const shape = field[reading];
  return typeof shape === "object" ? typeof result === "object" && reading === "first" : result === shape;
}

function memberOf(result: unknown, name: string): unknown {
  if (result === ABSENT) return ABSENT;
  if (typeof result !== "object" || result === null) return undefined;
  return name in result ? (result as Record<string, unknown>)[name] : ABSENT;
}

function shapeOfText(kind: DocumentValue["kind"], text: string): Shape {
  switch (kind) {
    case "string":
      return text;
    case "null":
      return null;
    case "boolean":
      return text.toLowerCase() === "true";
    case "number":
      return numberOrText(text);
    case "json":
      return shapeOfJson(JSON.parse(text, LONG_NUMBER.test(text) ? keepLargeNumbers : undefined));
  }
}

function shapeOfJson(value: unknown): Shape {
  if (typeof value !== "object" || value === null) return value as Shape;
  const fieldOfJson = (inner: unknown): Field => ({ first: shapeOfJson(inner), reading: "first" });
  if (Array.isArray(value)) return value.map(fieldOfJson);
  return new Map(Object.entries(value).map(([name, inner]) => [name, fieldOfJson(inner)]));
}

function numberOrText(literal: string): number | string {
  const number = Number(literal);
  const fits = Number.isSafeInteger(number) || (Number.isFinite(number) && /[.eE]/.test(literal));
  return fits ? number : literal;
}

function keepLargeNumbers(_: string, value: unknown, context?: { readonly source?: string }): unknown {
  return typeof value === "number" ? numberOrText(context!.source!) : value;
}
