/**
 * Rewrites other types as unions with the same encoding. A union is a discriminant followed by an arm (RFC 4506 §4.15), so
 * a struct that begins with a union or an integer is a union whose arms end with the struct's other fields.
 */
import {
  type ArmModel,
  type DefaultArmModel,
  type FieldModel,
  type Type,
  type UnionModel,
  withoutTypedefs,
} from "../resolve/model.ts";
import type { Slot } from "./difference.ts";
import { integersOf } from "./scalars.ts";
import { Cases } from "./unions.ts";
import type { Widths } from "./widths.ts";

/**
 * Returns the union that has the encoding of a slot's type, for a comparison with `other`. It borrows the names that it
 * lacks from `other`.
 * @returns undefined if there is no such union, or if its arms do not correspond to those of `other`
 */
export function asUnion(slot: Slot, other: Type, widths: Widths): UnionModel | undefined {
  if (slot.type.kind === "union") return slot.type;
  if (other.kind !== "union") return undefined;
  let first: Slot = { ...slot, name: other.discriminant.name };
  const rest: FieldModel[] = [];
  for (let type = withoutTypedefs(first.type); type.kind === "struct"; type = withoutTypedefs(first.type)) {
    if (type.fields.length === 0) return undefined;
    first = type.fields[0]!;
    rest.unshift(...type.fields.slice(1));
  }
  const head = unionOfField(first, other);
  if (head === undefined || slot.type.kind === "optional") return head;
  const union = withFieldsAppended(head, rest, new Cases(other));
  const hasMovedTag = hasFieldNamedAsTag(union, other) || hasFieldNamedAsTag(other, union);
  return !hasMovedTag && haveEqualWidths(new Cases(union), new Cases(other), widths) ? union : undefined;
}

/** Combines consecutive fields into one field, whose type is a struct that the file does not declare. */
export function groupOf(name: string, fields: FieldModel[]): FieldModel {
  const { span } = fields[0]!;
  const typeName = `{ ${fields.map((field) => field.name).join(", ")} }`;
  return { name, type: { kind: "struct", name: typeName, fields, span, doc: [] }, span, doc: [] };
}

function unionOfField(slot: Slot, other: UnionModel): UnionModel | undefined {
  const type = withoutTypedefs(slot.type);
  const place = { span: slot.span, doc: [] };
  if (type.kind === "union") return type;
  if (integersOf(type) !== undefined)
    return {
      ...other,
      discriminant: { ...slot, doc: [] },
      arms: [],
      otherwise: { field: undefined, ...place },
    };
  if (type.kind !== "optional") return undefined;
  // Optional data is a union with a boolean discriminant (RFC 4506 §4.19).
  const field = { name: new Cases(other).armFor(1n)?.name ?? "", type: type.element, ...place };
  return {
    ...other,
    discriminant: { name: other.discriminant.name, type: { kind: "bool" }, ...place },
    arms: [
      { labels: [{ value: 0, constant: undefined }], field: undefined, ...place },
      { labels: [{ value: 1, constant: undefined }], field, ...place },
    ],
    otherwise: undefined,
  };
}

function withFieldsAppended(union: UnionModel, rest: readonly FieldModel[], other: Cases): UnionModel {
  const extend = <Arm extends ArmModel | DefaultArmModel>(arm: Arm, counterpart: Slot | undefined): Arm => {
    const fields = arm.field === undefined ? [...rest] : [arm.field, ...rest];
    return {
      ...arm,
      field: fields.length > 1 ? groupOf(counterpart?.name ?? fields[0]!.name, fields) : fields[0],
    };
  };
  return {
    ...union,
    arms: union.arms.map((arm) => extend(arm, other.armFor(BigInt(arm.labels[0]!.value)))),
    otherwise: union.otherwise && extend(union.otherwise, other.rest),
  };
}

/** Whether a field in an arm of `union` has become the discriminant of `other`. */
function hasFieldNamedAsTag(union: UnionModel, other: UnionModel): boolean {
  const { name } = other.discriminant;
  if (name === union.discriminant.name) return false;
  const fields = [...union.arms, union.otherwise].flatMap((arm) => arm?.field ?? []);
  return fields.some((field) => {
    const type = withoutTypedefs(field.type);
    return (type.kind === "struct" ? type.fields : [field]).some((part) => part.name === name);
  });
}

/**
 * Whether two unions have cases in common, and as many parts in each of them. The groups of fields can then be split into
 * declared types again, so the comparison of recursive types ends.
 */
function haveEqualWidths(one: Cases, other: Cases, widths: Widths): boolean {
  const widthOf = ({ type }: Slot): bigint => (type.kind === "void" ? 0n : widths.of(type));
  const values = [...one.listed.keys(), ...other.listed.keys()];
  const arms = [...values.map((value) => [one.armFor(value), other.armFor(value)]), [one.rest, other.rest]];
  const common = arms.filter((pair): pair is [Slot, Slot] => !pair.includes(undefined));
  return common.length > 0 && common.every(([arm, counterpart]) => widthOf(arm) === widthOf(counterpart));
}
