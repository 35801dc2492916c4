/**
 * Generates Python and Go from the resolved model of a `.x` file. Start reading at `TargetModule` in this file, which
 * python.ts and go.ts share.
 */
import { pascalCase } from "../emit/case.ts";
import { methodStems } from "../emit/method-stems.ts";
import type { ResolvedOptions } from "../options.ts";
import { NameSpace } from "../resolve/distinct-names.ts";
import { EncodedSizes } from "../resolve/encoded-size.ts";
import {
  allTypes,
  type Bound,
  coversAll,
  type DefinitionModel,
  discriminantType,
  type ExternalType,
  type FieldModel,
  type ImportedModule,
  importedModules,
  type LabelModel,
  type Model,
  type NamedType,
  namedTypes,
  type ProcedureModel,
  type ProgramModel,
  reachableDefault,
  type Type,
  type UnionModel,
  type VersionModel,
} from "../resolve/model.ts";
import { Recursion } from "../resolve/recursion.ts";

/** How a language spells names. */
export interface Spelling {
  /** The names that definitions must avoid: keywords, and identifiers that generated code uses. */
  readonly reserved: readonly string[];
  readonly constant: (name: string) => string;
  /** Converts the name of a field, method or parameter. */
  readonly member: (name: string) => string;
  /** Returns the name of the function that reads or writes a type. */
  readonly codec: (verb: "read" | "write", type: string) => string;
  /** The local name of an imported module. It must differ from all names of variables and parameters. */
  readonly alias: (module: string) => string;
}

/** Another generated module that a module refers to. */
export interface Import {
  readonly path: string;
  readonly alias: string;
  readonly module: TargetModule;
}

export interface Arm {
  /** The case labels. The default arm has none. */
  readonly labels: readonly LabelModel[];
  readonly field: FieldModel | undefined;
  readonly doc: readonly string[];
}

const UNBOUNDED = "0xFFFFFFFF";

/**
 * The definitions and names of a generated Python or Go module. With the option `shareTypes`, it refers to the
 * types of other `.x` files by qualified names. Otherwise it has a copy of each type that it uses.
 */
export class TargetModule {
  readonly definitions: readonly DefinitionModel[];
  readonly externals: readonly ExternalType[];
  readonly recursion: Recursion;
  readonly sizes: EncodedSizes;
  readonly options: ResolvedOptions;
  private readonly spelling: Spelling;
  private readonly owners: ReadonlyMap<object, ImportedModule>;
  private readonly imported = new Map<Model, Import>();
  private readonly scope: NameSpace;
  private readonly names = new Map<object, string>();
  private readonly codecs = new Map<object, { readonly read: string; readonly write: string }>();

  constructor(model: Model, spelling: Spelling, options: ResolvedOptions) {
    this.options = options;
    this.owners = options.shareTypes ? ownersOf(model) : new Map();
    const own = ownDefinitions(model, options);
    const borrowed = usedTypes(own, this.owners).filter((type) => !this.isImported(type));
    this.externals = borrowed.filter((type) => type.kind === "external");
    this.definitions = [...own, ...borrowed.filter((type): type is NamedType => "doc" in type)];
    const whole = { ...model, definitions: this.definitions };
    this.recursion = new Recursion(whole);
    this.sizes = new EncodedSizes(options.shareTypes ? allTypes(whole) : namedTypes(whole));
    this.spelling = spelling;
    this.scope = new NameSpace(spelling.reserved);
    const types = [...namedTypes(whole), ...this.externals];
    // Earlier names win a collision, so name the constants first, then the types, and then their codecs.
    for (const definition of this.definitions) this.nameConstants(definition);
    for (const type of types) this.names.set(type, this.scope.claim(typeName(type.name)));
    for (const type of types) {
      const claim = (verb: "read" | "write"): string =>
        this.scope.claim(spelling.codec(verb, this.name(type)));
      this.codecs.set(type, { read: claim("read"), write: claim("write") });
      if (type.kind === "struct" || type.kind === "union") this.nameFields(fieldsOf(type));
    }
  }

  /** Returns the generated name of a constant, enum member, type, field, program or version. */
  name(named: object): string {
    const from = this.importOf(named);
    return from === undefined ? this.names.get(named)! : `${from.alias}.${from.module.name(named)}`;
  }

  codec(verb: "read" | "write", type: NamedType | ExternalType): string {
    const from = this.importOf(type);
    return from === undefined
      ? this.codecs.get(type)![verb]
      : `${from.alias}.${from.module.codec(verb, type)}`;
  }

  isImported(type: Type): boolean {
    return this.owners.has(type);
  }

  /** The modules that `name` and `codec` have referred to so far, sorted by path. */
  get imports(): Import[] {
    return [...this.imported.values()].sort((one, other) => (one.path < other.path ? -1 : 1));
  }

  /** Returns the expression for a length limit: the name of a constant of this module, or else a number. */
  bound(bound: Bound | undefined): string {
    if (bound === undefined) return UNBOUNDED;
    return (bound.constant?.kind === "const" && this.names.get(bound.constant)) || String(bound.value);
  }

