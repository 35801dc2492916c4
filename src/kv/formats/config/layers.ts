import { foldedPath } from "../../document/spellings.ts";
import { variableOfPath } from "../../document/variables.ts";
import { LineError } from "../line-error.ts";
import { quoteName } from "./config-tree.ts";
import type { ConfigPair } from "./flatten.ts";

type Level = Map<string, Level | ConfigPair>;

/** Merges the pairs of several files. Maps are merged name by name, and any other value replaces what an earlier file has. */
export function mergeLayers(layers: readonly (readonly ConfigPair[])[]): ConfigPair[] {
  const root: Level = new Map();
  for (const pair of withoutRespelled(layers)) {
    const level = pair.names.slice(0, -1).reduce(innerLevel, root);
    const name = pair.names.at(-1)!;
    if (!(isEmptyMap(pair) && level.get(name) instanceof Map)) level.set(name, pair);
  }
  return [...pairsIn(root)];
}

/**
 * Finds an entry of a `.env` file, such as `DB_HOST` or `Db__Host`, that is the same variable as another file's `db/host`.
 * Neither would replace the other.
 * @throws LineError
 */
export function checkVariables(merged: readonly ConfigPair[], envFiles: ReadonlySet<string>): void {
  if (envFiles.size === 0) return;
  const variableOf = ({ names, mark }: ConfigPair): string => variableOfPath(names, mark);
  for (const pairs of Map.groupBy(merged, (pair) => foldedPath(variableOf(pair))).values()) {
    const entry = pairs.findLast(({ file }) => envFiles.has(file!));
    if (entry === undefined) continue;
    const variable = variableOf(entry);
    // Two `.env` files can mean different variables by `http_proxy` and `HTTP_PROXY`.
    const other = pairs.find(
      (pair) => pair.file !== entry.file && (!envFiles.has(pair.file!) || variableOf(pair) === variable),
    );
    if (other === undefined) continue;
    const [name, otherName] = [entry, other].map(({ names }) => quoteName(names.join("/")));
    throw new LineError(
      entry.line,
      `${name} and ${otherName} in ${other.file} are different keys, so neither replaces the other, but both are the variable ${quoteName(variable)}; write ${otherName} as the name on this line`,
    ).inFile(entry.file);
  }
}

/**
 * Leaves out the pairs that a later layer replaces under another spelling. As in Spring, the name `a.b` is also `b` in
 * the map `a`, and a name such as `hosts[0]` replaces the whole list `hosts`.
 */
function withoutRespelled(layers: readonly (readonly ConfigPair[])[]): ConfigPair[] {
  const settingOf = ({ names }: ConfigPair): string => names.join(".").replace(/\[\d+\].*/s, "");
  const replaced = new Set<string>();
  const kept: ConfigPair[][] = [];
  for (const pairs of layers.toReversed()) {
    kept.unshift(pairs.filter((pair) => !replaced.has(settingOf(pair))));
    for (const pair of pairs) if (!isEmptyMap(pair)) replaced.add(settingOf(pair));
  }
  return kept.flat();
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
