/** Lets a later layer override a setting that an earlier layer spells differently (rule 21.14). */
import { type DocumentMap, type DocumentValue, mergeInto } from "./document.ts";

/** A separator between two digits stays, so that `10.0.1.11` and `10.0.11.1` differ. */
const SEPARATOR = /(?<!\d)[-_./:]|[-_./:](?!\d)/g;

/** Returns the form in which `db/maxSize`, `db.max-size` and `DB_MAX_SIZE` are equal. */
export function foldedPath(path: string): string {
  return path.replace(SEPARATOR, "").toLowerCase();
}

/** Merges layers like `mergeInto`, and changes them. */
export function mergeSpellings(layers: readonly DocumentMap[]): DocumentMap {
  if (layers.length === 1) return layers[0]!;
  const winners = new Map<string, DocumentValue>();
  // A layer that has two spellings means two settings by them.
  const ambiguous = new Set<string>();
  for (const layer of layers) {
    const seen = new Set<string>();
    visitValues(layer, "", (path, value) => {
      (seen.has(path) ? ambiguous : seen).add(path);
      winners.set(path, value);
      return value;
    });
  }
  const merged = layers.reduce((earlier, later) => {
    adoptNames(earlier, later);
    return mergeInto(earlier, later);
  });
  visitValues(merged, "", (path, value) => (ambiguous.has(path) ? value : (winners.get(path) ?? value)));
  return merged;
}

/** Renames an entry of `later` if the same map of `earlier` has exactly one other spelling of its name. */
function adoptNames(earlier: DocumentMap, later: DocumentMap): void {
  let spellings: Map<string, string[]> | undefined;
  for (const [name, node] of [...later.entries]) {
    let adopted = name;
    if (!earlier.entries.has(name)) {
      spellings ??= Map.groupBy(earlier.entries.keys(), foldedPath);
      const [spelling = name, other] = spellings.get(foldedPath(name)) ?? [];
      if (other === undefined && !later.entries.has(spelling)) {
        adopted = spelling;
        later.entries.delete(name);
        later.entries.set(adopted, node);
      }
    }
    const existing = earlier.entries.get(adopted);
    if (existing?.kind === "map" && node.kind === "map") adoptNames(existing, node);
  }
}

/** Replaces each value with what `visit` returns for it and its folded path. */
function visitValues(
  { entries }: DocumentMap,
  path: string,
  visit: (path: string, value: DocumentValue) => DocumentValue,
): void {
  for (const [name, node] of entries) {
    if (node.kind === "map") visitValues(node, `${path}${name}/`, visit);
    else entries.set(name, visit(foldedPath(path + name), node));
  }
}
