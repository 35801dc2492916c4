/**
 * Runs the compiler's phases over a set of `.x` files, and resolves the imports between them. Start reading at
 * `compileModules` in this file.
 */

import { checkOptions } from "../../base/options.ts";
import { emitFile } from "../emit/emit-file.ts";
import type { Names } from "../emit/names.ts";
import { RpcgenError } from "../errors.ts";
import { COMPILE_NAMES, type CompileOptions, type ResolvedOptions, withDefaults } from "../options.ts";
import { lastName } from "../preprocess/file-names.ts";
import { depthFirst } from "../resolve/depth-first.ts";
import type { Model } from "../resolve/model.ts";
import { Source } from "../source.ts";
import { emitGo } from "../targets/go.ts";
import { emitPython } from "../targets/python.ts";
import { directImports } from "../targets/target-module.ts";
import { Project, withUsed } from "./project.ts";
import type { Unit } from "./unit.ts";

/** The result of compiling one `.x` file. */
export interface Compilation {
  /** The text of the module. */
  readonly code: string;
  /**
   * The keys of the `imports` option that were used, except patterns. They name imported types, files that
   * the source includes or takes a definition from, and the source file itself.
   */
  readonly importsUsed: ReadonlySet<string>;
}

/**
 * Compiles a `.x` file to a TypeScript, Python or Go module.
 *
 * It accepts the languages of RFC 4506 §6 and RFC 5531 §12. Unless `strict` is set, it also accepts the
 * extensions of rpcgen and other compilers. It accesses files only through the `readFile` option.
 *
 * @param source  the file, or just its text, which is then named `input.x`
 * @returns the generated code
 * @throws RpcgenError with all errors in the file and the files that it includes
 */
export function compile(source: Source | string, options: CompileOptions = {}): string {
  return compileModule(source, options).code;
}

/** Like {@link compile}, but also reports which imports were used. */
export function compileModule(source: Source | string, options: CompileOptions = {}): Compilation {
  const [result] = compileModules([typeof source === "string" ? new Source(source) : source], options);
  if (result instanceof RpcgenError) throw result;
  return result!;
}

/**
 * Compiles `.x` files that may use each other's definitions, in any order. Each file becomes one module. A
 * definition from `other.x` is imported from `./other.ts`, unless `importExtension` or `imports` gives another path.
 *
 * @returns for each source, in order, its compilation or the errors in it and its dependencies
 */
export function compileModules(
  sources: readonly Source[],
  options: CompileOptions = {},
): (Compilation | RpcgenError)[] {
  checkOptions(options, COMPILE_NAMES);
  const project = new Project(sources, options);
  const names = new Map<Model, Names>();
  const units = project.analyze();
  if (options.target === "go" && options.shareTypes) reportImportCycles(units, withDefaults(options));
  return units.map((unit) => {
    const error = errorOf(unit);
    if (error !== undefined) return error;
    const code = emit(unit, options, names);
    return { code, importsUsed: project.importsUsed(unit) };
  });
}

/** Reports import cycles between the files, because Go does not allow packages to import each other. */
function reportImportCycles(units: readonly Unit[], options: ResolvedOptions): void {
  const valid = units.filter((unit) => errorOf(unit) === undefined);
  const unitOf = new Map(valid.flatMap((unit) => [...withUsed(unit)]).map((unit) => [unit.model, unit]));
  const importedBy = ({ model }: Unit): Unit[] =>
    directImports(model, options).map((used) => unitOf.get(used)!);
  depthFirst(valid, importedBy, (path, start) => {
    const { source, report } = path[start]!;
    const files = path.slice(start).map((unit) => unit.source.name);
    report.mistake(
      `${files.join(" and ")} use each other's types, but Go packages cannot import each other: ` +
        "compile one file that has an #include for each of them instead",
      { source, start: 0, end: 0 },
    );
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
