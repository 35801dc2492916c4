import type { RelatedPlace } from "../errors.ts";
import type { CompileOptions } from "../options.ts";
import { parse } from "../parse/parser.ts";
import type { IncludeHost } from "../preprocess/includes.ts";
import { Limits } from "../preprocess/limits.ts";
import { Macros } from "../preprocess/macros.ts";
import { preprocess } from "../preprocess/preprocessor.ts";
import { Report } from "../report.ts";
import { adoptCDefinitions } from "../resolve/c-definitions.ts";
import { declaredNames, hoist } from "../resolve/hoist.ts";
import type { DefinitionModel, ImportedModule, Model } from "../resolve/model.ts";
import { Outside } from "../resolve/outside-names.ts";
import { Resolver } from "../resolve/resolver.ts";
import { RPC_HEADER } from "../resolve/rpc-header.ts";
import type { Entry } from "../resolve/scope.ts";
import { markStrings, type StringTypes } from "../resolve/strings.ts";
import { Source, type Span } from "../source.ts";
import { CodecPass } from "./codec-pass.ts";

/** A dependency that is compiled to a separate module, with its import path. */
export interface UsedUnit {
  readonly unit: Unit;
  readonly specifier: string;
}

/** The interface through which a unit finds other `.x` files and their names. */
export interface UnitHost {
  readonly find: IncludeHost["find"];
  /**
   * Returns the separate module of an included file.
   * @returns undefined if there is none, so that its definitions are copied, or "under way" if the file is still being
   *   read because of an include cycle
   */
  imported(source: Source): UsedUnit | "under way" | undefined;
  moduleOfType(name: string): string | undefined;
  /** Finds the file that defines one of `keys`, preferring earlier keys, or else a file whose errors may hide it. */
  search(keys: readonly string[], user: Unit): UsedUnit | undefined;
  /** Returns all files that are searched for the names that `user` does not define. */
  near(user: Unit): readonly Unit[];
  /** Returns the `--import` flag for a file that defines one of `keys`, to suggest in an error. */
  importFor(keys: readonly string[], user: Unit): string | undefined;
  /** Returns a note for the error about a name that several other files define. */
  placeOf(name: string, user: Unit): RelatedPlace | undefined;
  reportMissing(user: Span, report: Report): void;
}

/** A compilation unit: one `.x` file with its model and exported names. It follows the three phases of `Resolver`. */
export class Unit {
  readonly source: Source;
  readonly report: Report;
  readonly macros: Macros;
  readonly model: Model;
  /** The file's `%#include` lines. */
  readonly cHeaders: readonly Span[];
  /** The names of the hand-written types that the file uses through the `imports` option. */
  readonly externalNames: Set<string> = new Set();
  private readonly definitions: DefinitionModel[] = [];
  private readonly imports: ImportedModule[] = [];
  private readonly host: UnitHost;
  private readonly strings: StringTypes;
  private readonly used = new Map<Unit, string>();
  /** Caches lookups in other files. The key is the name as qualified by the innermost namespace. */
  private readonly found = new Map<string, Entry | undefined>();
  readonly namespaces: ReadonlySet<string>;
  private readonly outside: Outside;
  private readonly resolver: Resolver;
  private step: "declared" | "completed" | "checked" = "declared";

