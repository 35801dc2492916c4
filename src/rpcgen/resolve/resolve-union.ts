import type { Span } from "../source.ts";
import type { UnionType, Value } from "../syntax/ast.ts";
import { INT_MAX, INT_MIN, UINT_MAX } from "./constants.ts";
import {
  type EnumMemberModel,
  type EnumModel,
  type LabelModel,
  type Type,
  type UnionModel,
  withoutTypedefs,
} from "./model.ts";
import { reportDuplicates } from "./scope.ts";
import type { TypeResolver } from "./type-resolver.ts";

const NO_DISCRIMINANT = "a union must switch on an int, unsigned int, bool or enum (RFC 4506 §6.4)";
const NO_DISCRIMINANT_OF_RPCGEN =
  "a union must switch on an int or hyper, unsigned or not, a bool or an enum";

const HYPER_MIN = -(2n ** 63n);
const HYPER_MAX = 2n ** 63n - 1n;
const UHYPER_MAX = 2n ** 64n - 1n;

/**
 * Fills in the discriminant and the arms of a union.
 * @returns a function that resolves the case labels, to be called once all types are complete
 */
export function resolveArms(model: UnionModel, node: UnionType, types: TypeResolver): () => void {
  model.discriminant = types.field(node.discriminant);
  for (const arm of node.cases) {
    const { span } = arm.labels[0] ?? arm.declaration;
    model.arms.push({ labels: [], field: types.optionalField(arm.declaration), doc: arm.doc, span });
  }
  const otherwise = node.otherwise;
  if (otherwise !== undefined) {
    const { declaration, doc } = otherwise;
    model.otherwise = { field: types.optionalField(declaration), doc, span: declaration.span };
  }
  const arms = otherwise === undefined ? node.cases : [...node.cases, otherwise];
  const names = arms.flatMap(({ declaration }) => (declaration.kind === "void" ? [] : [declaration.name]));
  reportDuplicates(types.scope, names, `union ${model.name}`);
  return () => new Labels(model, types).resolve(node);
}

function typedefsEnd(type: Type): boolean {
  const seen = new Set<Type>();
  let bare = type;
  for (; bare.kind === "typedef" && !seen.has(bare); bare = bare.target) seen.add(bare);
  return bare.kind !== "typedef";
}

/** Resolves a union's case labels, which must be unique and valid for the discriminant (RFC 4506 §6.4 (5)). */
class Labels {
  private readonly model: UnionModel;
  private readonly types: TypeResolver;
  private readonly seen = new Map<number | bigint, Span>();

  constructor(model: UnionModel, types: TypeResolver) {
    this.model = model;
    this.types = types;
  }

  resolve(node: UnionType): void {
    const { discriminant } = this.model;
    // Skip the union if its discriminant's type is a cycle of typedefs. That error has already been reported.
    if (!typedefsEnd(discriminant.type)) return;
    const type = withoutTypedefs(discriminant.type);
    const labelOf = this.labelReader(type);
    if (labelOf === undefined) {
      // A void discriminant means that its type is undefined, which is reported separately. Only suggest the
      // command-line flags that would define the undefined case labels.
      if (type.kind === "void") {
        for (const label of node.cases.flatMap(({ labels }) => labels)) this.types.scope.adviseOn(label);
        return;
      }
      this.reportNoDiscriminant(type, node.discriminant.span);
      return;
    }
    if (type.kind === "hyper" || type.kind === "uhyper") {
      this.types.scope.report.beyondRfc(NO_DISCRIMINANT, node.discriminant.span);
    }
    this.resolveEach(node, labelOf);
  }

  private reportNoDiscriminant(type: Type, span: Span): void {
    const { report } = this.types.scope;
    const rule = report.isStrict ? NO_DISCRIMINANT : NO_DISCRIMINANT_OF_RPCGEN;
    const unknown = "must be known for a union: pass --import FILE.x=MODULE for the file that defines it";
    report.mistake(type.kind === "external" ? `the definition of "${type.name}" ${unknown}` : rule, span);
  }

  /** Returns the function that resolves case labels for a type, or undefined if it cannot be a discriminant. */
  private labelReader(type: Type): ((value: Value) => LabelModel | undefined) | undefined {
    switch (type.kind) {
      case "enum": {
        const members = new Map<bigint, EnumMemberModel>();
        for (const member of type.members) {
          const value = BigInt(member.value);
          if (!members.has(value)) members.set(value, member);
        }
        const byName = new Map(type.members.map((member) => [member.name, member]));
        return (value) => this.enumLabel(value, type, members, byName);
      }
      case "bool":
        return (value) => this.boolLabel(value);
      case "int":
        return (value) => this.intLabel(value, INT_MIN, INT_MAX);
      case "uint":
        return (value) => this.intLabel(value, 0, UINT_MAX);
      case "hyper":
        return (value) => this.hyperLabel(value, HYPER_MIN, HYPER_MAX);
      case "uhyper":
        return (value) => this.hyperLabel(value, 0n, UHYPER_MAX);
      default:
        return undefined;
    }
  }

