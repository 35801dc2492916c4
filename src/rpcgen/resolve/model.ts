/**
 * The resolved model of a `.x` file, from which code is generated. Names are resolved, values are computed, and
 * anonymous types have names. Types refer to each other directly, so the model may be cyclic.
 */
import type { Span } from "../source.ts";
import type { Doc, IntRange } from "../syntax/ast.ts";

/** A part of the model that the file declares. */
export interface Placed {
  /** The declaration's name, or the first label of a union's arm. */
  readonly span: Span;
}

/** An enum, a struct or a union. */
interface ComposedType extends Placed {
  /** Whether the type is written inside another definition, and the compiler has named it. */
  readonly isInline?: boolean;
}

/** A length or bound, 0 to 2^32 − 1. */
export interface Bound {
  readonly value: number;
  /** The constant or enum member that specifies the bound, or undefined for a plain number. */
  readonly constant: ConstantModel | EnumMemberModel | undefined;
}

export interface ScalarType {
  readonly kind: "int" | "uint" | "hyper" | "uhyper" | "float" | "double" | "quadruple" | "bool";
  /** The range that may be sent, if the peer stores this `int` in a narrower type. */
  readonly range?: IntRange | undefined;
}

export interface VoidType {
  readonly kind: "void";
}

/** opaque[bound], opaque<bound> or string<bound>; without a bound, 2^32 − 1 bytes. */
export interface BytesType {
  readonly kind: "fixed opaque" | "variable opaque" | "string";
  readonly bound: Bound | undefined;
  /** Whether generated code represents this string as bytes instead of text. */
  isBytes?: boolean;
}

export interface ArrayType {
  readonly kind: "fixed array" | "variable array";
  readonly element: Type;
  readonly bound: Bound | undefined;
}

export interface OptionalType {
  readonly kind: "optional";
  readonly element: Type;
}

/** A type known only by name: another module exports it and its codec. */
export interface ExternalType {
  readonly kind: "external";
  readonly name: string;
  readonly module: string;
}

export type NamedType = EnumModel | StructModel | UnionModel | TypedefModel;
export type Type = VoidType | ScalarType | BytesType | ArrayType | OptionalType | NamedType | ExternalType;

export interface ConstantModel extends Placed {
  readonly kind: "const";
  readonly name: string;
  /** The constant's value. Strings are an rpcgen extension. */
  readonly value: bigint | string;
  /** The value's source text, which preserves a number's base. */
  readonly text: string;
  /** If the constant is defined as another constant, the last constant of that chain. */
  readonly origin?: ConstantModel;
  readonly doc: Doc;
}

export interface EnumMemberModel extends Placed {
  readonly kind: "member";
  readonly name: string;
  readonly value: number;
  readonly owner: EnumModel;
  readonly doc: Doc;
}

export interface EnumModel extends ComposedType {
  readonly kind: "enum";
  readonly name: string;
  readonly members: EnumMemberModel[];
  readonly doc: Doc;
}

export interface FieldModel extends Placed {
  /** The field's name as spelled in the `.x` file. */
  readonly name: string;
  readonly type: Type;
  readonly doc: Doc;
}

export interface StructModel extends ComposedType {
  readonly kind: "struct";
  readonly name: string;
  readonly fields: FieldModel[];
  readonly doc: Doc;
}

/** A union's case label: its value (a bigint for a hyper), and the constant that names it, if any. */
export interface LabelModel {
  readonly value: number | bigint;
  readonly constant: ConstantModel | EnumMemberModel | undefined;
}

export interface ArmModel extends Placed {
  readonly labels: LabelModel[];
  /** The arm's field, or undefined for a void arm. */
  readonly field: FieldModel | undefined;
  readonly doc: Doc;
}

export interface DefaultArmModel extends Placed {
  readonly field: FieldModel | undefined;
  readonly doc: Doc;
}

/** The type of a union's discriminant after typedefs are resolved. */
export type DiscriminantType = EnumModel | { readonly kind: "int" | "uint" | "hyper" | "uhyper" | "bool" };

export interface UnionModel extends ComposedType {
  readonly kind: "union";
  readonly name: string;
  readonly doc: Doc;
  discriminant: FieldModel;
  readonly arms: ArmModel[];
  otherwise: DefaultArmModel | undefined;
}

