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
  indent,
  line,
  type Printable,
  softLine,
  whenBroken,
} from "./printable.ts";

/** What a server of a version implements, and the function that makes a dispatch table of it. */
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
  const { service, constant } = names.version(version);
  context.helpers.add(ROW);
  const rows = version.procedures.map((procedure) => emitRow(version, procedure, context));
  return [
    docComment([
      `The dispatch table of version ${version.name}, for a server.`,
      "A procedure without a handler is answered PROC_UNAVAIL.",
    ]),
    [
      `export function ${service}(`,
      handlersParameter(version, context),
      `): ${imports.oncrpc("RpcService")} `,
    ],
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
 * The parameter that takes some of the handlers. `Partial` alone would not allow omitting a handler such as
 * `valueOf`, because every object inherits a method of that name with another type.
 */
function handlersParameter(version: VersionModel, { names }: EmitContext): Printable {
  const partial = `${names.globalType("Partial")}<${names.version(version).handlers}>`;
  const inherited = version.procedures
    .map((procedure) => names.procedure(procedure).method)
    .filter(isInherited);
  if (inherited.length === 0) return `handlers: ${partial}`;
  const keys = inherited.map((method) => JSON.stringify(method)).join(" | ");
  // Without `& object`, TypeScript would require at least one of the remaining handlers.
  const others = `(${names.globalType("Omit")}<${partial}, ${keys}> & object)`;
  const union = group(indent(line, whenBroken("| "), partial, line, "| ", others));
  return group(indent(softLine, "handlers:", union, whenBroken(",")), softLine);
}

function isInherited(method: string): boolean {
  return method in Object.prototype;
}

/** `dispatch(KV_PUT, "put", (args, context) => handlers.put!(args, context)),` */
function emitRow(version: VersionModel, procedure: ProcedureModel, context: EmitContext): Printable {
  const { constant, method, parameters } = context.names.procedure(procedure);
  const [only, ...others] = parameters;
  const parameter = only === undefined ? "_args" : "args";
  const values = others.length > 0 ? parameters.map((name) => `args.${name}`) : parameters.map(() => "args");
  const isForAll = isPing(procedure);
  const owner = isInherited(method) ? `(handlers as ${context.names.version(version).handlers})` : "handlers";
  const result = call(`${owner}.${method}${isForAll ? "?." : "!"}`, [...values, "context"]);
  const handler = [`(${parameter}, context) =>`, indent(line, result), whenBroken(","), softLine];
  const needed = isForAll ? "undefined" : JSON.stringify(method);
  return group(`${ROW}(${constant}, ${needed}, `, handler, ")");
}

/** Procedure 0, which does nothing, is there for everybody (RFC 5531 §12.1). */
function isPing({ number, args, result }: ProcedureModel): boolean {
  return number === 0 && args.length === 0 && result.kind === "void";
}

/**
 * The function that ties a procedure to a handler of its types, and the type of what a table has in its rows.
 */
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
