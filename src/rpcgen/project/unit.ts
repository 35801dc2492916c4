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

/** Another file that is a module of its own, and how code imports it. */
export interface UsedUnit {
  readonly unit: Unit;
  readonly specifier: string;
}

/** Where a file finds others. */
export interface UnitHost {
  readonly find: IncludeHost["find"];
  /**
   * The module of a file that is included.
   * @returns undefined if there is none, so that its definitions become part of the file; "under way" if that
   *   file is being read, because it includes this one
   */
  imported(source: Source): UsedUnit | "under way" | undefined;
  moduleOfType(name: string): string | undefined;
  /** The file that has one of these names, the first that any has; or one that may have it and has errors. */
  search(keys: readonly string[], user: Unit): UsedUnit | undefined;
  /** All files in which names are looked for. */
  near(user: Unit): readonly Unit[];
  /** See `OutsideSources`. */
  importFor(keys: readonly string[], user: Unit): string | undefined;
  /** Says where an ambiguous name is defined: in several equally near files. */
  placeOf(name: string, user: Unit): RelatedPlace | undefined;
  reportMissing(user: Span, report: Report): void;
}

/** What a `.x` file means, and what others see of it. The three steps are those of `Resolver`. */
export class Unit {
  readonly source: Source;
  readonly report: Report;
  readonly macros: Macros;
  readonly model: Model;
  /** The lines that include headers into C. */
  readonly cHeaders: readonly Span[];
  /** The types that come from modules of which nothing else is known, by their names. */
  readonly externalNames: Set<string> = new Set();
  private readonly definitions: DefinitionModel[] = [];
  private readonly imports: ImportedModule[] = [];
  private readonly host: UnitHost;
  private readonly strings: StringTypes;
  private readonly used = new Map<Unit, string>();
  /** What other files were found to have, by the nearest of the names that were looked for. */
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
    const preprocessed = preprocess(
      source,
      options.defines ?? {},
      { find: (request) => host.find(request), imported: (file) => this.imported(file, included, limits) },
      limits,
      report,
    );
    const parsed = parse(preprocessed, report);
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
      ofRpcHeader,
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

  get ofMacros(): Resolver["ofMacros"] {
    return this.resolver.ofMacros;
  }

  /** The files whose definitions it imports, or may import. */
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
    // Its names are looked for when both are read.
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

/** Made again for each file that uses it: the model that comes out is part of that file. */
function ofRpcHeader(name: string): DefinitionModel | undefined {
  const text = RPC_HEADER.get(name);
  if (text === undefined) return undefined;
  const unit = new Unit(new Source(`/* From <rpc/rpc.h>. */\n${text}`, "rpc.h"), {}, ALONE);
  unit.complete();
  unit.check();
  return unit.model.definitions[0];
}