  constructor(source: Source, options: CompileOptions, host: UnitHost) {
    this.source = source;
    this.host = host;
    this.strings = options.strings ?? {};
    const report = new Report(options.strict);
    this.report = report;
    const limits = new Limits();
    const included: Unit[] = [];
    const defines = options.defines ?? {};
    const codecPass = new CodecPass(source, defines, host);
    const preprocessed = preprocess(
      source,
      defines,
      { find: codecPass.find, imported: (file) => this.imported(file, included, limits) },
      limits,
      report,
    );
    const parsed = parse(preprocessed, report);
    codecPass.check(parsed, report);
    const adopted = adoptCDefinitions(parsed, declaredNames);
    const taken = included.flatMap((unit) => [...unit.names.keys()]);
    this.macros = preprocessed.macros;
    this.cHeaders = preprocessed.cHeaders;
    this.namespaces = new Set(parsed.namespaces);
    this.outside = new Outside({
      moduleOfType: (name) => this.moduleOfType(name),
      inFiles: (keys) => this.inFiles(keys),
      importFor: (keys) => host.importFor(keys, this),
      placeOf: (name) => host.placeOf(name, this),
      reportMissing: (user) => host.reportMissing(user, report),
      isNamespace: (name) =>
        [this, ...this.used.keys(), ...host.near(this)].some((unit) => unit.namespaces.has(name)),
      own: (name) => this.names.get(name),
      fromRpcHeader,
      onlyForC: adopted.onlyForC,
      cHeaders: preprocessed.cHeaders,
    });
    for (const unit of included) report.dependOn(unit.report);
    this.resolver = new Resolver(hoist(adopted, taken), included, this.outside, report);
    const { definitions, imports, outside } = this;
    this.model = { doc: parsed.doc, definitions, imports, externals: outside.externals };
  }

  get names(): ReadonlyMap<string, Entry> {
    return this.resolver.names;
  }

  get macroConstants(): Resolver["macroConstants"] {
    return this.resolver.macroConstants;
  }

  /** The files whose definitions this file imports, or may import. */
  get uses(): readonly UsedUnit[] {
    return [...this.used].map(([unit, specifier]) => ({ unit, specifier }));
  }

  complete(): void {
    if (this.step !== "declared") return;
    this.step = "completed";
    this.resolver.complete();
  }

  check(): void {
    if (this.step === "checked") return;
    this.step = "checked";
    const definitions = this.resolver.check();
    this.definitions.push(...this.outside.implied, ...definitions);
    markStrings(this.definitions, this.strings);
    for (const { unit, specifier } of this.uses) this.imports.push({ specifier, model: unit.model });
  }

  private imported(source: Source, included: Unit[], limits: Limits): Macros | undefined {
    const found = this.host.imported(source);
    if (found === undefined) return undefined;
    // In an include cycle, import no macros. The other file's names are looked up after both files have been read.
    if (found === "under way") return new Macros(limits, this.report);
    this.used.set(found.unit, found.specifier);
    included.push(found.unit);
    return found.unit.macros;
  }

  private moduleOfType(name: string): string | undefined {
    const module = this.host.moduleOfType(name);
    if (module !== undefined) this.externalNames.add(name);
    return module;
  }

  private inFiles(keys: readonly string[]): Entry | undefined {
    const [nearest = ""] = keys;
    if (!this.found.has(nearest)) this.found.set(nearest, this.searched(keys));
    return this.found.get(nearest);
  }

  private searched(keys: readonly string[]): Entry | undefined {
    const found = this.host.search(keys, this);
    if (found === undefined) return undefined;
    if (!this.used.has(found.unit)) this.used.set(found.unit, found.specifier);
    const key = keys.find((each) => found.unit.names.has(each));
    if (key === undefined) this.report.dependOn(found.unit.report);
    return key === undefined ? undefined : found.unit.names.get(key);
  }
}

const ALONE: UnitHost = {
  find: () => [],
  imported: () => undefined,
  moduleOfType: () => undefined,
  search: () => undefined,
  near: () => [],
  importFor: () => undefined,
  placeOf: () => undefined,
  reportMissing: () => {},
};

/**
 * Compiles a built-in definition of <rpc/rpc.h>. It is not cached, because it becomes part of the file that uses it.
 */
function fromRpcHeader(name: string): DefinitionModel | undefined {
  const text = RPC_HEADER.get(name);
  if (text === undefined) return undefined;
  const unit = new Unit(new Source(`/* From <rpc/rpc.h>. */\n${text}`, "rpc.h"), {}, ALONE);
  unit.complete();
  unit.check();
  return unit.model.definitions[0];
}
