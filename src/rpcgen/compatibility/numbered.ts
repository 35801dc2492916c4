/** Compares lists in which a number stands for a name on the wire: enum members, procedures and versions. */
import type { Span } from "../source.ts";
import { type Both, type Difference, type Effect, mapBoth, spansOf } from "./difference.ts";

export interface Numbered {
  readonly name: string;
  readonly number: number | string;
  readonly span: Span;
}

export interface NumberedFindings<Item> {
  readonly differences: Difference[];
  /** The items that have the same name, or else the same number. */
  readonly pairs: Both<Item>[];
}

/**
 * @param noun  the word for an item in messages
 * @param namesakes  the new item for each old item, if several items can have one name
 */
export function compareNumbered<Item extends Numbered>(
  noun: string,
  items: Both<readonly Item[]>,
  namesakes?: ReadonlyMap<Item, Item>,
): NumberedFindings<Item> {
  const byName = mapBoth(items, (list) => new Map(list.map((item) => [item.name, item])));
  const byNumber = mapBoth(items, (list) => new Map(list.map((item) => [item.number, item])));
  const unfamiliar = items.new.filter(({ name }) => !byName.old.has(name));
  const unfamiliarByNumber = new Map(unfamiliar.map((item) => [item.number, item]));
  const differences: Difference[] = [];
  const pairs: Both<Item>[] = [];

  for (const old of items.old) {
    const { name, number, span } = old;
    const successor = namesakes?.get(old) ?? byName.new.get(name) ?? unfamiliarByNumber.get(number);
    const holder = byNumber.new.get(number);
    const reuse = holder === undefined ? "" : `; ${number} now means ${holder.name}`;
    if (successor === undefined) {
      const effect = effectOfRemoval(holder, holder && byName.old.get(holder.name));
      differences.push({
        effect,
        message: `${noun} ${name} (${number}) was removed${reuse}`,
        step: name,
        items: namesOf(old),
        spans: { old: span },
      });
      continue;
    }
    const pair = { old, new: successor };
    const place = { step: successor.name, items: [old, successor].flatMap(namesOf), spans: spansOf(pair) };
    pairs.push(pair);
    if (successor.number !== number) {
      const effect =
        holder === undefined && !byNumber.old.has(successor.number) ? "incompatible" : "reinterpreted";
      differences.push({
        effect,
        message: `${noun} ${name} was renumbered from ${number} to ${successor.number}${reuse}`,
        ...place,
      });
    } else if (successor.name !== name) {
      differences.push({
        effect: "renamed",
        message: `${noun} ${name} was renamed to ${successor.name}`,
        ...place,
      });
    }
  }
  for (const item of unfamiliar) {
    const { name, number, span } = item;
    if (byNumber.old.has(number)) continue;
    differences.push({
      effect: "widened",
      message: `${noun} ${name} (${number}) was added`,
      step: name,
      items: namesOf(item),
      spans: { new: span },
    });
  }
  return { differences, pairs };
}

/** Returns the names that the file declares for an item. A version is called `PROGRAM.VERSION`, and has both names. */
export function namesOf({ name }: Numbered): string[] {
  return name.split(".");
}

/**
 * @param holder  the new item that has the removed item's number
 * @param holderBefore  the old item with the holder's name
 */
function effectOfRemoval(holder: Numbered | undefined, holderBefore: Numbered | undefined): Effect {
  if (holder === undefined) return "narrowed";
  const wasAlias = holderBefore?.number === holder.number;
  return wasAlias ? "renamed" : "reinterpreted";
}
