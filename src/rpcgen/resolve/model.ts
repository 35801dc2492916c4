/**
 * What a `.x` file means: names are looked up, values are computed, anonymous types have names, recursion is
 * known. Types refer to each other directly, so the model may be cyclic.
 */
import type { Doc, IntRange } from "../syntax/ast.ts";

/** A length or bound, 0 to 2^32 − 1. */
export interface Bound {
  readonly value: number;
  /** What the file says instead of a number: the name of a constant or of a member of an enum. */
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
  /** Set on a string that is bytes to its users. */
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

export interface ConstantModel {
  readonly kind: "const";
  readonly name: string;
  /** rpcgen takes texts too. */
  readonly value: bigint | string;
  /** As written, in its base. */
  readonly text: string;
  readonly doc: Doc;
}

export interface EnumMemberModel {
  readonly kind: "member";
  readonly name: string;
  readonly value: number;
  readonly owner: EnumModel;
  readonly doc: Doc;
}

export interface EnumModel {
  readonly kind: "enum";
  readonly name: string;
  readonly members: EnumMemberModel[];
  readonly doc: Doc;
}

export interface FieldModel {
  /** As in the `.x` file. */
  readonly name: string;
  readonly type: Type;
  readonly doc: Doc;
}

export interface StructModel {
  readonly kind: "struct";
  readonly name: string;
  readonly fields: FieldModel[];
  readonly doc: Doc;
}

/** A case label: the number on the wire, a bigint for a hyper, and what the file calls it. */
export interface LabelModel {
  readonly value: number | bigint;
  readonly constant: ConstantModel | EnumMemberModel | undefined;
}

export interface ArmModel {
  readonly labels: LabelModel[];
  /** undefined: void. */
  readonly field: FieldModel | undefined;
  readonly doc: Doc;
}

export interface DefaultArmModel {
  readonly field: FieldModel | undefined;
  readonly doc: Doc;
}

/** What the type of a discriminant comes down to. */
export type DiscriminantType = EnumModel | { readonly kind: "int" | "uint" | "hyper" | "uhyper" | "bool" };

export interface UnionModel {
  readonly kind: "union";
  readonly name: string;
  readonly doc: Doc;
  discriminant: FieldModel;
  readonly arms: ArmModel[];
  otherwise: DefaultArmModel | undefined;
}

export interface TypedefModel {
  readonly kind: "typedef";
  readonly name: string;
  /** The name is synthetic: the codec uses it, but public signatures show the underlying type. */
  readonly isGiven: boolean;
  readonly doc: Doc;
  target: Type;
}

export interface ProcedureModel {
  readonly name: string;
  readonly number: number;
  readonly numberText: string;
  readonly args: readonly Type[];
  /** As in the `.x` file, if it has names for them. */
  readonly argNames: readonly (string | undefined)[];
  readonly result: Type;
  readonly doc: Doc;
}

export interface VersionModel {
  readonly name: string;
  readonly number: number;
  readonly numberText: string;
  readonly procedures: readonly ProcedureModel[];
  readonly doc: Doc;
}

export interface ProgramModel {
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
  /** In the order of the file; a type without a name comes right before the one that it stands in. */
  readonly definitions: readonly DefinitionModel[];
  /** The modules whose definitions may be used. */
  readonly imports: readonly ImportedModule[];
  /** The types that are used and of which only the name is known. */
  readonly externals: readonly ExternalType[];
}

/** A `.x` file that has a generated module of its own. */
export interface ImportedModule {
  /** How code imports it. */
  readonly specifier: string;
  readonly model: Model;
}

/** Whether this module is in an import cycle, so that some module loads before its imports. */
export function isInCircle(model: Model): boolean {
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

/** Those of the file, and those of the modules that it imports. */
export function allTypes(model: Model): NamedType[] {
  return [model, ...importedModules(model).map((module) => module.model)].flatMap(namedTypes);
}

/** The type behind the typedefs. */
export function withoutTypedefs(type: Type): Exclude<Type, TypedefModel> {
  let bare = type;
  while (bare.kind === "typedef") bare = bare.target;
  return bare;
}

/** What a union switches on, typedefs aside; the resolver let nothing else pass (RFC 4506 §4.15). */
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
