import type { ArrayType, FieldModel, OptionalType, ScalarType, Type } from "../resolve/model.ts";
import { isBoxed } from "../resolve/recursion.ts";
import type { EmitContext } from "./emit-context.ts";
import { arrayMethod, controlStatement, inPlace, scalarMethod, stringMethod } from "./emit-encode.ts";
import { typeText } from "./emit-type.ts";
import { call, group, indent, line, object, type Printable } from "./printable.ts";

/** Whether a value of `type` is read by statements, and not by one expression. */
export function needsStatements(type: Type, context: EmitContext): type is ArrayType {
  return (
    (type.kind === "fixed array" || type.kind === "variable array") &&
    arrayMethod(type, context) === undefined
  );
}

/**
 * The expression that reads a value of `type`, which must not need statements.
 * @param field  the field's name in errors, as a TypeScript string
 */
export function decodeExpression(type: Type, field: string, context: EmitContext): Printable {
  const inner = inPlace(type);
  switch (inner.kind) {
    case "void":
      return "undefined";
    case "fixed opaque":
      return call("reader.fixedOpaque", [context.bound(inner.bound), field]);
    case "variable opaque":
      return call("reader.varOpaque", [context.bound(inner.bound), field]);
    case "string":
      return call(`reader.${stringMethod(inner)}`, [context.bound(inner.bound), field]);
    case "optional":
      return decodeOptional(inner, field, context);
    case "fixed array":
    case "variable array": {
      const method = arrayMethod(inner, context);
      if (method === undefined) throw new Error("such an array is not read by one expression");
      return call(`reader.${method}`, [elementCount(inner, field, context), field]);
    }
    case "enum":
    case "struct":
    case "union":
    case "typedef":
    case "external":
      return call(`${context.names.codec(inner)}.decode`, ["reader"]);
    default:
      return decodeScalar(inner, field, context);
  }
}

/**
 * Generates the expression that reads a scalar.
 * @param field  the field's name in errors, or undefined if the value is not in a field
 */
export function decodeScalar(
  { kind, range }: ScalarType,
  field: string | undefined,
  context: EmitContext,
): Printable {
  const method = `reader.${scalarMethod(kind, context)}`;
  const read = field === undefined ? `${method}()` : call(method, [field]);
  return range === undefined ? read : call(context.imports.xdr("narrowInt"), [read, ...range.map(String)]);
}

function decodeOptional(type: OptionalType, field: string, context: EmitContext): Printable {
  const element = decodeExpression(type.element, field, context);
  const present = isBoxed(type.element) ? object([["value: ", element]]) : element;
  return group(call("reader.bool", [field]), indent(line, "? ", present, line, ": null"));
}

/** The statements that declare `variable` and read an array into it. It grows as its elements arrive. */
export function decodeArray(
  type: ArrayType,
  variable: string,
  field: string,
  context: EmitContext,
): Printable[] {
  const count = elementCount(type, field, context);
  const push = [call(`${variable}.push`, [decodeExpression(type.element, field, context)]), ";"];
  return [
    `const ${variable}: ${typeText(type.element, context)}[] = [];`,
    controlStatement(["for (let left = ", count, "; left > 0; left--)"], [push]),
  ];
}

function elementCount(type: ArrayType, field: string, context: EmitContext): Printable {
  const bound = context.bound(type.bound);
  if (type.kind === "fixed array") return bound;
  return call("reader.arrayLength", [bound, String(context.sizes.bytesMin(type.element)), field]);
}

/** Extra properties that go before and after the decoded fields in a generated object literal. */
interface KnownEntries {
  readonly ahead?: readonly Printable[];
  readonly behind?: readonly Printable[];
}

/** Generates the statements that decode `fields` and return them in an object, with the extra properties in `known`. */
export function decodeFields(
  owner: string,
  fields: readonly FieldModel[],
  context: EmitContext,
  known: KnownEntries = {},
): Printable[] {
  const { statements, value } = decodeObject(owner, fields, context, known);
  return [...statements, ["return ", value, ";"]];
}

/**
 * An object literal that reads `fields`, and the statements that must precede it. An array cannot be read
 * inside the literal, so it and the fields before it are read into variables first.
 */
export function decodeObject(
  owner: string,
  fields: readonly FieldModel[],
  context: EmitContext,
  { ahead = [], behind = [] }: KnownEntries = {},
): { statements: Printable[]; value: Printable } {
  const { names } = context;
  const statements: Printable[] = [];
  const entries = [...ahead];
  const variables = fields.findLastIndex((field) => needsStatements(field.type, context)) + 1;
  for (const [index, field] of fields.entries()) {
    const label = fieldLabel(owner, field);
    const { type } = field;
    const local = names.local(field);
    if (index >= variables) {
      entries.push([`${names.field(field)}: `, decodeExpression(type, label, context)]);
      continue;
    }
    if (needsStatements(type, context)) {
      statements.push(...decodeArray(type, local, label, context));
    } else {
      statements.push([`const ${local} = `, decodeExpression(type, label, context), ";"]);
    }
    entries.push(property(names.field(field), local));
  }
  return { statements, value: object([...entries, ...behind]) };
}

/** `key: value`, or only `key` where they are the same. */
export function property(key: string, value: string): string {
  return key === value ? key : `${key}: ${value}`;
}

/** Returns the string literal that names a field in errors, as `struct.field` in the spelling of the `.x` file. */
export function fieldLabel(owner: string, field: FieldModel): string {
  return JSON.stringify(`${owner}.${field.name}`);
}
