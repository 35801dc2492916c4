import {
  type ArrayType,
  type BytesType,
  type NamedType,
  type OptionalType,
  type ScalarType,
  type Type,
  withoutTypedefs,
} from "../resolve/model.ts";
import { isBoxed } from "../resolve/recursion.ts";
import type { EmitContext } from "./emit-context.ts";
import { block, call, group, indent, line, type Printable } from "./printable.ts";

/** The XdrWriter and XdrReader method for each scalar type. */
const SCALAR_METHODS = {
  int: "int32",
  uint: "uint32",
  float: "float",
  double: "double",
  quadruple: "quadruple",
  bool: "bool",
} as const;

export function scalarMethod(kind: ScalarType["kind"], context: EmitContext): string {
  if (kind === "hyper" || kind === "uhyper")
    return context.options.hyper === "number" ? `${kind}Number` : kind;
  return SCALAR_METHODS[kind];
}

export function stringMethod({ isBytes }: BytesType): string {
  return isBytes === true ? "varOpaque" : "string";
}

/** Returns the method that reads or writes a whole array at once, or undefined if the elements need a loop. */
export function arrayMethod(type: ArrayType, context: EmitContext): string | undefined {
  const element = inPlace(type.element);
  switch (element.kind) {
    case "int":
    case "uint":
    case "hyper":
    case "uhyper":
    case "float":
    case "double":
      return element.range === undefined ? `${scalarMethod(element.kind, context)}Array` : undefined;
    default:
      return undefined;
  }
}

/** Returns the type whose codec to call, skipping typedefs that only rename another type. */
export function codecOwner(type: NamedType): NamedType {
  let owner = type;
  while (owner.kind === "typedef") {
    const { target } = owner;
    if (!isNamed(target)) break;
    owner = target;
  }
  return owner;
}

function isNamed(type: Type): type is NamedType {
  return type.kind === "enum" || type.kind === "struct" || type.kind === "union" || type.kind === "typedef";
}

/**
 * Resolves a typedef to the type to generate code for. Bytes and numbers are inlined, so that errors name the field.
 */
export function inPlace(type: Type): Type {
  if (type.kind !== "typedef") return type;
  const bare = withoutTypedefs(type);
  switch (bare.kind) {
    case "optional":
    case "fixed array":
    case "variable array":
      return codecOwner(type);
    default:
      return bare;
  }
}

/**
 * The statements that write `value`, an expression, as `type`.
 * @param field  the field's name in errors, as a TypeScript string
 */
export function encodeStatements(
  type: Type,
  value: string,
  field: string,
  context: EmitContext,
): Printable[] {
  const inner = inPlace(type);
  switch (inner.kind) {
    case "void":
      return [];
    case "fixed opaque":
      return [[call("writer.fixedOpaque", [value, context.bound(inner.bound), field]), ";"]];
    case "variable opaque":
      return [[call("writer.varOpaque", [value, context.bound(inner.bound), field]), ";"]];
    case "string":
      return [[call(`writer.${stringMethod(inner)}`, [value, context.bound(inner.bound), field]), ";"]];
    case "fixed array":
    case "variable array":
      return encodeArray(inner, value, field, context);
    case "optional":
      return encodeOptional(inner, value, field, context);
    case "enum":
    case "struct":
    case "union":
    case "typedef":
    case "external":
      return [[call(`${context.names.codec(inner)}.encode`, ["writer", value]), ";"]];
    default:
      return [[encodeScalar(inner, value, field, context), ";"]];
  }
}

/**
 * Generates the call that writes a scalar.
 * @param field  the field's name in errors, or undefined if the value is not in a field
 */
export function encodeScalar(
  { kind, range }: ScalarType,
  value: string,
  field: string | undefined,
  context: EmitContext,
): Printable {
  const place = field === undefined ? [] : [field];
  const method = `writer.${scalarMethod(kind, context)}`;
  if (range === undefined) return call(method, [value, ...place]);
  const checked = call("writer.narrowed", [value, ...range.map(String), ...place]);
  return call(method, [checked, ...place]);
}

function encodeArray(type: ArrayType, value: string, field: string, context: EmitContext): Printable[] {
  const method = type.kind === "fixed array" ? "writer.fixedArrayLength" : "writer.arrayLength";
  const length = call(method, [value, context.bound(type.bound), field]);
  const atOnce = arrayMethod(type, context);
  if (atOnce !== undefined)
    return [
      [length, ";"],
      [call(`writer.${atOnce}`, [value, field]), ";"],
    ];
  const each = encodeStatements(type.element, "item", field, context);
  return [[length, ";"], controlStatement(`for (const item of ${value})`, each)];
}

function encodeOptional(type: OptionalType, value: string, field: string, context: EmitContext): Printable[] {
  const present = isBoxed(type.element) ? `${value}.value` : value;
  const statements = encodeStatements(type.element, present, field, context);
  return [
    [call("writer.bool", [`${value} !== null`, field]), ";"],
    controlStatement(`if (${value} !== null)`, statements),
  ];
}

/** Generates a `for` or `if` statement from its header and body. A body of one statement gets no braces. */
export function controlStatement(header: Printable, statements: readonly Printable[]): Printable {
  const [only] = statements;
  if (statements.length === 1 && only !== undefined) return group(header, indent(line, only));
  return [header, " ", block(statements)];
}
