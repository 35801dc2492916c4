/** One of the two files that are compared. */
import { methodStems } from "../emit/method-stems.ts";
import { Names } from "../emit/names.ts";
import type { CompileOptions } from "../options.ts";
import { resolveModules } from "../project/compile.ts";
import { depthFirst } from "../resolve/depth-first.ts";
import {
  allTypes,
  type ConstantModel,
  importedModules,
  type NamedType,
  type ProcedureModel,
  type Type,
  type VersionModel,
} from "../resolve/model.ts";
import type { Source } from "../source.ts";
import { snakeCase, typeName } from "../targets/target-module.ts";
import type { Numbered } from "./numbered.ts";

/** A version with the name and number of its program. Calls select both numbers together. */
export interface ProgramVersion extends Numbered {
  readonly version: VersionModel;
}

/** The definitions of a `.x` file and of the files that it uses, and their names in generated code. */
export class Interface {
  readonly versions: readonly ProgramVersion[];
  readonly types: readonly NamedType[];
  readonly constants: readonly ConstantModel[];
  private readonly target: NonNullable<CompileOptions["target"]>;
  private readonly names: Names;
  private readonly stems: ReadonlyMap<ProcedureModel, string>;

  /** @throws RpcgenError if the file has errors */
  constructor(source: Source, options: CompileOptions) {
    const { target = "typescript", methodPrefixes } = options;
    const model = resolveModules([source], options)[0]!;
    const programs = model.definitions.filter((definition) => definition.kind === "program");
    this.versions = programs.flatMap((program) =>
      program.versions.map((version) => ({
        name: `${program.name}.${version.name}`,
        number: `${program.number}/${version.number}`,
        span: version.span,
        version,
      })),
    );
    this.types = allTypes(model);
    this.constants = [model, ...importedModules(model).map((module) => module.model)]
      .flatMap(({ definitions }) => definitions)
      .filter((definition) => definition.kind === "const");
    this.target = target;
    this.names = new Names(model, { methodPrefixes });
    this.stems = new Map(programs.flatMap((program) => [...methodStems(program, methodPrefixes)]));
  }

  get isEmpty(): boolean {
    return this.versions.length + this.types.length + this.constants.length === 0;
  }

  /** The generated names of a procedure that depend on the other procedures, by what they name. */
  generatedNames(procedure: ProcedureModel): Readonly<Record<string, string>> {
    if (this.target !== "typescript")
      return { method: (this.target === "python" ? snakeCase : typeName)(this.stems.get(procedure)!) };
    const { method, constant } = this.names.procedure(procedure);
    return { method, constant };
  }

  /** The types that the procedures use, directly or indirectly. */
  typesInCalls(): Set<Type> {
    const procedures = this.versions.flatMap(({ version }) => version.procedures);
    return typesWithin(procedures.flatMap(({ args, result }) => [...args, result]));
  }

  /** The constants that are the length or the maximum length of something, and those that give them their values. */
  bounds(): Set<unknown> {
    const used = [...typesWithin(this.types)].flatMap(
      (type) => ("bound" in type && type.bound?.constant) || [],
    );
    return new Set([
      ...used,
      ...used.flatMap((constant) => (constant.kind === "const" && constant.origin) || []),
    ]);
  }
}

/** Returns `roots` and all types in them. A type comes after its parts, except within cycles. */
export function typesWithin(roots: readonly Type[], known: ReadonlySet<Type> = new Set()): Set<Type> {
  return depthFirst(roots, (type) => partsOf(type).filter((part) => !known.has(part)));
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
