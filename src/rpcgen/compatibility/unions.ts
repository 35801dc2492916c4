/** Compares unions by the arm that each value of the discriminant selects (RFC 4506 §4.15). */
import { type ArmModel, type DefaultArmModel, type UnionModel, withoutTypedefs } from "../resolve/model.ts";
import {
  type Both,
  type Counterparts,
  type Difference,
  describe,
  type Findings,
  mapBoth,
  type Slot,
  spansOf,
  typeChange,
} from "./difference.ts";
import { comparePositions } from "./positions.ts";
import { hasValue, type Integers, integersOf, sizeOf, vacatedValues } from "./scalars.ts";

/** The arms of a union, by the value that selects them. */
export class Cases {
  /** The default arm of an integer discriminant. The default arm of an enum or a bool is in `listed`. */
  readonly rest: Slot | undefined;
  readonly listed: Map<bigint, Slot> = new Map();
  private readonly values: Integers;
  private readonly names: Map<bigint, string> = new Map();
  /** The values that have a `case` of their own. */
  readonly written: Set<bigint> = new Set();

  constructor({ discriminant, arms, otherwise }: UnionModel) {
    const type = withoutTypedefs(discriminant.type);
    this.values = integersOf(type)!;
    const members = type.kind === "enum" ? type.members : [];
    for (const { value, name } of members)
      if (!this.names.has(BigInt(value))) this.names.set(BigInt(value), name);
    for (const arm of arms) {
      const slot = slotOf(arm);
      for (const { value } of arm.labels) {
        this.listed.set(BigInt(value), slot);
        this.written.add(BigInt(value));
      }
    }
    if (otherwise === undefined) return;
    const slot = slotOf(otherwise);
    if (this.values.listed === undefined) this.rest = slot;
    for (const value of this.values.listed ?? []) if (!this.listed.has(value)) this.listed.set(value, slot);
  }

  armFor(value: bigint): Slot | undefined {
    return this.listed.get(value) ?? (hasValue(this.values, value) ? this.rest : undefined);
  }

  /** Returns the first name of a value, since later names are aliases. */
  nameOf(value: bigint): string {
    return this.names.get(value) ?? String(value);
  }
}

function slotOf({ field, span }: ArmModel | DefaultArmModel): Slot {
  return field ?? { name: "", type: { kind: "void" }, span };
}

export function compareUnions(unions: Both<UnionModel>): Findings {
  const tags = mapBoth(unions, ({ discriminant }): Slot => discriminant);
  const tagTypes = mapBoth(tags, ({ type }) => withoutTypedefs(type));
  if (sizeOf(tagTypes.old) !== sizeOf(tagTypes.new)) return { differences: [], parts: [tags] };
  const cases = mapBoth(unions, (union) => new Cases(union));
  const tag = comparePositions("discriminant", [tags]);
  const arms = compareCases(cases, vacatedValues(tagTypes));
  const differences = [...tag.differences, ...arms.differences];
  const areEnums = tagTypes.old.kind === "enum" && tagTypes.new.kind === "enum";
  if (areEnums || (cases.old.rest !== undefined && cases.new.rest !== undefined))
    return { differences, parts: [tags, ...arms.parts] };
  // Otherwise the cases show which values are gained or lost, whatever the types of the discriminants can hold.
  if (describe(tagTypes.old) !== describe(tagTypes.new))
    differences.push({ ...typeChange("renamed", tags), step: tags.new.name });
  return { differences, parts: arms.parts };
}

/** @param vacated  the enum members that have lost each value. The changes of its case belong to them */
function compareCases(cases: Both<Cases>, vacated: ReadonlyMap<bigint, readonly string[]>): Findings {
  const differences: Difference[] = [];
  const pairs: Counterparts[] = [];
  const counterparts = new Map<Slot, Set<Slot>>();
  const compare = (
    label: string,
    { old, new: current }: Both<Slot | undefined>,
    items: readonly string[] = [],
  ): void => {
    if (old === undefined || current === undefined) {
      if (old !== undefined)
        differences.push({
          effect: "narrowed",
          message: `${label} was removed`,
          step: old.name,
          items,
          spans: { old: old.span },
        });
      if (current !== undefined)
        differences.push({
          effect: "widened",
          message: `${label} was added`,
          step: current.name,
          items,
          spans: { new: current.span },
        });
      return;
    }
    // Compare two arms only once, even if several values select them.
    const compared = counterparts.get(old) ?? new Set();
    if (compared.has(current)) return;
    // A difference of one member can be ignored, so it must not stand for the other values.
    if (items.length === 0) counterparts.set(old, compared.add(current));
    const pair = { old, new: current };
    if (old.type.kind !== "void" && current.type.kind !== "void") {
      pairs.push(items.length === 0 ? pair : { ...pair, items });
    } else if (old.type.kind !== current.type.kind) {
      const message = `${label} changed from ${describe(old.type)} to ${describe(current.type)}`;
      differences.push({
        effect: "incompatible",
        message,
        step: current.name || old.name,
        items,
        spans: spansOf(pair),
      });
    }
  };
  for (const value of new Set([...cases.old.listed.keys(), ...cases.new.listed.keys()])) {
    const arms = mapBoth(cases, (side) => side.armFor(value));
    const name = (arms.new === undefined ? cases.old : cases.new).nameOf(value);
    const isWritten = cases.old.written.has(value) || cases.new.written.has(value);
    compare(isWritten ? `case ${name}` : `the default arm for ${name}`, arms, vacated.get(value));
  }
  compare(
    "the default arm",
    mapBoth(cases, ({ rest }) => rest),
  );
  const named = comparePositions("arm", pairs);
  return { differences: [...differences, ...named.differences], parts: named.parts };
}
