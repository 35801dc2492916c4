/** Compares one level of two types by their encoding. */
import { UINT_MAX } from "../resolve/constants.ts";
import type { NamedType, Type } from "../resolve/model.ts";
import {
  type Both,
  type Difference,
  type Findings,
  mapBoth,
  type Slot,
  spansOf,
  typeChange,
} from "./difference.ts";
import { compareScalars, sizeOf } from "./scalars.ts";
import { compareSequences } from "./sequences.ts";
import { asUnion } from "./union-forms.ts";
import { compareUnions } from "./unions.ts";
import { partCount, type Widths } from "./widths.ts";

const EQUAL: Findings = { differences: [], parts: [] };

export function isNamed(type: Type): type is NamedType {
  return "span" in type;
}

/** Compares two types that are not typedefs. */
export function compareTypes(slots: Both<Slot>, widths: Widths): Findings {
  const { old, new: current } = mapBoth(slots, ({ type }) => type);
  if (
    old.kind === "fixed array" &&
    current.kind === "fixed array" &&
    old.bound?.value === current.bound?.value
  )
    return { differences: [], parts: [elementsOf(slots, "[]")] };
  const isWrapper = (type: Type): boolean => type.kind === "struct" && widths.of(type) === 1n;
  const unions = { old: asUnion(slots.old, current, widths), new: asUnion(slots.new, old, widths) };
  if (unions.old !== undefined && unions.new !== undefined && !isWrapper(old) && !isWrapper(current)) {
    const { differences, parts } = compareUnions({ old: unions.old, new: unions.new });
    return {
      differences: old.kind === current.kind ? differences : [typeChange("renamed", slots), ...differences],
      parts,
    };
  }
  if (partCount(old) > 0 || partCount(current) > 0) return compareSequences(slots, widths);
  if (sizeOf(old) !== undefined && sizeOf(old) === sizeOf(current))
    return { differences: compareScalars(slots), parts: [] };
  if (isBytes(old) && isBytes(current)) return { differences: compareLengths(slots), parts: [] };
  if (isList(old) && isList(current))
    return {
      differences: compareLengths(slots),
      parts: [elementsOf(slots, current.kind === "optional" ? "" : "[]")],
    };
  // The encoding of a hand-written type is unknown, so only its name can be compared.
  if (old.kind === "external" && current.kind === "external" && old.name === current.name) return EQUAL;
  // The remaining types of one kind are empty: void, and structs without fields.
  if (old.kind === current.kind && (old.kind === "void" || old.kind === "struct")) return EQUAL;
  return { differences: [typeChange("incompatible", slots)], parts: [] };
}

function isBytes({ kind }: Type): boolean {
  return kind === "string" || kind === "variable opaque";
}

/** Optional data has the encoding of an array with at most one element (RFC 4506 §4.19). */
function isList({ kind }: Type): boolean {
  return kind === "variable array" || kind === "optional";
}

function elementsOf(slots: Both<Slot>, name: string): Both<Slot> {
  return mapBoth(slots, ({ type, span }) => ({ name, span, type: "element" in type ? type.element : type }));
}

function compareLengths(slots: Both<Slot>): Difference[] {
  const bound = mapBoth(slots, ({ type }) => ("bound" in type ? (type.bound?.value ?? UINT_MAX) : 1));
  const isSameKind = slots.old.type.kind === slots.new.type.kind;
  if (bound.old === bound.new) return isSameKind ? [] : [typeChange("renamed", slots)];
  const effect = bound.new > bound.old ? "widened" : "narrowed";
  if (!isSameKind) return [typeChange(effect, slots)];
  const text = mapBoth(bound, (value) => (value === UINT_MAX ? "unlimited" : value));
  return [
    { effect, message: `the maximum length changed from ${text.old} to ${text.new}`, spans: spansOf(slots) },
  ];
}
