/** Generates the Go clients, handler interfaces and dispatch tables of a program. */
import type { ProgramModel, Type, VersionModel } from "../resolve/model.ts";
import { docComment } from "./go-comments.ts";
import { block, indent } from "./go-syntax.ts";
import { type Method, type TargetModule, typeName } from "./target-module.ts";

/** Generates the code for values. `label` names the value in error messages. */
export interface GoValues {
  type(type: Type): string;
  function(verb: "read" | "write", type: Type): string;
  read(type: Type, target: string, label: string): string;
  write(type: Type, value: string, label: string): string;
}

export function emitGoProgram(program: ProgramModel, module: TargetModule, values: GoValues): string[] {
  const emitter = new ProgramEmitter(program, module, values);
  const numbers = [program, ...program.versions].map((one) => `const ${module.name(one)} = ${one.number}`);
  const versions = program.versions.flatMap((version) => {
    const { name, methods } = module.client(program, version);
    return [
      ...(module.options.client ? ["", ...emitter.client(name, version, methods)] : []),
      ...(module.options.server ? ["", ...emitter.server(version, methods)] : []),
    ];
  });
  return [...numbers, ...versions];
}

class ProgramEmitter {
  private readonly program: ProgramModel;
  private readonly module: TargetModule;
  private readonly values: GoValues;

  constructor(program: ProgramModel, module: TargetModule, values: GoValues) {
    this.program = program;
    this.module = module;
    this.values = values;
  }

  client(name: string, version: VersionModel, methods: readonly Method[]): string[] {
    return [
      ...docComment([`${name} calls ${version.name} of ${this.program.name}.`, ...version.doc]),
      ...block(`type ${name} struct`, ["RPC *oncrpc.Conn"]),
      ...methods.flatMap((method) => ["", ...this.clientMethod(name, version, method)]),
    ];
  }

  /** No default methods are generated, because they would silently replace a handler whose method was renamed. */
  server(version: VersionModel, methods: readonly Method[]): string[] {
    const handlers = this.module.serverName(`${typeName(version.name)}Handlers`);
    const service = this.module.serverName(`${typeName(version.name)}Service`);
    return [
      `// ${handlers} serves ${version.name} of ${this.program.name}.`,
      "// To leave a procedure out, return oncrpc.ErrProcUnavail from its method.",
      ...block(
        `type ${handlers} interface`,
        methods.flatMap((method) => [...docComment(method.procedure.doc), this.signature(method)]),
      ),
      "",
      `// ${service} returns the dispatch table for oncrpc.Serve.`,
      ...block(`func ${service}(handlers ${handlers}) *oncrpc.Service`, [
        `service := oncrpc.NewService("${version.name}", ${this.numbers(version)})`,
        ...methods.flatMap((method) => this.row(method)),
        "return service",
      ]),
    ];
  }

  private numbers(version: VersionModel): string {
    return `${this.module.name(this.program)}, ${this.module.name(version)}`;
  }

  private signature({ name, procedure: { result }, parameters }: Method): string {
    const declared = parameters.map((one) => `, ${one.name} ${this.values.type(one.type)}`).join("");
    const results = result.kind === "void" ? "error" : `(${this.values.type(result)}, error)`;
    return `${name}(ctx context.Context${declared}) ${results}`;
  }

  private clientMethod(client: string, version: VersionModel, method: Method): string[] {
    const { procedure, parameters } = method;
    const isVoid = procedure.result.kind === "void";
    const called = `${this.numbers(version)}, ${procedure.number}`;
    return [
      ...docComment(procedure.doc),
      ...block(`func (c ${client}) ${this.signature(method)}`, [
        `${isVoid ? "_, err :=" : "return"} oncrpc.Call(ctx, c.RPC, ${called}, func(w *xdr.Writer) {`,
        ...indent(parameters.map((one) => this.values.write(one.type, one.name, procedure.name))),
        `}, ${this.values.function("read", procedure.result)})`,
        ...(isVoid ? ["return err"] : []),
      ]),
    ];
  }

  private row({ name, procedure }: Method): string[] {
    const { values } = this;
    const { args, result } = procedure;
    const variables = args.map((_, index) => `arg${index + 1}`);
    const reads = args.flatMap((type, index) => [
      `var ${variables[index]} ${values.type(type)}`,
      values.read(type, variables[index]!, procedure.name),
    ]);
    const handle = `handlers.${name}(${["ctx", ...variables].join(", ")})`;
    const run =
      result.kind === "void"
        ? [`return ${handle}`]
        : [
            `v, err := ${handle}`,
            ...block("if err == nil", [values.write(result, "v", procedure.name)]),
            "return err",
          ];
    return [
      `service.Handle(${procedure.number}, "${procedure.name}", func(ctx context.Context, r *xdr.Reader, w *xdr.Writer) error {`,
      ...indent([...reads, ...block("if err := r.Finish(); err != nil", ["return err"]), ...run]),
      "})",
    ];
  }
}
