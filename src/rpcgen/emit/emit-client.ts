import type { ProcedureModel, ProgramModel, VersionModel } from "../resolve/model.ts";
import type { EmitContext } from "./emit-context.ts";
import { docComment } from "./emit-doc.ts";
import { typeText } from "./emit-type.ts";
import { block, call, object, type Printable } from "./printable.ts";

/** Generates the client class of a program version, with one method for each procedure. */
export function emitClient(program: ProgramModel, version: VersionModel, context: EmitContext): Printable {
  const { names, imports } = context;
  const caller = imports.oncrpc("RpcCaller");
  const methods = version.procedures.flatMap((procedure) => ["", emitMethod(procedure, context)]);
  return [
    docComment([`Calls version ${version.name} of ${program.name}.`]),
    `export class ${names.version(version).client} `,
    block([
      `readonly #caller: ${caller};`,
      "",
      [`constructor(caller: ${caller}) `, block(["this.#caller = caller;"])],
      ...methods,
    ]),
  ];
}

function emitMethod(procedure: ProcedureModel, context: EmitContext): Printable {
  const { constant, method } = context.names.procedure(procedure);
  const parameters = [
    ...argParameters(procedure, context),
    `options?: ${context.imports.oncrpc("CallOptions")}`,
  ];
  const result = `Promise<${typeText(procedure.result, context)}>`;
  const value = argsValue(procedure, context);
  return [
    docComment(procedure.doc, 2),
    call(method, parameters),
    `: ${result} `,
    block([["return ", call("this.#caller.call", [constant, value, "options"]), ";"]]),
  ];
}

/** Generates a procedure's parameter declarations. Unnamed arguments are called `args`, or `arg1`, `arg2` and so on. */
export function argParameters(procedure: ProcedureModel, context: EmitContext): string[] {
  const { parameters } = context.names.procedure(procedure);
  return parameters.map((name, index) => `${name}: ${typeText(procedure.args[index]!, context)}`);
}

function argsValue(procedure: ProcedureModel, context: EmitContext): Printable {
  const [only = "undefined", ...others] = context.names.procedure(procedure).parameters;
  return others.length === 0 ? only : object([only, ...others]);
}
