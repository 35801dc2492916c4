/** Generates the Python clients and dispatch tables of a program. */
import { isPing } from "../emit/emit-server.ts";
import type { ProgramModel, Type, VersionModel } from "../resolve/model.ts";
import { call, comment, docstring, indent, suite } from "./python-syntax.ts";
import { type Method, snakeCase, type TargetModule, typeName } from "./target-module.ts";

/** Generates the code for values. `label` names the value in error messages. */
export interface PythonValues {
  type(type: Type): string;
  read(type: Type, label: string): string;
  write(type: Type, value: string, label: string): string[];
}

export function emitPythonProgram(
  program: ProgramModel,
  module: TargetModule,
  values: PythonValues,
): string[] {
  const emitter = new ProgramEmitter(program, module, values);
  const numbers = [program, ...program.versions].map((one) => `${module.name(one)}: Final = ${one.number}`);
  const versions = program.versions.flatMap((version) => {
    const { name, methods } = module.client(program, version);
    return [
      ...(module.options.client ? ["", "", ...emitter.client(name, version, methods)] : []),
      ...(module.options.server ? ["", "", ...emitter.service(version, methods)] : []),
    ];
  });
  return [...comment(program.doc), ...numbers, ...versions];
}

class ProgramEmitter {
  private readonly program: ProgramModel;
  private readonly module: TargetModule;
  private readonly values: PythonValues;

  constructor(program: ProgramModel, module: TargetModule, values: PythonValues) {
    this.program = program;
    this.module = module;
    this.values = values;
  }

  client(name: string, version: VersionModel, methods: readonly Method[]): string[] {
    return suite(`class ${name}`, [
      ...docstring(version.doc.length > 0 ? version.doc : [`Calls ${version.name} of ${this.program.name}.`]),
      "",
      ...suite("def __init__(self, rpc: oncrpc.Caller) -> None", ["self._rpc = rpc"]),
      ...methods.flatMap((method) => ["", ...this.clientMethod(version, method)]),
    ]);
  }

  /**
   * Generates a function with a keyword parameter for each handler. The table is in a second function, where those
   * parameters cannot hide a codec or a constant.
   */
  service(version: VersionModel, methods: readonly Method[]): string[] {
    const name = this.module.serverName(`${snakeCase(typeName(version.name))}_service`);
    const table = this.module.serverName(`_${name}_table`);
    const parameters = methods.flatMap((method) => [
      ...comment(method.procedure.doc),
      `${method.name}: ${this.handlerType(method)} | None = None,`,
    ]);
    const doc = `Serves ${version.name} of ${this.program.name}. A procedure without a handler is answered PROC_UNAVAIL.`;
    const rows = methods.flatMap((method, index) => this.row(method, `_handlers[${index}]`));
    return [
      `def ${name}(`,
      ...indent(["*,", ...parameters]),
      ...suite(") -> oncrpc.Service", [
        ...docstring([doc]),
        ...call(
          `return ${table}`,
          methods.map((method) => method.name),
        ),
      ]),
      "",
      "",
      ...suite(`def ${table}(*_handlers: oncrpc.Handler | None) -> oncrpc.Service`, [
        `_service = oncrpc.Service("${version.name}", ${this.numbers(version)})`,
        ...rows,
        "return _service",
      ]),
    ];
  }

  private numbers(version: VersionModel): string {
    return `${this.module.name(this.program)}, ${this.module.name(version)}`;
  }

  private clientMethod(version: VersionModel, { name, procedure, parameters }: Method): string[] {
    const { values } = this;
    const declared = parameters.map((one) => `${one.name}: ${values.type(one.type)}, `).join("");
    const { result } = procedure;
    const read =
      "name" in result
        ? this.module.codec("read", result)
        : `lambda r: ${values.read(result, procedure.name)}`;
    return suite(`def ${name}(self, ${declared}timeout: float | None = None) -> ${values.type(result)}`, [
      ...docstring(procedure.doc),
      "w = xdr.Writer()",
      ...parameters.flatMap((one) => values.write(one.type, one.name, procedure.name)),
      `return self._rpc.call(${this.numbers(version)}, ${procedure.number}, w, ${read}, timeout)`,
    ]);
  }

  private handlerType({ procedure: { args, result } }: Method): string {
    const parameters = [...args.map((type) => this.values.type(type)), "oncrpc.Request"];
    return `_Callable[[${parameters.join(", ")}], ${this.values.type(result)}]`;
  }

  private row({ procedure }: Method, handler: string): string[] {
    const { name, number, args, result } = procedure;
    const reads = args.map((type) => this.values.read(type, name));
    // A result without a name is void or a scalar, which one expression writes.
    const write =
      "name" in result
        ? this.module.codec("write", result)
        : `lambda w, v: ${this.values.write(result, "v", name)[0] ?? "None"}`;
    const read = `lambda r: (${reads.join(", ")}${reads.length === 1 ? "," : ""})`;
    const row = call("_service.handle", [String(number), `"${name}"`, read, write, handler]);
    return isPing(procedure) ? suite(`if ${handler} is not None`, row) : row;
  }
}
