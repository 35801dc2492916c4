/**
 * Finds the objects that an update seems to have moved inside a value (rule 17.3). JSON does not show whether such an object has
 * moved, or whether another was edited to read the same, so its unknown fields have no certain place.
 */
import { isContainer, isSameValue } from "./exact-json.ts";
import { type Field, missingFields, pathOf } from "./field-probes.ts";

/**
 * Returns the missing fields of each object that has left its place, and appears in another.
 * @param kept  the stored value as the codec writes it back
 */
export function fieldsOfMovedObjects(stored: unknown, kept: unknown, next: unknown): Field[] {
  const arrived = new Set(newObjects(kept, next));
  const fields: Field[] = [];
  const visit = (stored: unknown, kept: unknown, next: unknown, path: string): void => {
    if (!isContainer(stored) || !isContainer(kept) || isSameValue(kept, next)) return;
    // The elements of a list that still has some are never matched by their place.
    if (Array.isArray(next) && next.length > 0) return;
    if (arrived.has(JSON.stringify(kept))) missingFields(stored, kept, path, fields);
    else
      for (const [name, member] of Object.entries(kept))
        visit(memberOf(stored, name), member, memberOf(next, name), pathOf(path, kept, name));
  };
  visit(stored, kept, next, "");
  return fields;
}

/** Yields the JSON of each object with fields that differs from what its place had. */
function* newObjects(kept: unknown, next: unknown): Generator<string, void> {
  if (!isContainer(next) || isSameValue(kept, next)) return;
  const members = Object.entries(next);
  if (!Array.isArray(next) && members.length > 0) yield JSON.stringify(next);
  for (const [name, member] of members) yield* newObjects(memberOf(kept, name), member);
}

function memberOf(value: unknown, name: string): unknown {
  return isContainer(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}
