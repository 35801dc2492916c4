import type { ProcedureModel, ProgramModel, VersionModel } from "../resolve/model.ts";
import { argParameters } from "./emit-client.ts";
import type { EmitContext } from "./emit-context.ts";
import { docComment } from "./emit-doc.ts";
import { typeText } from "./emit-type.ts";
import { ROW, ROW_TYPE } from "./names.ts";
import {
  block,
  call,
  callWithArray,
  group,
  hardLine,
  indent,
  line,
  type Printable,
  softLine,
  whenBroken,
} from "./printable.ts";

/** Generates a version's handler interface, and the function that builds a dispatch table from the handlers. */
export function emitServer(program: ProgramModel, version: VersionModel, context: EmitContext): Printable[] {
  return [emitHandlers(program, version, context), "", emitService(program, version, context)];
}

function emitHandlers(program: ProgramModel, version: VersionModel, context: EmitContext): Printable {
  const callContext = context.imports.oncrpc("CallContext");
  const methods = version.procedures.map((procedure) => {
    const parameters = [...argParameters(procedure, context), `context: ${callContext}`];
    const result = typeText(procedure.result, context);
    const { method } = context.names.procedure(procedure);
    return [docComment(procedure.doc, 2), call(method, parameters), `: ${result} | Promise<${result}>;`];
  });
  return [
    docComment([`What a server of version ${version.name} of ${program.name} answers.`]),
    `export interface ${context.names.version(version).handlers} `,
    block(methods),
  ];
}

function emitService(program: ProgramModel, version: VersionModel, context: EmitContext): Printable {
  const { names, imports } = context;
  const { service, handlers, constant } = names.version(version);
  const partial = `${names.globalType("Partial")}<${handlers}>`;
  context.helpers.add(ROW);
  const rows = version.procedures.map((procedure) => emitRow(procedure, context));
  return [
    docComment([
      `The dispatch table of version ${version.name}, for a server.`,
      "A procedure without a handler is answered PROC_UNAVAIL.",
    ]),
    inheritedMethodsOverloads(version, partial, context),
    `export function ${service}(handlers: ${partial}): ${imports.oncrpc("RpcService")} `,
    block([
      [
        "return ",
        block([
          `name: ${JSON.stringify(version.name)},`,
          `prog: ${names.constant(program)},`,
          `vers: ${constant},`,
          "handlers,",
          [callWithArray("procedures: new Map", rows), ","],
        ]),
        ";",
      ],
    ]),
  ];
}

/**
 * The overloads of a service function that has a handler such as `valueOf`. `Partial` alone would not
 * allow omitting that handler, because every object inherits a method of the same name with another type.
 */
function inheritedMethodsOverloads(
  version: VersionModel,
  partial: string,
  { names, imports }: EmitContext,
): Printable {
  const methods = version.procedures.map((procedure) => names.procedure(procedure).method);
  if (!methods.some((method) => method in Object.prototype)) return [];
  const { service, handlers } = names.version(version);
  const result = `: ${imports.oncrpc("RpcService")};`;
  // Add the type parameter `Given`, without which TypeScript finds the overload incompatible with its implementation.
  const generic = `export function ${service}<Given, Method extends keyof ${handlers} = never>`;
  const picked = `handlers: Given & ${names.globalType("Pick")}<${handlers}, Method>`;
  return [
    [call(`export function ${service}`, [`handlers: ${partial}`]), result, hardLine],
    [call(generic, [picked]), result, hardLine],
  ];
}

/**
 * Generates a dispatch table row, such as `dispatch(KV_PUT, "put", (args, context) => handlers.put!(args, context))`.
 */
function emitRow(procedure: ProcedureModel, context: EmitContext): Printable {
  const { constant, method, parameters } = context.names.procedure(procedure);
  const [only, ...others] = parameters;
  const parameter = only === undefined ? "_args" : "args";
  const values = others.length > 0 ? parameters.map((name) => `args.${name}`) : parameters.map(() => "args");
  const isForAll = isPing(procedure);
  const result = call(`handlers.${method}${isForAll ? "?." : "!"}`, [...values, "context"]);
  const handler = [`(${parameter}, context) =>`, indent(line, result), whenBroken(","), softLine];
  const needed = isForAll ? "undefined" : JSON.stringify(method);
  return group(`${ROW}(${constant}, ${needed}, `, handler, ")");
}

/** Whether this is the null procedure, which a server answers even without a handler (RFC 5531 §12.1). */
export function isPing({ number, args, result }: ProcedureModel): boolean {
  return number === 0 && args.length === 0 && result.kind === "void";
}

/** Generates the row type of dispatch tables, and the `dispatch` helper that pairs a procedure with a typed handler. */
export function rowHelper(context: EmitContext): Printable[] {
  const { imports } = context;
  const rowType = `[number, ${ROW_TYPE}]`;
  return [
    `type ${ROW_TYPE} = NonNullable<ReturnType<${imports.oncrpc("RpcService")}["procedures"]["get"]>>;`,
    "",
    [
      call(`function ${ROW}<Args, Result>`, [
        `procedure: ${imports.oncrpc("Procedure")}<Args, Result>`,
        "method: string | undefined",
        `handler: ${imports.oncrpc("Handler")}<Args, Result>`,
      ]),
      `: ${rowType} `,
      block(["return [procedure.proc, { procedure, method, handler }];"]),
    ],
  ];
}
