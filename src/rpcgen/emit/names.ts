/**
 * Chooses the TypeScript identifiers of generated code.
 *
 * Tested in `test/rpcgen/golden.test.ts`.
 */

import { NameSpace } from "../resolve/distinct-names.ts";
import {
  type ConstantModel,
  type EnumMemberModel,
  type ExternalType,
  type FieldModel,
  type ImportedModule,
  importedModules,
  isToldApartByFields,
  type Model,
  type NamedType,
  namedTypes,
  type ProcedureModel,
  type ProgramModel,
  type VersionModel,
} from "../resolve/model.ts";
import { camelCase, pascalCase } from "./case.ts";
import { ONCRPC_TYPES, XDR_TYPES, XDR_VALUES } from "./imports.ts";
import { methodStems } from "./method-stems.ts";
import { ModuleImports } from "./module-imports.ts";

const RESERVED_WORDS =
  "arguments await break case catch class const continue debugger default delete do else enum eval export extends " +
  "false finally for function if implements import in instanceof interface let new null package private protected " +
  "public return static super switch this throw true try typeof var void while with yield undefined NaN Infinity";

/** The globals that generated code uses, and that names from the `.x` file must therefore not shadow. */
const GLOBALS = "ArrayBuffer Exclude Map NonNullable Promise ReturnType Uint8Array";

/** The parameter and variable names in generated functions, which names from the `.x` file must avoid. */
const LOCALS = "args context handlers head item items left link next options reader tail value writer";

/** The names of the helper types and functions that a generated file declares if it needs them. */
export const WRITABLE = "Writable";
export const ROW = "dispatch";
export const ROW_TYPE = "DispatchRow";

const UNSAFE: readonly string[] = [
  ...`${RESERVED_WORDS} ${GLOBALS} ${LOCALS} ${WRITABLE} ${ROW} ${ROW_TYPE}`.split(" "),
  ...XDR_TYPES,
  ...XDR_VALUES,
  ...ONCRPC_TYPES,
];

/** Names that a generated field must not have. `__proto__` would set the object's prototype. */
const UNSAFE_FIELDS: readonly string[] = ["__proto__"];

/** Names that every object has. A field must avoid them if its presence distinguishes the arms of a union. */
const FIELDS_OF_ALL: readonly string[] = [...UNSAFE_FIELDS, ...Object.getOwnPropertyNames(Object.prototype)];

/**
 * Forbidden method names. `constructor` and `new` declare constructors, and `then` makes an object look like a promise.
 */
const UNSAFE_METHODS: readonly string[] = ["constructor", "new", "then"];

interface TypeNames {
  readonly type: string;
  readonly codec: string;
  readonly helper: string;
}

export interface VersionNames {
  readonly constant: string;
  readonly client: string;
  readonly handlers: string;
  readonly service: string;
}

export interface ProcedureNames {
  readonly constant: string;
  readonly method: string;
  /** The names of the generated arguments type and its codec. They are empty unless there are several arguments. */
  readonly args: string;
  readonly argsCodec: string;
  /** The names of the arguments, used both for parameters and for the fields of the arguments type. */
  readonly parameters: readonly string[];
}

interface NamesOptions {
  /** A cache of the TypeScript names of imported modules. */
  readonly known?: Map<Model, Names>;
  /** Whether to skip the names of imports, local variables and parameters. */
  readonly isExportsOnly?: boolean;
  readonly methodPrefixes?: readonly string[] | undefined;
}

/** The one place where names of a `.x` file become names of TypeScript. */
export class Names {
  /** The names that come from other modules. */
  readonly imports: ModuleImports = new ModuleImports();
  private readonly module: NameSpace;
  private readonly constants = new Map<ConstantModel | ProgramModel, string>();
  private readonly members = new Map<EnumMemberModel, string>();
  private readonly types = new Map<NamedType | ExternalType, TypeNames>();
  private readonly fields = new Map<FieldModel, string>();
  private readonly locals = new Map<FieldModel, string>();
  private readonly versions = new Map<VersionModel, VersionNames>();
  private readonly procedures = new Map<ProcedureModel, ProcedureNames>();

