/** Finds the fields of stored JSON that a schema ignores, and that an update would therefore drop (rule 17.3). */

/** The text that replaces a field, to find out whether the schema reads that field. */
const PROBE = "#7305928146#";
const NAMES_MAX = 10;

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

  const visit = (parent: unknown, kept: unknown, parentPath: string): void => {
    if (!isContainer(parent)) return;
    for (const name of Object.keys(parent)) {
      if (dropped.length === NAMES_MAX) return;
      const path = Array.isArray(parent) ? `${parentPath}[]` : `${parentPath}${parentPath && "."}${name}`;
      if (isContainer(kept) && Object.hasOwn(kept, name)) {
        visit(parent[name], kept[name], path);
      } else if (!isIgnoredByPath.getOrInsertComputed(path, () => isIgnored(parent, name))) {
        visit(parent[name], undefined, path);
      } else if (!dropped.includes(path)) {
        dropped.push(path);
      }
    }
  };

  visit(stored, JSON.parse(rewrite(json)), "");
  return dropped;
}

function isContainer(value: unknown): value is Container {
  return typeof value === "object" && value !== null;
}
