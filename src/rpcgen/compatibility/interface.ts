/** One of the two versions that are compared. */
import { methodStems } from "../emit/method-stems.ts";
import { Names } from "../emit/names.ts";
import type { CompileOptions } from "../options.ts";
import { lastName } from "../preprocess/file-names.ts";
import { resolveModules } from "../project/compile.ts";
import { depthFirst } from "../resolve/depth-first.ts";
import {
  type ConstantModel,
  type EnumMemberModel,
  importedModules,
  type Model,
  type NamedType,
  type ProcedureModel,
  type ProgramModel,
  type Type,
  type VersionModel,
} from "../resolve/model.ts";
import type { Source, Span } from "../source.ts";
import { snakeCase, typeName } from "../targets/target-module.ts";
import { describe, placeKey } from "./difference.ts";
import type { Numbered } from "./numbered.ts";

/** A version with the name and number of its program. Calls select both numbers together. */
export interface ProgramVersion extends Numbered {
  readonly version: VersionModel;
}

export type NamedValue = ConstantModel | EnumMemberModel;
type Definition = NamedType | ConstantModel;
type GeneratedNames = Readonly<Record<string, string>>;

/**
 * The definitions of a set of `.x` files and of the files that they use, and their names in generated code. `#include` copies
 * a definition into each including file. One of the copies counts as the original, and stands for all of them.
 */
export class Interface {
  readonly versions: readonly ProgramVersion[];
  readonly types: readonly NamedType[];
  readonly typesWithCopies: readonly NamedType[];
  readonly constants: readonly ConstantModel[];
  private readonly sources: readonly Source[];
  private readonly originals: ReadonlyMap<unknown, Definition>;
  private readonly besidePrograms: ReadonlySet<Definition>;
  private readonly owners: ReadonlyMap<Type, readonly string[]>;
  private readonly names: ReadonlyMap<ProcedureModel, GeneratedNames>;

  /** @throws RpcgenError if a file has errors */
  constructor(sources: readonly Source[], options: CompileOptions) {
    const models = resolveModules(sources, options);
    this.sources = sources;
    this.versions = models.flatMap(programsOf).flatMap((program) =>
      program.versions.map((version) => ({
        name: `${program.name}.${version.name}`,
        number: `${program.number}/${version.number}`,
        span: version.span,
        version,
      })),
    );
    const definitions = [...new Set(models.flatMap(definitionsOf))];
    this.originals = originalsOf(definitions);
    const originals = [...new Set(this.originals.values())];
    this.types = originals.filter((definition) => definition.kind !== "const");
    this.typesWithCopies = definitions.filter((definition) => definition.kind !== "const");
    this.constants = originals.filter((definition) => definition.kind === "const");
    const withPrograms = models.filter((model) => programsOf(model).length > 0);
    this.besidePrograms = new Set(withPrograms.flatMap(definitionsOf).map((copy) => this.original(copy)));
    this.owners = ownersOfTypes(this.typesWithCopies);
    this.names = new Map(withPrograms.flatMap((model) => generatedNamesOf(model, options)));
  }

  get isEmpty(): boolean {
    return this.versions.length + this.types.length + this.constants.length === 0;
  }

  /** The constants and enum members, which share one set of names in C. */
  get namedValues(): NamedValue[] {
    return [...this.constants, ...this.types.flatMap((type) => (type.kind === "enum" ? type.members : []))];
  }

  /** The generated names of a procedure that depend on the other procedures, by what they name. */
  generatedNames(procedure: ProcedureModel): GeneratedNames {
    return this.names.get(procedure)!;
  }

  /** Returns the original of a copied definition, and anything else unchanged. */
  original<Item>(item: Item): Item {
    return (this.originals.get(item) as Item | undefined) ?? item;
  }

  /** Returns the name by which a file is found in the other version. A single file can have any name there. */
  fileOf({ source }: Span): string {
    return this.sources.length === 1 && source === this.sources[0] ? "" : lastName(source.name);
  }

  /** Whether a file with a program has this definition, includes it or imports it. */
  isBesideProgram(definition: Definition): boolean {
    return this.besidePrograms.has(definition);
  }

  /** The names of a type and of the types in whose text it is written, or undefined if it is no part of a type's definition. */
  ownersOf(type: Type): readonly string[] | undefined {
    return this.owners.get(type);
  }

