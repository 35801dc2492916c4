import { emitFile } from "../emit/emit-file.ts";
import type { Names } from "../emit/names.ts";
import { RpcgenError } from "../errors.ts";
import { type CompileOptions, withDefaults } from "../options.ts";
import { lastName } from "../preprocess/file-names.ts";
import type { Model } from "../resolve/model.ts";
import { Source } from "../source.ts";
import { emitGo } from "../targets/go.ts";
import { emitPython } from "../targets/python.ts";
import { Project, withUsed } from "./project.ts";
import type { Unit } from "./unit.ts";

/** What a `.x` file is compiled to. */
export interface Compilation {
  /** The text of the module. */
  readonly code: string;
  /**
   * The keys of the option `imports` that were of use: names of types that the source has from there, files
   * that it includes, needs a name of, or is itself. Patterns are not among them.
   */
  readonly importsUsed: ReadonlySet<string>;
}

/**
 * Compiles a `.x` file to one module: source → (preprocess) → tokens → syntax tree → model → TypeScript,
 * Python or Go.
 *
 * The language is that of RFC 4506 §6 and RFC 5531 §12 with all that stock rpcgen takes besides, and some
 * more that is found in `.x` files; with the option `strict` that of the RFCs alone. Nothing is read or
 * written but by the option `readFile`.
 *
 * @param source  or its text alone, which errors and the code then call `input.x`
 * @returns the text of the module
 * @throws RpcgenError with everything that is wrong with the file and with those that it includes
 */
export function compile(source: Source | string, options: CompileOptions = {}): string {
  return compileModule(source, options).code;
}

/** The same as {@link compile}, with more about it. */
export function compileModule(source: Source | string, options: CompileOptions = {}): Compilation {
  const [result] = compileModules([typeof source === "string" ? new Source(source) : source], options);
  if (result instanceof RpcgenError) throw result;
  return result!;
}

/**
 * Compiles `.x` files that may use each other's names, each to a module of its own, in whatever order they
 * are. A name that a file does not define is imported from the module of the one that does, which is taken to
 * be beside it, as `./other.js` for `other.x`, unless the option `imports` has it elsewhere.
 *
 * @returns what each file is compiled to, in their order, or what is wrong with it or with those that it
 *   needs
 */
export function compileModules(
  sources: readonly Source[],
  options: CompileOptions = {},
): (Compilation | RpcgenError)[] {
  const project = new Project(sources, options);
  const names = new Map<Model, Names>();
  return project.analyze().map((unit) => {
    const error = errorOf(unit);
    if (error !== undefined) return error;
    const code = emit(unit, options, names);
    return { code, importsUsed: project.importsUsed(unit) };
  });
}

function emit({ model, source }: Unit, options: CompileOptions, names: Map<Model, Names>): string {
  const { target = "typescript" } = options;
  if (target === "typescript") return emitFile(model, source.name, withDefaults(options), names);
  return { python: emitPython, go: emitGo }[target](model, lastName(source.name), withDefaults(options));
}

/**
 * Resolves files that may use each other's names, without generating code. If the given files are not enough,
 * the `.x` files of the headers that they include are read too.
 *
 * @throws RpcgenError for the first file that has errors
 */
export function resolveModules(sources: readonly Source[], options: CompileOptions): Model[] {
  const given = new Project(sources, options).analyze();
  const isComplete = given.every((unit) => errorOf(unit) === undefined);
  const units = isComplete ? given : new Project(sources, options, true).analyze();
  return units.map((unit) => {
    const error = errorOf(unit);
    if (error !== undefined) throw error;
    return unit.model;
  });
}

function errorOf(unit: Unit): RpcgenError | undefined {
  const all = [...withUsed(unit)].map(({ report }) => report);
  const over = all.find((report) => report.isOver);
  const reports = over === undefined ? all : [over];
  const diagnostics = reports.flatMap((report) => report.diagnostics);
  if (diagnostics.length === 0) return undefined;
  return new RpcgenError(unit.source, diagnostics, new Set(reports.flatMap(({ flags }) => [...flags])));
}
