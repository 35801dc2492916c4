/**
 * Chooses each value's reading from the types that a schema declares through Standard JSON Schema (rule 21.5). A schema's
 * issues alone do not show them: a union reports no path into its members, and a coercion reports nothing.
 */
import type { KvSchema } from "../keys/codecs.ts";
import { type Field, readAgain, type Shape, shapeOf } from "./settings-input.ts";

type JsonSchema = boolean | Keywords;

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

type Container = Extract<Shape, object>;

/** Without its option, Zod describes nothing if one field has a type that JSON lacks, such as a bigint. */
const CONVERSION = { target: "draft-2020-12", libraryOptions: { unrepresentable: "any" } };

const descriptions = new WeakMap<KvSchema<unknown>, JsonSchema>();

/** Gives each field under `root` its next reading, if its declared type fits only that one. */
export function chooseReadings(root: Field, schema: KvSchema<unknown>): void {
  const description = descriptions.getOrInsertComputed(schema, describe);
  new DeclaredTypes(description).choose(root, [description]);
}

/** A schema that cannot describe its input counts as accepting every type. */
function describe(schema: KvSchema<unknown>): JsonSchema {
  try {
    return (schema["~standard"] as StandardJsonSchema).jsonSchema?.input(CONVERSION) ?? true;
  } catch {
    return true;
  }
}

class DeclaredTypes {
  private readonly root: JsonSchema;
  /** Each container is compared with each schema only once, so that nested unions do not multiply the work. */
  private readonly verdicts = new Map<Container, Map<Keywords, boolean>>();

  constructor(root: JsonSchema) {
    this.root = root;
  }

  /** @param schemas  what the members of the enclosing unions declare for the field */
  choose(field: Field, schemas: readonly JsonSchema[]): void {
    const { first, second } = field;
    const isAccepted = (shape: Shape): boolean => schemas.some((schema) => this.accepts(schema, shape));
    const hasAlternative = first === null || second !== undefined;
    if (hasAlternative && !isAccepted(first) && (second === undefined || isAccepted(second)))
      readAgain(field);
    const shape = shapeOf(field);
    if (!isContainer(shape)) return;
    const applicable = new Set<Keywords>();
    for (const schema of schemas) this.collect(schema, shape, applicable);
    const parents = [...applicable];
    for (const [name, member] of shape.entries()) {
      const declared = parents.map((parent) => memberOf(parent, name)).filter((inner) => inner !== undefined);
      if (declared.length === 0) continue;
      // An entry of a record has no default.
      if (member.first === null && !parents.some((parent) => hasProperty(parent, name)))
        member.reading = "only";
      this.choose(member, declared);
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