  /** Returns the originals of `roots` and of all types in them. A type comes after its parts, except within cycles. */
  typesWithin(roots: readonly Type[], known: ReadonlySet<Type> = new Set()): Set<Type> {
    const originals = (types: readonly Type[]): Type[] => types.map((type) => this.original(type));
    return depthFirst(originals(roots), (type) =>
      originals(partsOf(type)).filter((part) => !known.has(part)),
    );
  }

  /** The types that the procedures use, directly or indirectly. */
  typesInCalls(): Set<Type> {
    const procedures = this.versions.flatMap(({ version }) => version.procedures);
    return this.typesWithin(procedures.flatMap(({ args, result }) => [...args, result]));
  }

  /** The constants that are the length or the maximum length of something, and those that give them their values. */
  bounds(): Set<unknown> {
    const used = [...this.typesWithin(this.types)].flatMap(
      (type) => ("bound" in type && type.bound?.constant) || [],
    );
    const origins = used.flatMap((constant) => (constant.kind === "const" && constant.origin) || []);
    return new Set([...used, ...origins].map((constant) => this.original(constant)));
  }
}

/** Whether the file has named this type. The compiler names the typedefs for arguments such as `string`. */
export function isDeclared(type: NamedType): boolean {
  return type.kind !== "typedef" || !type.isGiven;
}

function programsOf({ definitions }: Model): ProgramModel[] {
  return definitions.filter((definition) => definition.kind === "program");
}

function definitionsOf(model: Model): Definition[] {
  return [model, ...importedModules(model).map((module) => module.model)]
    .flatMap(({ definitions }) => definitions)
    .filter((definition) => definition.kind !== "program");
}

function generatedNamesOf(model: Model, options: CompileOptions): [ProcedureModel, GeneratedNames][] {
  const { target = "typescript", methodPrefixes } = options;
  const names = new Names(model, { methodPrefixes });
  const stems = programsOf(model).flatMap((program) => [...methodStems(program, methodPrefixes)]);
  return stems.map(([procedure, stem]) => {
    if (target !== "typescript")
      return [procedure, { method: (target === "python" ? snakeCase : typeName)(stem) }];
    const { method, constant } = names.procedure(procedure);
    return [procedure, { method, constant }];
  });
}

/** Maps each definition to its first copy. Macros can give one text several contents, which then are no copies. */
function originalsOf(definitions: readonly Definition[]): Map<Definition, Definition> {
  const firstCopies = new Map<string, Definition>();
  const originals = new Map<Definition, Definition>();
  for (const definition of definitions) {
    const key = [placeKey(definition.span), definition.name, ...contentOf(definition)].join();
    if (!firstCopies.has(key)) firstCopies.set(key, definition);
    originals.set(definition, firstCopies.get(key)!);
  }
  return originals;
}

function contentOf(definition: Definition): unknown[] {
  if (definition.kind === "const") return [definition.value];
  if (definition.kind === "enum") return definition.members.map(({ value }) => value);
  const labels = definition.kind === "union" ? definition.arms.flatMap((arm) => arm.labels) : [];
  return [...labels.map(({ value }) => value), ...partsOf(definition).map(describe)];
}

function ownersOfTypes(types: readonly NamedType[]): Map<Type, readonly string[]> {
  const isInline = (type: Type): type is NamedType & { isInline: true } =>
    "isInline" in type && type.isInline === true;
  const outermost = types.filter((type) => isDeclared(type) && !isInline(type));
  const owners = new Map<Type, readonly string[]>(outermost.map((type) => [type, [type.name]]));
  for (const [type, names] of owners) {
    const parts = partsOf(type).map((part) => ("element" in part ? part.element : part));
    for (const part of parts.filter(isInline)) if (!owners.has(part)) owners.set(part, [...names, part.name]);
  }
  return owners;
}

function partsOf(type: Type): Type[] {
  switch (type.kind) {
    case "typedef":
      return [type.target];
    case "struct":
      return type.fields.map((field) => field.type);
    case "union":
      return [
        type.discriminant.type,
        ...[...type.arms, type.otherwise].flatMap((arm) => arm?.field?.type ?? []),
      ];
    default:
      return "element" in type ? [type.element] : [];
  }
}
