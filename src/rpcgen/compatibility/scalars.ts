/** Compares the types that have a fixed size and no parts: numbers, enums and fixed opaque data. */
import { INT_MAX, INT_MIN, UINT_MAX } from "../resolve/constants.ts";
import type { EnumModel, Type } from "../resolve/model.ts";
import {
  type Both,
  type Difference,
  describe,
  type Effect,
  mapBoth,
  type Slot,
  typeChange,
} from "./difference.ts";
import { compareNumbered, type Numbered, type NumberedFindings } from "./numbered.ts";

/** The values of an integer type. An enum or a bool lists them, and other types have all values of the range. */
export interface Integers {
  readonly low: bigint;
  readonly high: bigint;
  readonly listed?: ReadonlySet<bigint>;
}

const SIZES: Partial<Record<Type["kind"], number>> = {
  int: 4,
  uint: 4,
  bool: 4,
  enum: 4,
  float: 4,
  hyper: 8,
  uhyper: 8,
  double: 8,
  quadruple: 16,
};

/** Returns the size of a scalar in bytes without padding, or undefined for another type. */
export function sizeOf(type: Type): number | undefined {
  return type.kind === "fixed opaque" ? type.bound?.value : SIZES[type.kind];
}

export function integersOf(type: Type): Integers | undefined {
  switch (type.kind) {
    case "int":
    case "uint": {
      const [low, high] = type.range ?? (type.kind === "int" ? [INT_MIN, INT_MAX] : [0, UINT_MAX]);
      return { low: BigInt(low), high: BigInt(high) };
    }
    case "hyper":
      return { low: -(2n ** 63n), high: 2n ** 63n - 1n };
    case "uhyper":
      return { low: 0n, high: 2n ** 64n - 1n };
    case "bool":
      return { low: 0n, high: 1n, listed: new Set([0n, 1n]) };
    case "enum": {
      const listed = new Set(type.members.map(({ value }) => BigInt(value)));
      return { low: BigInt(INT_MIN), high: BigInt(INT_MAX), listed };
    }
    default:
      return undefined;
  }
}

export function hasValue({ low, high, listed }: Integers, value: bigint): boolean {
  return listed?.has(value) ?? (low <= value && value <= high);
}

function isSubset(part: Integers, whole: Integers): boolean {
  if (part.listed !== undefined) return [...part.listed].every((value) => hasValue(whole, value));
  return whole.listed === undefined && whole.low <= part.low && part.high <= whole.high;
}

/** Compares two scalars of the same size. */
export function compareScalars(slots: Both<Slot>): Difference[] {
  const types = mapBoth(slots, ({ type }) => type);
  if (types.old.kind === "enum" && types.new.kind === "enum")
    return compareEnums({ old: types.old, new: types.new }).differences;
  if (describe(types.old) === describe(types.new)) return [];
  return [typeChange(effectOfConversion(mapBoth(types, integersOf)), slots)];
}

function effectOfConversion(values: Both<Integers | undefined>): Effect {
  if (values.old !== undefined && values.new !== undefined) {
    const keepsAll = isSubset(values.old, values.new);
    const addsNone = isSubset(values.new, values.old);
    if (keepsAll) return addsNone ? "renamed" : "widened";
    if (addsNone) return "narrowed";
  }
  // Only enums and bools reject some of the bit patterns.
  return (values.old?.listed ?? values.new?.listed) === undefined ? "reinterpreted" : "incompatible";
}

/** Returns the old members of each value that no member keeps, under either its old name or a new name. */
export function vacatedValues({ old, new: current }: Both<Type>): Map<bigint, string[]> {
  const vacated = new Map<bigint, string[]>();
  if (old.kind !== "enum" || current.kind !== "enum") return vacated;
  for (const { name, value } of old.members)
    vacated.set(BigInt(value), [...(vacated.get(BigInt(value)) ?? []), name]);
  for (const pair of compareEnums({ old, new: current }).pairs)
    if (pair.old.number === pair.new.number) vacated.delete(BigInt(pair.old.number));
  return vacated;
}

function compareEnums(enums: Both<EnumModel>): NumberedFindings<Numbered> {
  const members = mapBoth(enums, (type) =>
    type.members.map(({ name, value, span }) => ({ name, number: value, span })),
  );
  return compareNumbered("enum value", members);
}