  constructor(model: Model, { known = new Map(), isExportsOnly = false, methodPrefixes }: NamesOptions = {}) {
    const programs = model.definitions.filter((definition) => definition.kind === "program");
    const ownVersions = programs.flatMap((program) => program.versions);
    const ownProcedures = ownVersions.flatMap((version) => version.procedures);
    this.module = new NameSpace([...UNSAFE, ...ownProcedures.flatMap(givenParameters)]);
    // Name the constants first, so that a collision renames the type instead of the constant.
    for (const definition of model.definitions) {
      if (definition.kind === "const" || definition.kind === "program") {
        this.constants.set(definition, this.module.claim(definition.name));
      }
    }
    const versions = this.versionConstants(programs);
    const procedures = this.procedureConstants(ownVersions);
    for (const type of namedTypes(model)) this.nameType(type);
    for (const program of programs) {
      const stems = methodStems(program, methodPrefixes);
      for (const version of program.versions) {
        this.nameVersion(version, versions.get(version)!);
        this.nameProcedures(version, stems, procedures);
      }
    }
    if (isExportsOnly) return;
    // Name the imports after the file's own definitions, so that a collision renames the import.
    for (const imported of importedModules(model)) this.nameImported(imported, known);
    for (const type of model.externals) this.nameExternal(type);
    for (const type of namedTypes(model)) this.nameLocals(type);
    for (const procedure of ownProcedures) this.nameParameters(procedure);
  }

  constant(constant: ConstantModel | ProgramModel): string {
    return this.used(this.constants.get(constant)!, "value");
  }

  /** The key of a member in the object that stands for its enum. */
  memberKey(member: EnumMemberModel): string {
    return this.members.get(member)!;
  }

  /** How code refers to a constant or to a member of an enum. */
  reference(constant: ConstantModel | EnumMemberModel): string {
    if (constant.kind === "const") return this.constant(constant);
    return `${this.used(this.type(constant.owner), "value")}.${this.memberKey(constant)}`;
  }

  type(type: NamedType | ExternalType): string {
    return this.used(this.types.get(type)!.type, "type");
  }

  codec(type: NamedType | ExternalType): string {
    return this.used(this.types.get(type)!.codec, "value");
  }

  /** Returns the name of a codec's helper function, which validates an enum value or decodes another type. */
  helper(type: NamedType): string {
    return this.types.get(type)!.helper;
  }

  field(field: FieldModel): string {
    return this.fields.get(field)!;
  }

  /** Returns the name of the local variable for a field. It shadows no name that the surrounding code needs. */
  local(field: FieldModel): string {
    return this.locals.get(field)!;
  }

  version(version: VersionModel): VersionNames {
    return this.versions.get(version)!;
  }

  procedure(procedure: ProcedureModel): ProcedureNames {
    return this.procedures.get(procedure)!;
  }

  /** Refers to a global type whose name the `.x` file is free to use for a type of its own. */
  globalType(name: "Partial" | "Pick"): string {
    return this.module.has(name) ? `globalThis.${name}` : name;
  }

  private used(name: string, as: "type" | "value"): string {
    this.imports.use(name, as);
    return name;
  }

  /** Names the version constants. A name that two programs use (RFC 5531 §12.3 (2)) gets the program as a prefix. */
  private versionConstants(programs: readonly ProgramModel[]): Map<VersionModel, string> {
    const isRepeated = repeated(programs.flatMap((program) => program.versions));
    const constants = new Map<VersionModel, string>();
    for (const program of programs) {
      for (const version of program.versions) {
        const name = isRepeated(version) ? `${program.name}_${version.name}` : version.name;
        constants.set(version, this.module.claim(name));
      }
    }
    return constants;
  }

  /**
   * Names the procedure constants. A name that two versions use (RFC 5531 §12.3 (3)) gets the version number as a
   * suffix, as in C.
   */
  private procedureConstants(versions: readonly VersionModel[]): Map<ProcedureModel, string> {
    const isRepeated = repeated(versions.flatMap((version) => version.procedures));
    const constants = new Map<ProcedureModel, string>();
    for (const version of versions) {
      for (const procedure of version.procedures) {
        const name = isRepeated(procedure) ? `${procedure.name}_${version.number}` : procedure.name;
        constants.set(procedure, this.module.claim(name));
      }
    }
    return constants;
  }

  private nameType(type: NamedType): void {
    const name = this.module.claim(pascalCase(type.name));
    const codec = this.module.claim(`${camelCase(type.name)}Codec`);
    const helper = this.module.claim(`${type.kind === "enum" ? "check" : "decode"}${name}`);
    this.types.set(type, { type: name, codec, helper });
    const isTested = type.kind === "union" && isToldApartByFields(type);
    const inner = new NameSpace(isTested ? FIELDS_OF_ALL : UNSAFE_FIELDS);
    if (type.kind === "enum") {
      for (const member of type.members) this.members.set(member, inner.claim(member.name));
    } else {
      for (const field of fieldsOf(type)) this.fields.set(field, inner.claim(camelCase(field.name)));
    }
  }

