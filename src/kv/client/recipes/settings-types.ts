/**
 * Chooses each value's reading from the types that a schema declares through Standard JSON Schema (rule 21.5). A schema's
 * issues alone do not show them: a union reports no path into its members, and a coercion reports nothing.
 */
import type { KvSchema } from "../keys/codecs.ts";
import { type Field, type Shape, shapeOf } from "./settings-input.ts";

export type JsonSchema = boolean | Keywords;

/** The keywords that decide a type or select a member of a union. The schema itself checks all others. */
interface Keywords {
  readonly $ref?: string;
  readonly allOf?: readonly JsonSchema[];
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly additionalProperties?: JsonSchema;
  readonly required?: readonly string[];
  readonly prefixItems?: readonly JsonSchema[];
  readonly items?: JsonSchema;
}

interface StandardJsonSchema {
  readonly jsonSchema?: { readonly input: (options: object) => Keywords };
}

/** An item of a list or an entry of a record has no default, unlike a field. */
type Role = "item" | "required" | "optional";

type Container = Extract<Shape, object>;

const TYPE_KEYWORDS = ["$ref", "allOf", "anyOf", "oneOf", "type", "const", "enum"];

/** Without their options, Zod, Valibot and ArkType describe nothing if JSON Schema lacks one type or check, such as a bigint. */
const CONVERSION = {
  target: "draft-2020-12",
  libraryOptions: {
    unrepresentable: "any",
    errorMode: "ignore",
    fallback: ({ base }: { base: unknown }): unknown => base,
  },
};

/** Returns undefined if the schema cannot describe its input. */
export function typesOf(schema: KvSchema<unknown>): JsonSchema | undefined {
  try {
    return (schema["~standard"] as StandardJsonSchema).jsonSchema?.input(CONVERSION);
  } catch {
    return undefined;
  }
}

/** Gives each field under `root` its declared name, and its other reading if its declared type fits only that one. */
export function chooseReadings(root: Field, types: JsonSchema): void {
  new DeclaredTypes(types).choose(root, [types], "item");
}

class DeclaredTypes {
  private readonly root: JsonSchema;
  /** Each container is compared with each schema only once, so that nested unions do not multiply the work. */
  private readonly verdicts = new Map<Container, Map<Keywords, boolean>>();

  constructor(root: JsonSchema) {
    this.root = root;
  }

  /** @param schemas  what the members of the enclosing unions declare for the field */
  choose(field: Field, schemas: readonly JsonSchema[], role: Role): void {
    const { first, second } = field;
    const isAccepted = (shape: Shape): boolean => schemas.some((schema) => this.accepts(schema, shape));
    // A type that JSON Schema cannot express, such as a bigint, looks as if it allowed a null.
    const prefersDefault = role === "optional" && schemas.every(isUntyped);
    if (first === null && role !== "item" && (prefersDefault || !isAccepted(first)))
      field.reading = "missing";
    if (second !== undefined && !isAccepted(first) && isAccepted(second)) field.reading = "second";
    const shape = shapeOf(field);
    if (!isContainer(shape)) return;
    const applicable = new Set<Keywords>();
    for (const schema of schemas) this.collect(schema, shape, applicable);
    const parents = [...applicable];
    if (shape instanceof Map) respell(shape, parents);
    for (const [name, member] of shape.entries()) {
      const declared = parents.map((parent) => memberOf(parent, name)).filter((inner) => inner !== undefined);
      if (declared.length === 0) continue;
      this.choose(member, declared, roleOf(parents, name));
    }
  }

  /** Adds the schemas that apply to a container. A union adds the members that fit, or else all its members. */
  private collect(schema: JsonSchema, shape: Container, applicable: Set<Keywords>): void {
    if (typeof schema === "boolean" || applicable.has(schema)) return;
    applicable.add(schema);
    const members = schema.anyOf ?? schema.oneOf ?? [];
    const fitting = members.filter((member) => this.accepts(member, shape));
    for (const inner of [...this.partsOf(schema), ...(fitting.length > 0 ? fitting : members)])
      this.collect(inner, shape, applicable);
  }

