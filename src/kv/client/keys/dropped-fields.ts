/** Finds the fields of stored JSON that a schema ignores, and that an update would therefore drop (rule 17.3). */

/** The text that replaces a field, to find out whether the schema reads that field. */
const PROBE = "#7305928146#";
const NAMES_MAX = 10;
// Each probe recodes the whole value, and each entry of a map has paths of its own. So the probes that find no loss
// are limited at each depth.
const PROBES_PER_NAME_MAX = 8;
const PROBES_PER_DEPTH_MAX = 100;

type Container = Record<string, unknown>;

/**
 * Returns the paths of at most ten fields that `json` loses when it is decoded and encoded, such as `items[].note`.
 * A field that the schema renames or leaves out on purpose is not lost. Such a field is recognized by a probe in its
 * place, which the schema either rejects or passes on.
 *
 * @param rewrite  decodes JSON and encodes the result. It throws if the schema rejects the value.
 */
export function droppedFields(json: string, rewrite: (json: string) => string): string[] {
  const stored: unknown = JSON.parse(json);
  // The elements of an array share a path, so that a long array needs only one probe for each field.
  const isIgnoredByPath = new Map<string, boolean>();
  // One name for each probe that has found no loss.
  const knownNamesByDepth = new Map<number, string[]>();
  const dropped: string[] = [];

  const isIgnored = (parent: Container, name: string): boolean => {
    const value = parent[name];
    parent[name] = PROBE;
    try {
      return !rewrite(JSON.stringify(stored)).includes(PROBE);
    } catch {
      return false;
    } finally {
      parent[name] = value;
    }
  };

  const isDropped = (parent: Container, name: string, depth: number): boolean => {
    const known = knownNamesByDepth.getOrInsert(depth, []);
    if (known.length === PROBES_PER_DEPTH_MAX) return false;
    if (known.filter((other) => other === name).length === PROBES_PER_NAME_MAX) return false;
    if (isIgnored(parent, name)) return true;
    known.push(name);
    return false;
  };

  const visit = (parent: unknown, kept: unknown, parentPath: string, depth: number): void => {
    if (!isContainer(parent)) return;
    for (const name of Object.keys(parent)) {
      if (dropped.length === NAMES_MAX) return;
      const path = Array.isArray(parent) ? `${parentPath}[]` : `${parentPath}${parentPath && "."}${name}`;
      if (isContainer(kept) && Object.hasOwn(kept, name)) {
        visit(parent[name], kept[name], path, depth + 1);
      } else if (!isIgnoredByPath.getOrInsertComputed(path, () => isDropped(parent, name, depth))) {
        visit(parent[name], undefined, path, depth + 1);
      } else if (!dropped.includes(path)) {
        dropped.push(path);
      }
    }
  };

  visit(stored, JSON.parse(rewrite(json)), "", 0);
  return dropped;
}

function isContainer(value: unknown): value is Container {
  return typeof value === "object" && value !== null;
}
