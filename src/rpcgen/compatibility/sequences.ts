/**
 * Compares structs and fixed arrays. Their encoding is only the sequence of their parts (RFC 4506 §4.12, §4.14), so the
 * same fields can be grouped in different ways.
 */
import { type ArrayType, type FieldModel, type Type, withoutTypedefs } from "../resolve/model.ts";
import type { Span } from "../source.ts";
import {
  type Both,
  type Difference,
  type Findings,
  mapBoth,
  pathTo,
  type Slot,
  typeChange,
} from "./difference.ts";
import { comparePositions } from "./positions.ts";
import { asUnion, groupOf } from "./union-forms.ts";
import { partCount, type Widths } from "./widths.ts";

/** The most parts into which regrouped types are split. Nested structs can have exponentially many. */
const SPLIT_PARTS_MAX = 10_000;

function partAt(type: Type, index: number, span: Span): Slot {
  if (type.kind === "struct") return type.fields[index]!;
  return { name: `[${index}]`, type: (type as ArrayType).element, span };
}

/** Compares two types of which at least one can be split. */
export function compareSequences(slots: Both<Slot>, widths: Widths): Findings {
  const types = mapBoth(slots, ({ type }) => type);
  const aligned = widths.of(types.old) === widths.of(types.new) ? align(slots, widths) : undefined;
  const isStruct = types.old.kind === "struct" && types.new.kind === "struct";
  if (aligned !== undefined && isStruct) return comparePositions("field", aligned);
  if (aligned !== undefined) return { differences: [typeChange("renamed", slots)], parts: aligned };
  if (types.old.kind === "struct" && types.new.kind === "struct")
    return compareFieldLists({
      old: groupedForUnion(types.old.fields, types.new.fields, widths),
      new: groupedForUnion(types.new.fields, types.old.fields, widths),
    });
  return { differences: [typeChange("incompatible", slots)], parts: [] };
}

/**
 * Pairs the parts of two types of equal width, and splits a part only if it is wider than its counterpart.
 * @returns undefined if that takes too many parts
 */
function align(slots: Both<Slot>, widths: Widths): Both<Slot>[] | undefined {
  // The next part of each side is the last of its list.
  const waiting = mapBoth(slots, (slot): Slot[] => [{ ...slot, name: "" }]);
  let partsLeft = SPLIT_PARTS_MAX;
  const split = (list: Slot[]): boolean => {
    const { name, span, type } = list.at(-1)!;
    const bare = withoutTypedefs(type);
    const count = partCount(bare);
    if (count === 0) return true;
    // The fields of the compared structs themselves are always compared.
    if (name !== "" || bare.kind !== "struct") partsLeft -= count;
    if (partsLeft < 0) return false;
    list.pop();
    for (let index = count - 1; index >= 0; index--) {
      const part = partAt(bare, index, span);
      list.push({ ...part, name: pathTo(name, part.name) });
    }
    return true;
  };
  if (!split(waiting.old) || !split(waiting.new)) return undefined;
  const pairs: Both<Slot>[] = [];
  while (waiting.old.length > 0) {
    const width = mapBoth(waiting, (list) => widths.of(list.at(-1)!.type));
    if (width.old === width.new) pairs.push(mapBoth(waiting, (list) => list.pop()!));
    else if (!split(width.old > width.new ? waiting.old : waiting.new)) return undefined;
  }
  return pairs;
}

/** If a union among `others` holds the fields that `others` lacks, returns `fields` with one group in that union's place. */
function groupedForUnion(fields: FieldModel[], others: readonly FieldModel[], widths: Widths): FieldModel[] {
  const count = fields.length - others.length + 1;
  if (count < 2) return fields;
  for (const [index, { name, type }] of others.entries()) {
    const group = groupOf(name, fields.slice(index, index + count));
    if (asUnion(group, withoutTypedefs(type), widths) !== undefined)
      return fields.toSpliced(index, count, group);
  }
  return fields;
}

/** Compares two structs that cannot be aligned by their widths. */
function compareFieldLists(fields: Both<readonly Slot[]>): Findings {
  if (fields.old.length === fields.new.length) {
    const pairs = fields.old.map((old, index) => ({ old, new: fields.new[index]! }));
    return comparePositions("field", pairs);
  }
  const byName = mapBoth(fields, (list) => new Map(list.map((field) => [field.name, field])));
  const differences: Difference[] = [];
  const parts: Both<Slot>[] = [];
  for (const old of fields.old) {
    const { name, span } = old;
    const namesake = byName.new.get(name);
    if (namesake !== undefined) parts.push({ old, new: namesake });
    else
      differences.push({
        effect: "incompatible",
        message: `field ${name} was removed`,
        step: name,
        spans: { old: span },
      });
  }
  for (const { name, span } of fields.new.filter((field) => !byName.old.has(field.name)))
    differences.push({
      effect: "incompatible",
      message: `field ${name} was added`,
      step: name,
      spans: { new: span },
    });
  return { differences, parts };
}