  /** Names a version's client and its methods. Call this only once per version, because it reserves the name. */
  client(program: ProgramModel, version: VersionModel): { name: string; methods: Method[] } {
    const { reserved, member } = this.spelling;
    const stems = methodStems(program, this.options.methodPrefixes);
    const taken = new NameSpace(reserved);
    const methods = version.procedures.map((procedure) => {
      const local = this.scope.inner();
      const parameters = procedure.args.map((type, at, { length }) => {
        const name = procedure.argNames[at] ?? (length === 1 ? "args" : `arg${at + 1}`);
        return { name: local.claim(snakeCase(name)), type };
      });
      return { name: taken.claim(member(stems.get(procedure)!)), procedure, parameters };
    });
    return { name: this.scope.claim(`${typeName(version.name)}Client`), methods };
  }

  /** Reserves a name for a version's server code. It yields to the names of all definitions. */
  serverName(wanted: string): string {
    return this.scope.claim(wanted);
  }

  private importOf(named: object): Import | undefined {
    const owner = this.owners.get(named);
    if (owner === undefined) return undefined;
    const { model, specifier: path } = owner;
    if (!this.imported.has(model)) {
      const alias = this.scope.claim(this.spelling.alias(snakeCase(path.replace(/^.*[./]/, ""))));
      this.imported.set(model, { path, alias, module: new TargetModule(model, this.spelling, this.options) });
    }
    return this.imported.get(model);
  }

  private nameConstants(definition: DefinitionModel): void {
    const { kind } = definition;
    const constants = kind === "enum" ? definition.members : kind === "const" ? [definition] : [];
    for (const one of kind === "program" ? [definition, ...definition.versions] : constants)
      this.names.set(one, this.scope.claim(this.spelling.constant(one.name)));
  }

  private nameFields(fields: readonly FieldModel[]): void {
    const taken = new NameSpace(this.spelling.reserved);
    for (const field of fields) this.names.set(field, taken.claim(this.spelling.member(field.name)));
  }
}

export interface Method {
  readonly name: string;
  readonly procedure: ProcedureModel;
  readonly parameters: readonly { readonly name: string; readonly type: Type }[];
}

/** The other files whose types appear in the definitions of `model`. */
export function directImports(model: Model, options: ResolvedOptions): Model[] {
  const owners = ownersOf(model);
  const used = usedTypes(ownDefinitions(model, options), owners);
  return [...new Set(used.flatMap((type) => owners.get(type)?.model ?? []))];
}

/** Whether every tag that can be decoded selects an arm. An option lets the decoder accept an enum's undefined values. */
export function hasArmForAnyTag(union: UnionModel): boolean {
  return union.otherwise !== undefined || (discriminantType(union).kind === "bool" && coversAll(union));
}

/** Maps the types and enum members of the other files that `model` can use to their modules. */
function ownersOf(model: Model): Map<object, ImportedModule> {
  const owners = new Map<object, ImportedModule>();
  for (const module of importedModules(model)) {
    for (const type of namedTypes(module.model)) {
      owners.set(type, module);
      if (type.kind === "enum") for (const member of type.members) owners.set(member, module);
    }
  }
  return owners;
}

function ownDefinitions(model: Model, options: ResolvedOptions): DefinitionModel[] {
  return model.definitions.filter(({ kind }) => options.client || options.server || kind !== "program");
}

/** The other types that `definitions` need, directly or indirectly. The search stops at imported types. */
function usedTypes(definitions: readonly DefinitionModel[], imported: ReadonlyMap<object, unknown>): Type[] {
  const all = new Set<DefinitionModel | Type>(definitions);
  for (const one of all) {
    if (!imported.has(one)) for (const part of partsOf(one)) all.add(part);
  }
  return [...all].slice(definitions.length) as Type[];
}

export function armsOf(union: UnionModel): Arm[] {
  const otherwise = reachableDefault(union);
  return otherwise === undefined ? union.arms : [...union.arms, { ...otherwise, labels: [] }];
}

/** Converts a name to PascalCase, as in `kv_put_args` → `KvPutArgs`. The result always begins with a capital. */
export function typeName(name: string): string {
  return pascalCase(name).replace(/^_/, "X");
}

/** Converts a name to snake case, as in `KvPutArgs` → `kv_put_args`. The result always begins with a letter. */
export function snakeCase(name: string): string {
  const words = name.replace(/([a-z0-9])([A-Z])/g, "$1_$2").replace(/\W+/g, "_");
  return words.toLowerCase().replace(/^(?![a-z])/, "x");
}

function fieldsOf(type: Extract<NamedType, { kind: "struct" | "union" }>): FieldModel[] {
  return type.kind === "struct"
    ? type.fields
    : [type.discriminant, ...armsOf(type).flatMap(({ field }) => field ?? [])];
}

function partsOf(whole: DefinitionModel | Type): Type[] {
  switch (whole.kind) {
    case "struct":
    case "union":
      return fieldsOf(whole).map(({ type }) => type);
    case "typedef":
      return [whole.target];
    case "program":
      return whole.versions.flatMap(({ procedures }) =>
        procedures.flatMap((one) => [...one.args, one.result]),
      );
    default:
      return "element" in whole ? [whole.element] : [];
  }
}