  private nameLocals(type: NamedType): void {
    const inner = this.module.inner();
    for (const field of fieldsOf(type)) this.locals.set(field, inner.claim(this.field(field)));
  }

  private nameVersion(version: VersionModel, constant: string): void {
    this.versions.set(version, {
      constant,
      client: this.module.claim(`${pascalCase(constant)}Client`),
      handlers: this.module.claim(`${pascalCase(constant)}Handlers`),
      service: this.module.claim(`${camelCase(constant)}Service`),
    });
  }

  private nameProcedures(
    version: VersionModel,
    stems: ReadonlyMap<ProcedureModel, string>,
    constants: ReadonlyMap<ProcedureModel, string>,
  ): void {
    const methods = new NameSpace(UNSAFE_METHODS);
    for (const procedure of version.procedures) {
      const constant = constants.get(procedure)!;
      const hasArgsType = procedure.args.length > 1;
      this.procedures.set(procedure, {
        constant,
        method: methods.claim(camelCase(stems.get(procedure)!)),
        args: hasArgsType ? this.module.claim(`${pascalCase(constant)}Args`) : "",
        argsCodec: hasArgsType ? this.module.claim(`${camelCase(constant)}ArgsCodec`) : "",
        parameters: [],
      });
    }
  }

  /** Names a procedure's parameters. The only module-level name that they must avoid is the procedure's constant. */
  private nameParameters(procedure: ProcedureModel): void {
    const names = this.procedure(procedure);
    const given = givenParameters(procedure);
    const others = new NameSpace([
      ...RESERVED_WORDS.split(" "),
      "context",
      "options",
      names.constant,
      ...given,
    ]);
    const parameters = procedure.argNames.map((name, index) =>
      name === undefined ? given[index]! : others.claim(camelCase(name)),
    );
    this.procedures.set(procedure, { ...names, parameters });
  }

  /** Assigns local names to an imported module's definitions. They keep their exported names unless those collide. */
  private nameImported({ specifier, model }: ImportedModule, known: Map<Model, Names>): void {
    const theirs = known.get(model) ?? new Names(model, { known, isExportsOnly: true });
    known.set(model, theirs);
    for (const definition of model.definitions) {
      if (definition.kind === "program") continue;
      if (definition.kind === "const") {
        this.constants.set(definition, this.borrow(specifier, theirs.constants.get(definition)!));
        continue;
      }
      const { type, codec } = theirs.types.get(definition)!;
      const names = { type: this.borrow(specifier, type), codec: this.borrow(specifier, codec), helper: "" };
      this.types.set(definition, names);
      if (definition.kind === "enum") {
        for (const member of definition.members) this.members.set(member, theirs.memberKey(member));
      } else {
        for (const field of fieldsOf(definition)) this.fields.set(field, theirs.field(field));
      }
    }
  }

  private nameExternal(type: ExternalType): void {
    const { name, module } = type;
    this.types.set(type, {
      type: this.borrow(module, pascalCase(name)),
      codec: this.borrow(module, `${camelCase(name)}Codec`),
      helper: "",
    });
  }

  private borrow(specifier: string, exported: string): string {
    const local = this.module.claim(exported);
    this.imports.add(specifier, exported, local);
    return local;
  }
}

/** Names for unnamed arguments: `args`, or `arg1`, `arg2`, … if there are several. */
function givenParameters(procedure: ProcedureModel): string[] {
  if (procedure.args.length === 1) return ["args"];
  return procedure.args.map((_, index) => `arg${index + 1}`);
}

function fieldsOf(type: NamedType): readonly FieldModel[] {
  if (type.kind === "struct") return type.fields;
  if (type.kind !== "union") return [];
  const inArms = [...type.arms.map((arm) => arm.field), type.otherwise?.field];
  return [type.discriminant, ...inArms.filter((field) => field !== undefined)];
}

/** Returns a predicate that checks whether an item's name occurs more than once in `items`. */
function repeated<Item extends { readonly name: string }>(items: readonly Item[]): (item: Item) => boolean {
  const counts = new Map<string, number>();
  for (const { name } of items) counts.set(name, (counts.get(name) ?? 0) + 1);
  return ({ name }) => counts.get(name)! > 1;
}
