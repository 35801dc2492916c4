/** Distinguishes a renaming from a move, for the fields or union arms that have the same position on the wire. */
import { type Type, withoutTypedefs } from "../resolve/model.ts";
import {
  type Both,
  type Counterparts,
  type Difference,
  describe,
  type Findings,
  mapBoth,
  type Slot,
  spansOf,
} from "./difference.ts";

type Pair = Counterparts;

/** The evidence that a position now holds another field. */
interface Move {
  /** The old field at its new position, if that is known. */
  readonly successor: Slot | undefined;
}

type MoveFinder = (pair: Pair) => Move | undefined;

/** The name in paths of an argument that has none in the file. */
export function unnamedArgument(index: number): string {
  return `arg${index + 1}`;
}

const UNNAMED_ARGUMENT = /^arg\d+$/;

/** A field that is now at another position has moved, and any other new name is a renaming. */
export function comparePositions(noun: string, pairs: readonly Pair[]): Findings {
  // A field that keeps its name and position is the same field, whatever its type is called.
  const doubtful = pairs.filter(
    (pair) => pair.old.name !== pair.new.name || UNNAMED_ARGUMENT.test(pair.old.name),
  );
  const finders = [
    movesOfKey(pairs, ownName),
    movesOfKey(doubtful, (slot) => wordsOf(slot).sort().join()),
    movesOfKey(doubtful, typeName),
    exchangesOfWords(doubtful),
  ];
  const differences: Difference[] = [];
  const parts: Pair[] = [];
  for (const pair of pairs) {
    const place = { step: pair.new.name, items: pair.items ?? [], spans: spansOf(pair) };
    const move = finders.map((find) => find(pair)).find((found) => found !== undefined);
    if (move !== undefined) {
      const bare = mapBoth(pair, (slot) => describe(withoutTypedefs(slot.type)));
      const type = mapBoth(pair, (slot) => describe(writtenType(slot)));
      differences.push({
        effect: bare.old === bare.new ? "reinterpreted" : "incompatible",
        message: `${noun} ${pair.new.name} (${type.new}) took the place of ${pair.old.name} (${type.old})`,
        ...place,
      });
      if (move.successor !== undefined) parts.push({ old: pair.old, new: move.successor });
      continue;
    }
    if (pair.old.name !== pair.new.name)
      differences.push({
        effect: "renamed",
        message: `${noun} ${pair.old.name} was renamed to ${pair.new.name}`,
        ...place,
      });
    parts.push(pair);
  }
  return { differences, parts };
}

/** Finds the positions whose key has gone to another position, or has come from one. */
function movesOfKey(pairs: readonly Pair[], keyOf: (slot: Slot) => string | undefined): MoveFinder {
  const slotsByKey = (list: readonly Pair[]): Both<Map<string | undefined, Slot>> => {
    const slots = { old: list.map((pair) => pair.old), new: list.map((pair) => pair.new) };
    return mapBoth(slots, (side) => new Map(side.filter(keyOf).map((slot) => [keyOf(slot), slot])));
  };
  const changedPairs = new Set(pairs.filter((pair) => keyOf(pair.old) !== keyOf(pair.new)));
  const all = slotsByKey(pairs);
  const changed = slotsByKey([...changedPairs]);
  return (pair) => {
    if (!changedPairs.has(pair)) return undefined;
    const key = mapBoth(pair, keyOf);
    const hasMoved =
      changed.new.has(key.old) || changed.old.has(key.new) || (all.new.has(key.old) && all.old.has(key.new));
    return hasMoved ? { successor: changed.new.get(key.old) } : undefined;
  };
}

/**
 * Finds the positions that both gave a word of their name to another position and took a word from one, as when
 * `src_addr, dst_addr` becomes `dst.host, src.host`.
 */
function exchangesOfWords(pairs: readonly Pair[]): MoveFinder {
  const onlyIn = (slot: Slot, other: Slot): string[] => {
    const others = new Set(wordsOf(other));
    return wordsOf(slot).filter((word) => !others.has(word));
  };
  const lost = new Set(pairs.flatMap((pair) => onlyIn(pair.old, pair.new)));
  const gained = new Set(pairs.flatMap((pair) => onlyIn(pair.new, pair.old)));
  return (pair) => {
    const gave = onlyIn(pair.old, pair.new).some((word) => gained.has(word));
    const took = onlyIn(pair.new, pair.old).some((word) => lost.has(word));
    return gave && took ? { successor: undefined } : undefined;
  };
}

/** Returns a field's name without the structs that contain it. */
function ownName({ name }: Slot): string {
  return name.slice(name.lastIndexOf(".") + 1);
}

/** Returns the words of a field's path, which are the same for `src_host`, `srcHost` and `src.host`. */
function wordsOf({ name }: Slot): string[] {
  return name
    .split(/\[\d+\]|[._]|(?<=[a-z\d])(?=[A-Z])/)
    .filter((word) => word !== "")
    .map((word) => word.toLowerCase());
}

/** Returns the name of a field's type, or undefined for a built-in type, which reveals nothing about the meaning. */
function typeName(slot: Slot): string | undefined {
  const type = writtenType(slot);
  if ("element" in type) return "name" in type.element ? type.element.name : undefined;
  return "name" in type ? type.name : undefined;
}

/** Returns the type as the file has it, without the typedef that the compiler makes for an argument. */
function writtenType({ type }: Slot): Type {
  return type.kind === "typedef" && type.isGiven ? type.target : type;
}
