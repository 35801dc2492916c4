import type { EnumMemberModel, EnumModel } from "../resolve/model.ts";
import { codecConstant } from "./emit-codec.ts";
import type { EmitContext } from "./emit-context.ts";
import { docComment } from "./emit-doc.ts";
import { controlStatement } from "./emit-encode.ts";
import { block, call, group, indent, line, object, type Printable, switchBlock } from "./printable.ts";

/** An enum: an object that holds its members, the union of their values, and a codec. */
export function emitEnum(type: EnumModel, context: EmitContext): Printable[] {
  const name = context.names.type(type);
  const doc = docComment(type.doc.length === 0 ? [`enum ${type.name}`] : type.doc);
  return [
    [doc, `export const ${name} = `, members(type, context), " as const;"],
    group(`export type ${name} =`, indent(line, `(typeof ${name})[keyof typeof ${name}];`)),
    ...codecAndCheck(type, context),
  ];
}

function members(type: EnumModel, context: EmitContext): Printable {
  const entries = type.members.map((member) => `${context.names.memberKey(member)}: ${member.value}`);
  if (type.members.every((member) => member.doc.length === 0)) return object(entries);
  return block(type.members.map((member, index) => [docComment(member.doc, 2), `${entries[index]},`]));
}

/** Generates an enum's codec, and the function that rejects values that are not members (RFC 4506 §4.3). */
function codecAndCheck(type: EnumModel, context: EmitContext): Printable[] {
  const field = JSON.stringify(type.name);
  const check = context.names.helper(type);
  const encode = [
    controlStatement("if (writer.allowsUnknownEnums)", [[call("writer.anyEnum", ["value", field]), ";"]]),
    controlStatement("else", [[call("writer.int32", [`${check}(value)`, field]), ";"]]),
  ];
  const decode = [[call("return reader.enumValue", [check, field]), ";"]];
  const problem = `\`\${value} is not a member of the enum\``;
  const error = call(`throw new ${context.imports.xdr("XdrError")}`, [`"XDR_BAD_ENUM"`, problem, field]);
  const labels = withoutAliases(type.members).map((member) => `case ${context.names.reference(member)}:`);
  const body = switchBlock("value", [
    { labels, statements: ["return value;"] },
    { labels: ["default:"], statements: [[error, ";"]] },
  ]);
  return [
    codecConstant(type, { encode, decode }, context),
    "",
    [`function ${check}(value: number): ${context.names.type(type)} `, block([body])],
  ];
}

/** Keeps the first enum member with each value, so that a switch has no duplicate cases. */
function withoutAliases(members: readonly EnumMemberModel[]): EnumMemberModel[] {
  const seen = new Set<number>();
  return members.filter(({ value }) => !seen.has(value) && seen.add(value));
}