export interface TypedefModel extends Placed {
  readonly kind: "typedef";
  readonly name: string;
  /**
   * Whether the compiler created this typedef for a procedure's argument or result. Only the codec uses its name;
   * generated signatures show the underlying type.
   */
  readonly isGiven: boolean;
  readonly doc: Doc;
  target: Type;
}

export interface ProcedureModel extends Placed {
  readonly name: string;
  readonly number: number;
  readonly numberText: string;
  readonly args: readonly Type[];
  /** The name of each argument in the `.x` file, or undefined for an unnamed argument. */
  readonly argNames: readonly (string | undefined)[];
  readonly result: Type;
  readonly doc: Doc;
}

export interface VersionModel extends Placed {
  readonly name: string;
  readonly number: number;
  readonly numberText: string;
  readonly procedures: readonly ProcedureModel[];
  readonly doc: Doc;
}

export interface ProgramModel extends Placed {
  readonly kind: "program";
  readonly name: string;
  readonly number: number;
  readonly numberText: string;
  readonly versions: readonly VersionModel[];
  readonly doc: Doc;
}

export type DefinitionModel = ConstantModel | NamedType | ProgramModel;

export interface Model {
  readonly doc: Doc;
  /** The definitions in source order. An inline type comes just before the definition that contains it. */
  readonly definitions: readonly DefinitionModel[];
  /** The modules whose definitions may be used. */
  readonly imports: readonly ImportedModule[];
  /** The hand-written types that the file imports by name. */
  readonly externals: readonly ExternalType[];
}

/** A `.x` file that has a generated module of its own. */
export interface ImportedModule {
  /** The module path for import statements. */
  readonly specifier: string;
  readonly model: Model;
}

/** Whether this module is in an import cycle, so that some module loads before its imports. */
export function isInImportCycle(model: Model): boolean {
  return importedModules(model).some((imported) =>
    imported.model.imports.some((next) => next.model === model),
  );
}

/** The modules that a model imports, and those that they import, each once. */
export function importedModules(model: Model): ImportedModule[] {
  const found = new Map<Model, ImportedModule>();
  const waiting = [...model.imports];
  for (let module = waiting.pop(); module !== undefined; module = waiting.pop()) {
    if (found.has(module.model) || module.model === model) continue;
    found.set(module.model, module);
    waiting.push(...module.model.imports);
  }
  return [...found.values()];
}

export function namedTypes(model: Model): NamedType[] {
  return model.definitions.filter(
    (definition) => definition.kind !== "const" && definition.kind !== "program",
  );
}

/** Returns the named types of a file and of all modules that it imports. */
export function allTypes(model: Model): NamedType[] {
  return [model, ...importedModules(model).map((module) => module.model)].flatMap(namedTypes);
}

/** Follows typedefs to the underlying type. */
export function withoutTypedefs(type: Type): Exclude<Type, TypedefModel> {
  let bare = type;
  while (bare.kind === "typedef") bare = bare.target;
  return bare;
}

/** Returns the underlying type of a union's discriminant, which the resolver has already validated (RFC 4506 §4.15). */
export function discriminantType(union: UnionModel): DiscriminantType {
  const type = withoutTypedefs(union.discriminant.type);
  switch (type.kind) {
    case "enum":
      return type;
    case "uint":
    case "hyper":
    case "uhyper":
    case "bool":
      return { kind: type.kind };
    default:
      return { kind: "int" };
  }
}

/**
 * Whether every value of the discriminant has an arm of its own, so that a default arm can never be chosen.
 */
export function coversAll(union: UnionModel): boolean {
  const type = discriminantType(union);
  const labels = new Set(union.arms.flatMap((arm) => arm.labels.map((label) => label.value)));
  if (type.kind === "bool") return labels.size === 2;
  return type.kind === "enum" && type.members.every((member) => labels.has(member.value));
}

/**
 * Whether only fields distinguish the union's arms. A default arm's discriminant has the type `number`, so
 * TypeScript cannot narrow on it.
 */
export function isToldApartByFields(union: UnionModel): boolean {
  const { kind } = discriminantType(union);
  return kind !== "enum" && kind !== "bool" && reachableDefault(union) !== undefined;
}

/** The union's default arm, unless no value can choose it. */
export function reachableDefault(union: UnionModel): DefaultArmModel | undefined {
  return coversAll(union) ? undefined : union.otherwise;
}
