/** Relates an edited file to the document that the store has. Keys lack the document's prefix. */
import { type DocumentMap, kindOf } from "../../document/document.ts";
import type { Mark } from "../../document/marks.ts";
import { effectOf } from "./config-marks.ts";
import type { ConfigPair } from "./flatten.ts";

export type PairsByKey = ReadonlyMap<string, ConfigPair>;

/** Returns the pairs whose import would store exactly this document. */
export function pairsOfDocument(document: DocumentMap): PairsByKey {
  return byKey(pairsIn(document, [], undefined));
}

function* pairsIn(
  { entries, unquotedNames }: DocumentMap,
  path: readonly string[],
  unquotedAbove: ConfigPair["unquoted"],
): Generator<ConfigPair, void> {
  for (const [name, node] of entries) {
    const names = [...path, name];
    const unquoted = unquotedNames?.has(name) ? [...(unquotedAbove ?? []), path.length] : unquotedAbove;
    if (node.kind === "map") {
      yield* pairsIn(node, names, unquoted);
      continue;
    }
    const key = Buffer.from(names.join("/"));
    const value = Buffer.from(node.text);
    yield { key, value, line: 1, names, mark: node.mark as Mark | undefined, unquoted };
  }
}

function byKey(pairs: Iterable<ConfigPair>): Map<string, ConfigPair> {
  return new Map(Iterator.from(pairs).map((pair) => [pair.key.toString(), pair]));
}

/** JSON cannot show how YAML spelled a value, so a value that JSON would show alike stays as it is stored. */
export function withStoredSpellings(pairs: readonly ConfigPair[], stored: PairsByKey): ConfigPair[] {
  const inJson = ({ names, value, mark }: ConfigPair): string => {
    const text = value.toString();
    const kind = kindOf(text, mark);
    return `${names.length} ${kind} ${kind === "boolean" ? text.toLowerCase() : text}`;
  };
  return pairs.map((pair) => {
    const other = stored.get(pair.key.toString());
    return other !== undefined && inJson(other) === inJson(pair) ? other : pair;
  });
}

/**
 * Applies the differences between `base` and `edited` to `current`, key by key.
 * @returns the result, and the keys at which it overwrites a different change of `current`
 */
export function mergeEdit(
  base: PairsByKey,
  edited: readonly ConfigPair[],
  current: PairsByKey,
): { pairs: ConfigPair[]; conflicts: string[] } {
  const ours = byKey(edited);
  const merged = new Map(current);
  const conflicts: string[] = [];
  for (const key of new Set([...base.keys(), ...ours.keys()])) {
    const pair = ours.get(key);
    if (isSame(pair, base.get(key))) continue;
    if (!isSame(current.get(key), base.get(key)) && !isSame(current.get(key), pair)) conflicts.push(key);
    if (pair === undefined) merged.delete(key);
    else merged.set(key, pair);
  }
  return { pairs: [...merged.values()], conflicts };
}

function isSame(a: ConfigPair | undefined, b: ConfigPair | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const effect = ({ mark, value }: ConfigPair): string | undefined =>
    mark === "variable" ? undefined : effectOf(mark, value.toString());
  return a.value.equals(b.value) && a.names.length === b.names.length && effect(a) === effect(b);
}
