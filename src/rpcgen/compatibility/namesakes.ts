/** Pairs the definitions of two versions by name, in whichever files they are. */
import type { Span } from "../source.ts";
import type { Both } from "./difference.ts";
import type { Interface } from "./interface.ts";

export interface Matching<Item> {
  readonly pairs: Both<Item>[];
  readonly removed: Item[];
  readonly added: Item[];
}

/**
 * Several files or namespaces can define one name. The definitions that stay in their file are paired in order. Each other
 * definition has moved to another file, has been merged with an equivalent definition, or is gone.
 * @param findEquivalent  returns the candidate that can replace the old definition, if there is one
 */
export function matchByName<Item extends { readonly name: string; readonly span: Span }>(
  files: Both<Interface>,
  itemsOf: (file: Interface) => readonly Item[],
  findEquivalent: (old: Item, candidates: readonly Item[]) => Item | undefined,
): Matching<Item> {
  const oldItems = itemsOf(files.old);
  const unpaired = new Set(itemsOf(files.new));
  const byName = new Map<string, Item[]>();
  for (const item of unpaired) byName.set(item.name, [...(byName.get(item.name) ?? []), item]);
  const namesakesOf = ({ name }: Item): Item[] => byName.get(name) ?? [];
  const unpairedFor = (old: Item): Item[] => namesakesOf(old).filter((item) => unpaired.has(item));

  const successors = new Map<Item, Item>();
  const pairRemaining = (find: (old: Item) => Item | undefined): void => {
    for (const old of oldItems.filter((item) => !successors.has(item))) {
      const successor = find(old);
      if (successor === undefined) continue;
      successors.set(old, successor);
      unpaired.delete(successor);
    }
  };
  pairRemaining((old) =>
    unpairedFor(old).find(({ span }) => files.new.fileOf(span) === files.old.fileOf(old.span)),
  );
  pairRemaining((old) => findEquivalent(old, unpairedFor(old)));
  pairRemaining((old) => unpairedFor(old)[0]);
  pairRemaining((old) => findEquivalent(old, namesakesOf(old)));
  return {
    pairs: oldItems.filter((old) => successors.has(old)).map((old) => ({ old, new: successors.get(old)! })),
    removed: oldItems.filter((old) => !successors.has(old)),
    added: [...unpaired],
  };
}
