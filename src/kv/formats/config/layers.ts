import type { ConfigPair } from "./flatten.ts";

type Level = Map<string, Level | ConfigPair>;

/** Merges the pairs of several files. Maps are merged name by name, and any other value replaces what an earlier file has. */
export function mergeLayers(layers: readonly (readonly ConfigPair[])[]): ConfigPair[] {
  const root: Level = new Map();
  for (const pair of layers.flat()) {
    const level = pair.names.slice(0, -1).reduce(innerLevel, root);
    const name = pair.names.at(-1)!;
    if (!(isEmptyMap(pair) && level.get(name) instanceof Map)) level.set(name, pair);
  }
  return [...pairsIn(root)];
}

function innerLevel(level: Level, name: string): Level {
  const existing = level.get(name);
  if (existing instanceof Map) return existing;
  const inner: Level = new Map();
  level.set(name, inner);
  return inner;
}

function isEmptyMap({ value, mark }: ConfigPair): boolean {
  return mark === undefined && value.length === 2 && value.toString() === "{}";
}

function* pairsIn(level: Level): Generator<ConfigPair, void> {
  for (const entry of level.values()) {
    if (entry instanceof Map) yield* pairsIn(entry);
    else yield entry;
  }
}
