import type { TypedefModel } from "../resolve/model.ts";
import { codec } from "./emit-codec.ts";
import type { EmitContext } from "./emit-context.ts";
import { decodeArray, decodeExpression, needsStatements } from "./emit-decode.ts";
import { docComment } from "./emit-doc.ts";
import { encodeStatements } from "./emit-encode.ts";
import { declarationText, typeText } from "./emit-type.ts";
import type { Printable } from "./printable.ts";

/**
 * Generates a typedef's alias and codec. The doc comment quotes the declaration, because the alias omits its bounds.
 */
export function emitTypedef(type: TypedefModel, context: EmitContext): Printable[] {
  const declaration = `\`typedef ${declarationText(type.name, type.target)}\``;
  const doc = docComment(type.doc.length === 0 ? [declaration] : [...type.doc, "", declaration]);
  const alias = `export type ${context.names.type(type)} = ${typeText(type.target, context)};`;
  const field = JSON.stringify(type.name);
  const encode = encodeStatements(type.target, "value", field, context);
  return [[doc, alias], ...codec(type, { encode, decode: decode(type, field, context) }, context)];
}

function decode({ target }: TypedefModel, field: string, context: EmitContext): Printable[] {
  if (needsStatements(target, context)) {
    return [...decodeArray(target, "items", field, context), "return items;"];
  }
  return [["return ", decodeExpression(target, field, context), ";"]];
}
