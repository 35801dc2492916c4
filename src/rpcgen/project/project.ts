import type { RelatedPlace } from "../errors.ts";
import type { CompileOptions } from "../options.ts";
import { directoryOf, endsWithPath, lastName, pathFrom } from "../preprocess/file-names.ts";
import type { FoundFile, IncludeRequest } from "../preprocess/includes.ts";
import type { Report } from "../report.ts";
import { Source, type Span } from "../source.ts";
import { siblingModulePath } from "../targets/module-paths.ts";
import { ImportMap } from "./import-map.ts";
import { Unit, type UnitHost, type UsedUnit } from "./unit.ts";

/** Captures the header's path, without `.h`, in a `%#include` line. */
const HEADER = /["<]([^">]+)\.h[">]/;

/**
 * A set of `.x` files that are compiled together, and their dependencies. Each file is read once, independently of the
 * files that use it. Files may use each other's names in any order, even cyclically.
 */
export class Project implements UnitHost {
  private readonly options: CompileOptions;
  private readonly followsHeaders: boolean;
  private readonly importMap: ImportMap;
  /** The files that are compiled, by path. */
  private readonly sources: ReadonlyMap<string, Source>;
  private readonly units = new Map<string, Unit | "under way">();
  /** The files in the order in which parsing finished, so an included file precedes the file that includes it. */
  private readonly order: Unit[] = [];
  private readonly headers = new Map<Unit, readonly Source[]>();
  private readonly behind = new Map<Unit, readonly UsedUnit[]>();
  /** Maps each file in the `imports` option that was not found to the paths that were tried. */
  private readonly missing = new Map<string, readonly string[]>();

  /** @param followsHeaders  whether to use the `.x` file of an included header even if it has no module */
  constructor(sources: readonly Source[], options: CompileOptions, followsHeaders: boolean = false) {
    this.followsHeaders = followsHeaders;
    this.options = options;
    this.importMap = new ImportMap(options.imports ?? {});
    this.sources = new Map(sources.map((source) => [source.name, source]));
  }

  /** Parses, resolves and checks the source files, and returns their units in the original order. */
  analyze(): Unit[] {
    const units = [...this.sources.values()].map((source) => this.open(source));
    // `this.order` can grow during both loops, because resolving a name may load another file.
    for (const unit of this.order) unit.complete();
    for (const unit of this.order) {
      unit.complete();
      unit.check();
    }
    return units;
  }

  /** The keys of the option `imports` that were of use to a file. See `Compilation`. */
  importsUsed(unit: Unit): Set<string> {
    const used = new Set<string>();
    for (const { source, externalNames } of withUsed(unit)) {
      const key = this.importMap.keyOf(source.name);
      if (key !== undefined) used.add(key);
      for (const name of externalNames) used.add(name);
    }
    return used;
  }

  find(request: IncludeRequest): FoundFile | readonly string[] {
    const { readFile = () => undefined } = this.options;
    const { name } = request;
    const directories = name.startsWith("/") ? [""] : this.directoriesFor(request);
    const paths = directories.map((directory) => pathFrom(directory, name));
    for (const path of paths) {
      const text = readFile(path);
      if (text !== undefined) return { path, text };
    }
    // If `name.h` is missing, try `name.x`. Files written for some other compilers include the generated header.
    const found = name.endsWith(".h") ? this.find({ ...request, name: name.replace(/h$/, "x") }) : [];
    return "text" in found ? found : [...new Set(paths)];
  }

  private directoriesFor({ isQuoted, isNext, from }: IncludeRequest): readonly string[] {
    const { includeDirectories = [] } = this.options;
    const isFrom = (directory: string): boolean => from.name.startsWith(`${pathFrom("", directory)}/`);
    if (isNext) return includeDirectories.slice(includeDirectories.findIndex(isFrom) + 1);
    return isQuoted ? [directoryOf(from.name), ...includeDirectories] : includeDirectories;
  }

  imported(source: Source): UsedUnit | "under way" | undefined {
    const specifier = this.options.shareTypes
      ? this.specifierOf(source)
      : this.importMap.moduleOf(source.name);
    if (specifier === undefined) return undefined;
    if (this.units.get(source.name) === "under way") return "under way";
    return { unit: this.open(this.sources.get(source.name) ?? source), specifier };
  }

  moduleOfType(name: string): string | undefined {
    return this.importMap.moduleOfType(name);
  }

  /**
   * Finds the file that defines one of `keys`. It searches the files in the `imports` option, then the `.x` files of
   * `%#include` headers, and then the other files being compiled.
   */
  search(keys: readonly string[], user: Unit): UsedUnit | undefined {
    const candidates = [...this.named(user), ...this.headerUnits(user)];
    const near = firstWith(keys, candidates);
    if (near !== undefined) return near;
    const others = this.others(user);
    const owners = ownersOf(keys, others);
    if (owners.length > 1) return undefined;
    const found = owners[0] ?? firstWith(keys, others);
    return (
      found ?? [...candidates, ...others].find(({ unit }) => keys.some((key) => unit.report.mayHide(key)))
    );
  }

  near(user: Unit): Unit[] {
    return [...this.named(user), ...this.headerUnits(user), ...this.others(user)].map(({ unit }) => unit);
  }

  placeOf(name: string, user: Unit): RelatedPlace | undefined {
    const [first, second] = ownersOf([name], this.others(user)).map(({ unit }) => unit);
    const span = first?.names.get(name)?.span;
    if (first === undefined || second === undefined || span === undefined) return undefined;
    const one = lastName(first.source.name);
    const other = lastName(second.source.name);
    return { message: `it is defined here and in ${other}: choose one with --import ${one}=MODULE`, span };
  }

  importFor(keys: readonly string[], user: Unit): string | undefined {
    const headers = new Set([user]);
    for (const unit of headers) for (const source of this.headersOf(unit)) headers.add(this.open(source));
    // Also consider the other files being compiled: a name stays unresolved if several of them define it.
    const owners = ownersOf(keys, this.others(user)).map(({ unit }) => unit);
    const found = [...headers, ...owners].find(({ names }) => keys.some((key) => names.has(key)))?.source
      .name;
    return found && `--import ${lastName(found)}=${siblingModulePath(found, this.options)}`;
  }

  reportMissing(user: Span, report: Report): void {
    for (const [file, tried] of this.missing) {
      const message = `cannot find "${file}" to import from it: there is no ${tried.join(" and no ")}`;
      report.error(message, user);
    }
    this.missing.clear();
  }

  private open(source: Source): Unit {
    const known = this.units.get(source.name);
    if (known !== undefined && known !== "under way") return known;
    this.units.set(source.name, "under way");
    const unit = new Unit(source, this.options, this);
    this.units.set(source.name, unit);
    this.order.push(unit);
    return unit;
  }

  /** Loads the files that the `imports` option names exactly. They need no `#include`. */
  private named(user: Unit): UsedUnit[] {
    return this.importMap.files.flatMap(({ file, module }) => {
      const source = this.fileNamed(file, user.source);
      return source === undefined || source === user.source
        ? []
        : { unit: this.open(source), specifier: module };
    });
  }

  private fileNamed(file: string, from: Source): Source | undefined {
    if (endsWithPath(from.name, file)) return undefined;
    for (const unit of this.order) if (endsWithPath(unit.source.name, file)) return unit.source;
    const found = this.find({ name: file, isQuoted: true, isNext: false, from });
    if ("text" in found) return new Source(found.text, found.path);
    this.missing.set(file, found);
    return undefined;
  }

  /** Returns the `.x` files of the headers that `user` reaches through `%#include`, with direct includes first. */
  private headerUnits(user: Unit): readonly UsedUnit[] {
    const known = this.behind.get(user) ?? this.findHeaderUnits(user);
    this.behind.set(user, known);
    return known;
  }

  private findHeaderUnits(user: Unit): UsedUnit[] {
    const found = new Map<Unit, string>();
    const waiting = [user];
    for (const unit of waiting) {
      for (const source of this.headersOf(unit)) {
        const specifier = this.specifierOf(source);
        if (specifier === undefined || source === user.source) continue;
        const next = this.open(source);
        if (found.has(next)) continue;
        found.set(next, specifier);
        waiting.push(next);
      }
    }
    return [...found].map(([unit, specifier]) => ({ unit, specifier }));
  }

  /** Returns the `.x` files from which a unit's `%#include` headers are generated. */
  private headersOf(unit: Unit): readonly Source[] {
    const known = this.headers.get(unit) ?? this.lookForHeaders(unit);
    this.headers.set(unit, known);
    return known;
  }

  private lookForHeaders(unit: Unit): Source[] {
    return unit.cHeaders.flatMap(({ source, start, end }) => {
      const text = source.text.slice(start, end);
      const name = HEADER.exec(text)?.[1];
      if (name === undefined) return [];
      const found = this.find({
        name: `${name}.x`,
        isQuoted: text.includes('"'),
        isNext: false,
        from: source,
      });
      const path = "text" in found ? found.path : undefined;
      const known = path === undefined ? this.sourceCalled(lastName(`${name}.x`)) : this.sources.get(path);
      if (known !== undefined) return known;
      return "text" in found ? new Source(found.text, found.path) : [];
    });
  }

  private sourceCalled(name: string): Source | undefined {
    for (const source of this.sources.values()) if (lastName(source.name) === name) return source;
    return undefined;
  }

  /** Returns the other files being compiled, sorted by path so that the order on the command line has no effect. */
  private others(user: Unit): UsedUnit[] {
    const paths = [...this.sources.keys()].sort();
    return paths.flatMap((path) => {
      const source = this.sources.get(path)!;
      return source === user.source ? [] : { unit: this.open(source), specifier: this.specifierOf(source)! };
    });
  }

  /** Returns a file's import path, if it has a module. Files compiled together default to sibling modules. */
  private specifierOf({ name }: Source): string | undefined {
    const isUsable = this.followsHeaders || this.sources.has(name);
    return this.importMap.moduleOf(name) ?? (isUsable ? siblingModulePath(name, this.options) : undefined);
  }
}

/** Returns the files that define a key themselves, not through an include. The first key with such a file is used. */
function ownersOf(keys: readonly string[], candidates: readonly UsedUnit[]): readonly UsedUnit[] {
  for (const key of keys) {
    const owners = candidates.filter(({ unit }) => unit.names.get(key)?.span?.source === unit.source);
    if (owners.length > 0) return owners;
  }
  return [];
}

function firstWith(keys: readonly string[], candidates: readonly UsedUnit[]): UsedUnit | undefined {
  const [owner] = ownersOf(keys, candidates);
  return owner ?? candidates.find(({ unit }) => keys.some((key) => unit.names.has(key)));
}

/** Returns a unit and all its direct and indirect dependencies. */
export function withUsed(unit: Unit): Set<Unit> {
  const found = new Set([unit]);
  for (const next of found) for (const { unit: used } of next.uses) found.add(used);
  return found;
}