  private accepts(schema: JsonSchema, shape: Shape): boolean {
    if (typeof schema === "boolean") return schema;
    if (!isContainer(shape)) return this.acceptsOutside(schema, shape);
    return this.verdicts
      .getOrInsertComputed(shape, () => new Map())
      .getOrInsertComputed(
        schema,
        () => this.acceptsOutside(schema, shape) && this.acceptsInside(schema, shape),
      );
  }

  private acceptsOutside(schema: Keywords, shape: Shape): boolean {
    const { type } = schema;
    if (typeof type === "string" ? !hasType(shape, type) : type?.every((one) => !hasType(shape, one)))
      return false;
    const values = "const" in schema ? [schema.const] : schema.enum;
    if (values !== undefined && !isContainer(shape) && !values.includes(shape)) return false;
    const fits = (inner: JsonSchema): boolean => this.accepts(inner, shape);
    return this.partsOf(schema).every(fits) && ((schema.anyOf ?? schema.oneOf)?.some(fits) ?? true);
  }

  private acceptsInside(schema: Keywords, shape: Container): boolean {
    if (shape instanceof Map && schema.required?.some((name) => !shape.has(name))) return false;
    for (const [name, { first, second }] of shape.entries()) {
      const declared = memberOf(schema, name) ?? true;
      if (this.accepts(declared, first)) continue;
      if (first === null && hasProperty(schema, name) && !schema.required?.includes(String(name))) continue;
      if (second === undefined || !this.accepts(declared, second)) return false;
    }
    return true;
  }

  /** Returns the schemas that apply together with this one. */
  private partsOf({ $ref, allOf = [] }: Keywords): readonly JsonSchema[] {
    if ($ref === undefined) return allOf;
    let target: unknown = this.root;
    for (const step of $ref.split("/").slice(1))
      target = (target as Record<string, unknown> | undefined)?.[
        step.replaceAll("~1", "/").replaceAll("~0", "~")
      ];
    return [...allOf, (target as JsonSchema | undefined) ?? true];
  }
}

/** Gives a missing field the value whose name differs only in case, `-` and `_`, as the other clients do. */
function respell(members: Map<string, Field>, parents: readonly Keywords[]): void {
  const declared = new Set(parents.flatMap(({ properties = {} }) => Object.keys(properties)));
  const missing = declared.difference(members);
  // In a record, every name is a name of its own.
  if (missing.size === 0 || parents.some(({ additionalProperties }) => additionalProperties)) return;
  const spellings = Map.groupBy(
    members.keys().filter((name) => !declared.has(name)),
    folded,
  );
  for (const name of missing) {
    const [spelling, other] = spellings.get(folded(name)) ?? [];
    if (spelling === undefined || !members.has(spelling)) continue;
    if (other !== undefined)
      throw new TypeError(
        `${JSON.stringify(name)} is set as both ${JSON.stringify(spelling)} and ${JSON.stringify(other)}`,
      );
    members.set(name, members.get(spelling)!);
    members.delete(spelling);
  }
}

function folded(name: string): string {
  return name.replace(/[-_]/g, "").toLowerCase();
}

function roleOf(parents: readonly Keywords[], name: string | number): Role {
  if (!parents.some((parent) => hasProperty(parent, name))) return "item";
  return parents.some(({ required }) => required?.includes(String(name))) ? "required" : "optional";
}

function isUntyped(schema: JsonSchema): boolean {
  return typeof schema === "boolean" || TYPE_KEYWORDS.every((keyword) => !(keyword in schema));
}

function memberOf(schema: Keywords, name: string | number): JsonSchema | undefined {
  if (typeof name === "number") return schema.prefixItems?.[name] ?? schema.items;
  return hasProperty(schema, name) ? schema.properties![name] : schema.additionalProperties;
}

function hasProperty({ properties }: Keywords, name: string | number): boolean {
  return properties !== undefined && Object.hasOwn(properties, name);
}

function isContainer(shape: Shape | undefined): shape is Container {
  return typeof shape === "object" && shape !== null;
}

function hasType(shape: Shape, type: string): boolean {
  if (shape === null) return type === "null";
  if (isContainer(shape)) return type === (Array.isArray(shape) ? "array" : "object");
  return type === "integer" ? Number.isInteger(shape) : type === typeof shape;
}
