import type { NamedType } from "../resolve/model.ts";
import type { EmitContext } from "./emit-context.ts";
import { block, type Printable } from "./printable.ts";

/** The statements of the two methods of a codec. */
export interface CodecBodies {
  readonly encode: readonly Printable[];
  readonly decode: readonly Printable[];
  /** Whether the type has no fields, so that the generated methods omit their unused parameters. */
  readonly isEmpty?: boolean;
}

/**
 * Generates a type's codec: `export const fooCodec: Codec<Foo> = {…};`
 *
 * The decoder of a type that may contain itself is a separate function, so that the codec can track the
 * nesting depth around it.
 */
export function codec(type: NamedType, bodies: CodecBodies, context: EmitContext): Printable[] {
  if (!context.recursion.isRecursive(type)) return [codecConstant(type, bodies, context)];
  const { names, imports } = context;
  const helper = `function ${names.helper(type)}(reader: ${imports.xdr("XdrReader")}): ${names.type(type)} `;
  const decode = [
    `reader.enter(${JSON.stringify(type.name)});`,
    `const value = ${names.helper(type)}(reader);`,
    "reader.leave();",
    "return value;",
  ];
  return [codecConstant(type, { ...bodies, decode }, context), "", [helper, block(bodies.decode)]];
}

export function codecConstant(type: NamedType, bodies: CodecBodies, context: EmitContext): Printable {
  const { names, imports } = context;
  const methods = [
    method("encode", "writer, value", bodies, bodies.encode),
    method("decode", "reader", bodies, bodies.decode),
  ];
  const head = `export const ${names.codec(type)}: ${imports.xdr("Codec")}<${names.type(type)}> = `;
  return [head, block(methods), ";"];
}

function method(
  name: string,
  parameters: string,
  { isEmpty }: CodecBodies,
  statements: readonly Printable[],
): Printable {
  return [`${name}(${isEmpty === true ? "" : parameters}) `, block(statements), ","];
}
