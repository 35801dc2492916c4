/** A document as the input of a schema, in which a value can have two readings (rules 21.5, 21.6 and 21.11). */
import { type DocumentNode, type DocumentValue, kindOf } from "../../document/document.ts";

/** One reading of a field. */
export type Shape = string | number | boolean | null | Field[] | Map<string, Field>;

/** A member of a map, or an item of a list. */
export interface Field {
  readonly first: Shape;
  readonly second?: Shape | undefined;
  /** The reading that the schema gets. A null is left out as `missing`, and `only` rules that out (rule 21.11). */
  reading: "first" | "second" | "missing" | "only";
}

/** Only a number with many digits or a large exponent can be too large for a float. */
const LONG_NUMBER = /\d{16}|\d[eE]\+?\d{3}/;

export function fieldOf(node: DocumentNode): Field {
  if (node.kind === "map") {
    const members = new Map<string, Field>();
    for (const [name, inner] of node.entries) members.set(name, fieldOf(inner));
    return { first: members, reading: "first" };
  }
  const { kind, text } = node;
  const secondKind = kind === "string" ? kindOf(text) : "string";
  const second = secondKind === kind || text === "" ? undefined : shapeOfText(secondKind, text);
  return { first: shapeOfText(kind, text), second, reading: "first" };
}

/** Moves a field on from its first reading. Returns false if it has no further one. */
export function readAgain(field: Field): boolean {
  if (field.reading !== "first" || (field.first !== null && field.second === undefined)) return false;
  field.reading = field.first === null ? "missing" : "second";
  return true;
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

export function fieldAt(root: Field, names: readonly string[]): Field | undefined {
  let field: Field | undefined = root;
  for (const name of names) {
    const shape: Shape | undefined = field && shapeOf(field);
    if (Array.isArray(shape)) field = shape[Number(name)];
    else field = shape instanceof Map ? shape.get(name) : undefined;
  }
  return field;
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
  const fieldOfJson = (inner: unknown): Field => ({
    first: shapeOfJson(inner),
    reading: Array.isArray(value) ? "only" : "first",
  });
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
