import type { ConstantModel } from "../resolve/model.ts";
import type { EmitContext } from "./emit-context.ts";
import { docComment } from "./emit-doc.ts";
import { group, indent, line, type Printable } from "./printable.ts";

export function emitConstant(constant: ConstantModel, context: EmitContext): Printable {
  const { doc, value } = constant;
  const declaration = `export const ${context.names.constant(constant)} =`;
  if (typeof value === "string") {
    return [docComment(doc), group(declaration, indent(line, textLiteral(value)), ";")];
  }
  const literal = numberLiteral(constant.text);
  const isExact = Number.isSafeInteger(Number(value));
  return [docComment(doc), `${declaration} ${isExact ? literal : `${literal}n`};`];
}

/** A string literal in the quotes that need fewer escapes; double quotes on a tie. */
function textLiteral(text: string): string {
  const doubleQuoted = JSON.stringify(text);
  const doubles = text.split('"').length;
  if (doubles <= text.split("'").length) return doubleQuoted;
  return `'${doubleQuoted.slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'")}'`;
}

/** Converts a `.x` number to a TypeScript literal. Octal numbers get `0o`, and hexadecimal digits become lower case. */
export function numberLiteral(text: string): string {
  // Drop the sign of -0, which is distinct from 0 in TypeScript.
  const sign = /^-[0x]*$/i.test(text) ? "" : "-";
  return text
    .toLowerCase()
    .replace(/^-/, sign)
    .replace(/^(-?)0(?=[0-7])/, "$10o");
}
