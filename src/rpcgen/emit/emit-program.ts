import type { ProcedureModel, ProgramModel, Type, VersionModel } from "../resolve/model.ts";
import { emitClient } from "./emit-client.ts";
import { numberLiteral } from "./emit-constant.ts";
import type { EmitContext } from "./emit-context.ts";
import { decodeExpression, decodeScalar } from "./emit-decode.ts";
import { docComment } from "./emit-doc.ts";
import { encodeScalar, encodeStatements, scalarMethod } from "./emit-encode.ts";
import { emitServer } from "./emit-server.ts";
import { typeText } from "./emit-type.ts";
import type { XdrName } from "./imports.ts";
import { block, object, type Printable } from "./printable.ts";

/** Generates a program's number and, for each version, its number, procedures, client and server interface. */
export function emitProgram(program: ProgramModel, context: EmitContext): Printable[] {
  const number = `export const ${context.names.constant(program)} = ${numberLiteral(program.numberText)};`;
  const versions = program.versions.map((version) => emitVersion(program, version, context));
  return [
    [docComment(program.doc), number],
    ...versions.flatMap((code, index) => (index > 0 ? ["", ...code] : code)),
  ];
}

function emitVersion(program: ProgramModel, version: VersionModel, context: EmitContext): Printable[] {
  const { names, options } = context;
  const number = `export const ${names.version(version).constant} = ${numberLiteral(version.numberText)};`;
  return [
    [docComment(version.doc), number],
    ...version.procedures.flatMap((procedure) => emitProcedure(program, version, procedure, context)),
    ...(options.client ? ["", emitClient(program, version, context)] : []),
    ...(options.server ? ["", ...emitServer(program, version, context)] : []),
  ];
}

function emitProcedure(
  program: ProgramModel,
  version: VersionModel,
  procedure: ProcedureModel,
  context: EmitContext,
): Printable[] {
  const { names, imports } = context;
  const { constant } = names.procedure(procedure);
  const type = `${imports.oncrpc("Procedure")}<${argsType(procedure, context)}, ${typeText(procedure.result, context)}>`;
  const entries = [
    `name: ${JSON.stringify(procedure.name)}`,
    `prog: ${names.constant(program)}`,
    `vers: ${names.version(version).constant}`,
    `proc: ${numberLiteral(procedure.numberText)}`,
    codecEntry("args", argsCodec(procedure, context), context),
    codecEntry("result", codecOf(procedure.result, context), context),
  ];
  const lines = entries.map((entry) => [entry, ","]);
  return [
    "",
    ...emitArgs(procedure, context),
    [docComment(procedure.doc), `export const ${constant}: ${type} = `, block(lines), ";"],
  ];
}

/**
 * Generates a procedure's `args` or `result` property. In an import cycle, a named codec gets a getter, because its
 * module may not be loaded yet.
 */
function codecEntry(name: string, codec: Printable, { isInImportCycle }: EmitContext): Printable {
  return isInImportCycle && typeof codec === "string"
    ? [`get ${name}() `, block([["return ", codec, ";"]])]
    : [`${name}: `, codec];
}

/** Generates a type and codec for multiple arguments, which are encoded like a struct's fields (RFC 5531 §12.3 (6)). */
function emitArgs(procedure: ProcedureModel, context: EmitContext): Printable[] {
  if (procedure.args.length < 2) return [];
  const { names, imports } = context;
  const { args, argsCodec, parameters } = names.procedure(procedure);
  const fields = parameters.map((name, index) => {
    const label = JSON.stringify(`${procedure.name}.${procedure.argNames[index] ?? name}`);
    return { name, label, type: procedure.args[index]! };
  });
  const encode = fields.flatMap(({ type, name, label }) =>
    encodeStatements(type, `value.${name}`, label, context),
  );
  const decode = fields.map(({ type, name, label }) => [`${name}: `, decodeExpression(type, label, context)]);
  return [
    [
      docComment([`The arguments of ${procedure.name}.`]),
      `export interface ${args} `,
      block(fields.map(({ type, name }) => `readonly ${name}: ${typeText(type, context)};`)),
    ],
    [
      `export const ${argsCodec}: ${imports.xdr("Codec")}<${args}> = `,
      block([
        ["encode(writer, value) ", block(encode), ","],
        ["decode(reader) ", block([["return ", object(decode), ";"]]), ","],
      ]),
      ";",
    ],
    "",
  ];
}

function argsType(procedure: ProcedureModel, context: EmitContext): string {
  const [only, ...others] = procedure.args;
  if (others.length > 0) return context.names.procedure(procedure).args;
  return only === undefined ? "void" : typeText(only, context);
}

function argsCodec(procedure: ProcedureModel, context: EmitContext): Printable {
  const [only, ...others] = procedure.args;
  if (others.length > 0) return context.names.procedure(procedure).argsCodec;
  return codecOf(only ?? { kind: "void" }, context);
}

const SCALAR_CODECS: Readonly<Record<string, XdrName>> = {
  int32: "int32Codec",
  uint32: "uint32Codec",
  hyper: "hyperCodec",
  hyperNumber: "hyperNumberCodec",
  uhyper: "uhyperCodec",
  uhyperNumber: "uhyperNumberCodec",
  float: "floatCodec",
  double: "doubleCodec",
  quadruple: "quadrupleCodec",
  bool: "boolCodec",
};

/** Returns the codec expression for a procedure's argument or result, which is void, a scalar or a named type. */
function codecOf(type: Type, context: EmitContext): Printable {
  switch (type.kind) {
    case "void":
      return context.imports.xdr("voidCodec");
    case "enum":
    case "struct":
    case "union":
    case "typedef":
    case "external":
      return context.names.codec(type);
    case "fixed opaque":
    case "variable opaque":
    case "string":
    case "fixed array":
    case "variable array":
    case "optional":
      throw new Error(`a procedure takes no ${type.kind} (RFC 5531 §12.2)`);
    default:
      return type.range === undefined
        ? context.imports.xdr(SCALAR_CODECS[scalarMethod(type.kind, context)]!)
        : object([
            ["encode: (writer, value) => ", encodeScalar(type, "value", undefined, context)],
            ["decode: (reader) => ", decodeScalar(type, undefined, context)],
          ]);
  }
}