  private resolveEach(node: UnionType, labelOf: (value: Value) => LabelModel | undefined): void {
    for (const [index, arm] of node.cases.entries()) {
      for (const value of arm.labels) {
        const label = labelOf(value);
        if (label !== undefined && this.isNew(label, value)) this.model.arms[index]!.labels.push(label);
      }
    }
  }

  private isNew(label: LabelModel, value: Value): boolean {
    const first = this.seen.get(label.value);
    if (first === undefined) {
      this.seen.set(label.value, value.span);
      return true;
    }
    const said = label.value.toString() === value.text ? value.text : `${value.text} (${label.value})`;
    this.types.scope.reportDuplicate(`there already is a case ${said}`, value.span, first, "first used here");
    return false;
  }

  /**
   * Resolves a case label for an enum. The enum's own members take precedence over other names in scope.
   * @param members  the first member with each value
   */
  private enumLabel(
    value: Value,
    type: EnumModel,
    members: ReadonlyMap<bigint, EnumMemberModel>,
    byName: ReadonlyMap<string, EnumMemberModel>,
  ): LabelModel | undefined {
    const named =
      value.kind === "reference" && value.qualifiers.length === 0 ? byName.get(value.text) : undefined;
    if (named !== undefined) return { value: named.value, constant: named };
    const evaluated = this.types.constants.evaluate(value);
    if (evaluated === undefined) return undefined;
    const { constant } = evaluated;
    // Reinterpret the label as a signed 32-bit value, as is done for enum members.
    const number = evaluated.value > BigInt(UINT_MAX) ? evaluated.value : BigInt.asIntN(32, evaluated.value);
    const isForeign = constant?.kind === "member" && constant.owner !== type;
    const member = members.get(number);
    if (member === undefined || (isForeign && this.types.scope.report.isStrict)) {
      const related = value.kind === "reference" ? this.types.scope.placeOf(value) : undefined;
      const name = value.kind === "reference" ? `"${value.text}"` : value.text;
      const message = `${name} is not a value of enum ${type.name}: remove this case, or add a member for it`;
      this.types.scope.report.mistake(message, value.span, related);
      return undefined;
    }
    // As in C, a member of another enum is accepted by its numeric value.
    return { value: member.value, constant: constant?.kind === "member" && !isForeign ? constant : member };
  }

  /** Resolves a case label of a bool union, which must be FALSE (0) or TRUE (1) (RFC 4506 §4.4). */
  private boolLabel(value: Value): LabelModel | undefined {
    if (value.text === "TRUE") return { value: 1, constant: undefined };
    if (value.text === "FALSE") return { value: 0, constant: undefined };
    const evaluated = this.types.constants.evaluate(value);
    if (evaluated === undefined) return undefined;
    if (evaluated.value === 0n || evaluated.value === 1n) {
      return { value: Number(evaluated.value), constant: undefined };
    }
    this.types.scope.report.mistake("a case of a bool must be TRUE or FALSE", value.span);
    return undefined;
  }

  private intLabel(value: Value, low: number, high: number): LabelModel | undefined {
    const evaluated = this.types.constants.evaluate(value, true);
    if (evaluated === undefined) return undefined;
    const { constants } = this.types;
    const number =
      low < 0 ? constants.asInt(evaluated.value, "a case", value.span) : this.asUnsigned(evaluated.value, 32);
    if (!constants.inRange(number, low, high, "a case", value.span)) return undefined;
    // Drop the constant's name if the sign conversion changed the value, because the constant keeps its original value.
    return { value: Number(number), constant: number === evaluated.value ? evaluated.constant : undefined };
  }

  /**
   * Resolves a case label for a 64-bit discriminant, an rpcgen extension. The label loses its constant's name, because
   * generated constants are numbers and a hyper is a bigint.
   */
  private hyperLabel(value: Value, low: bigint, high: bigint): LabelModel | undefined {
    const evaluated = this.types.constants.evaluate(value);
    if (evaluated === undefined) return undefined;
    const number = low < 0n ? evaluated.value : this.asUnsigned(evaluated.value, 64);
    if (!this.types.constants.inRange(number, low, high, "a case", value.span)) return undefined;
    return { value: number, constant: undefined };
  }

  /** Converts a negative case label to the discriminant's unsigned type, as C does. Strict mode (RFC 4506) does not. */
  private asUnsigned(value: bigint, bits: number): bigint {
    const isConverted = !this.types.scope.report.isStrict && BigInt.asIntN(bits, value) === value;
    return isConverted ? BigInt.asUintN(bits, value) : value;
  }
}
