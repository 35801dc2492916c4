/** Carries the fields of stored JSON that a codec does not know into the value that an update writes (rule 17.3). */
import { type Container, isContainer, isSameValue, parseExactly } from "./exact-json.ts";
import { type Field, FieldProbes, missingFields, pathOf, type Rewrite } from "./field-probes.ts";
import { fieldsOfMovedObjects } from "./moved-objects.ts";

/** A part of the stored value that the new value may need: a missing field, or a list that has some. */
interface Part {
  /** The names that lead to its place in the new value. */
  readonly location: readonly string[];
  readonly value: unknown;
  readonly fields: readonly Field[];
  /** Whether the update has changed the object that holds it. */
  readonly isInChangedObject: boolean;
}

/** The three forms of a value, or of one place in it. */
interface Forms {
  readonly stored: unknown;
  /** The stored value as the codec writes it back. */
  readonly kept: unknown;
  readonly next: unknown;
}

/**
 * The tests that leave out the parts which the codec reads. Carrying such a part is usually harmless, so the costly tests
 * of a large value run only if it has changed what the codec reads.
 */
const ROUNDS = [
  { isQuick: true, selects: (): boolean => true },
  { isQuick: false, selects: (part: Part): boolean => part.isInChangedObject },
  { isQuick: false, selects: (): boolean => true },
];

/**
 * Returns `next` with the unknown fields of `stored`, or else the paths of those that have no place in it.
 * @param json  `kept` is the result of `rewrite(stored)`
 */
export function withUnknownFields(
  json: { readonly stored: string; readonly kept: string; readonly next: string },
  rewrite: Rewrite,
): string | string[] {
  if (json.stored === json.kept) return json.next;
  if (missingFields(JSON.parse(json.stored), JSON.parse(json.kept), "").length === 0) return json.next;
  const stored = parseExactly(json.stored);
  const kept = parseExactly(json.kept);
  const next = parseExactly(json.next);
  const comparison = new Comparison();
  comparison.visit({ stored, kept, next }, [], "");
  const probes = new FieldProbes(stored, rewrite);
  let unknown = probes.unknownAmong(
    [...comparison.unplaced, ...fieldsOfMovedObjects(stored, kept, next)],
    false,
  );
  if (unknown.size > 0) return pathsOf(unknown.keys());
  let { parts } = comparison;
  for (const { isQuick, selects } of ROUNDS) {
    const fields = parts.filter(selects).flatMap((part) => part.fields);
    unknown = probes.unknownAmong(fields, isQuick);
    const needed = new Set(unknown.values());
    parts = parts.filter((part) => !selects(part) || part.fields.some((field) => needed.has(field)));
    if (parts.length === 0) return json.next;
    const merged = withParts(json.next, parts);
    if (isReadAlike(merged, json.next, rewrite)) return merged;
  }
  return pathsOf(unknown.keys());
}

/** Returns the paths of the fields of `json` that the codec does not know. */
export function unknownFields(json: string, rewrite: Rewrite): string[] {
  const stored = parseExactly(json);
  const fields = missingFields(stored, parseExactly(rewrite(json)), "");
  return pathsOf(new FieldProbes(stored, rewrite).unknownAmong(fields, false).keys());
}

/** Finds the places in the new value for the fields that the codec does not write back. */
class Comparison {
  readonly parts: Part[] = [];
  /** The fields in the lists that the update has changed, whose elements cannot be matched. */
  readonly unplaced: Field[] = [];

  /** A value that the update has removed, or replaced by another kind of value, takes its fields with it. */
  visit(forms: Forms, location: readonly string[], path: string): void {
    const { stored, kept, next } = forms;
    if (!isContainer(stored) || !isContainer(next)) return;
    if (isContainer(kept) && Array.isArray(kept) !== Array.isArray(next)) return;
    if (Array.isArray(stored) !== Array.isArray(next))
      this.addUnplaced(missingFields(stored, undefined, path));
    else if (Array.isArray(stored)) this.visitList(forms, location, path);
    else this.visitObject(stored, isContainer(kept) ? kept : {}, next, location, path);
  }

  private visitObject(
    stored: Container,
    kept: Container,
    next: Container,
    location: readonly string[],
    parentPath: string,
  ): void {
    let isInChangedObject: boolean | undefined;
    for (const [name, value] of Object.entries(stored)) {
      const path = pathOf(parentPath, stored, name);
      const isKept = Object.hasOwn(kept, name);
      if (Object.hasOwn(next, name)) {
        const forms = { stored: value, kept: isKept ? kept[name] : undefined, next: next[name] };
        if (isContainer(value)) this.visit(forms, [...location, name], path);
      } else if (!isKept) {
        isInChangedObject ??= !isSameValue(kept, next);
        const fields = [{ parent: stored, name, path, keptParent: kept }];
        this.parts.push({ location: [...location, name], value, fields, isInChangedObject });
      }
    }
  }

  /** The stored elements stay as they are, if the update has at most appended others. */
  private visitList(forms: Forms, location: readonly string[], path: string): void {
    const stored = forms.stored as unknown[];
    const kept = Array.isArray(forms.kept) ? forms.kept : [];
    const next = forms.next as unknown[];
    const fields = missingFields(stored, kept, path);
    if (fields.length === 0) return;
    if (isSameValue(kept, next.slice(0, kept.length))) {
      const value = [...stored, ...next.slice(kept.length)];
      this.parts.push({ location, value, fields, isInChangedObject: next.length > kept.length });
    } else if (next.length > 0) this.addUnplaced(fields);
  }

  private addUnplaced(fields: readonly Field[]): void {
    for (const field of fields) this.unplaced.push(field);
  }
}

function withParts(json: string, parts: readonly Part[]): string {
  const root = { value: parseExactly(json) };
  for (const { location, value } of parts) {
    const names = ["value", ...location];
    const name = names.pop()!;
    const parent = names.reduce<Container>((outer, step) => outer[step] as Container, root);
    // An assignment would not create a field named `__proto__`.
    Object.defineProperty(parent, name, { value, enumerable: true });
  }
  return JSON.stringify(root.value);
}

/** Carried fields must not change what the codec reads, as the old name of a renamed field could. */
function isReadAlike(merged: string, next: string, rewrite: Rewrite): boolean {
  try {
    const [first, second] = [rewrite(merged), rewrite(next)];
    return first === second || isSameValue(parseExactly(first), parseExactly(second));
  } catch {
    return false;
  }
}

function pathsOf(fields: Iterable<Field>): string[] {
  return [...new Set(Array.from(fields, ({ path }) => path))];
}
