/**
 * Finds out whether a codec reads a field that it does not write back (rule 17.3). It may rename such a field, or omit it
 * when it is empty. It then either rejects a marker text in the field's place, or passes the marker on.
 */
import { type Container, isContainer, isSameValue } from "./exact-json.ts";

/** Decodes JSON and encodes the result. It throws if the codec rejects the value. */
export type Rewrite = (json: string) => string;

/** A field or an element of the stored value that is missing after a rewrite. */
export interface Field {
  readonly parent: Container;
  readonly name: string;
  /** For example `items[].note`. */
  readonly path: string;
  /** What the rewritten value has in the place of `parent`. */
  readonly keptParent: unknown;
}

const MARKER = "#7305928146#";
const MARKERS = /#7305928146#(\d+)#/g;
/** Each rejected marker costs a rewrite of the whole value, so only this many fields are tested one by one. */
const SINGLE_FIELDS_MAX = 32;

export function pathOf(parentPath: string, parent: Container, name: string): string {
  return Array.isArray(parent) ? `${parentPath}[]` : `${parentPath}${parentPath && "."}${name}`;
}

/** Returns the outermost fields of `stored` that `kept` lacks. */
export function missingFields(stored: unknown, kept: unknown, path: string, found: Field[] = []): Field[] {
  if (!isContainer(stored)) return found;
  for (const name of Object.keys(stored)) {
    if (!isContainer(kept) || !Object.hasOwn(kept, name))
      found.push({ parent: stored, name, path: pathOf(path, stored, name), keptParent: kept });
    else if (isContainer(stored[name]))
      missingFields(stored[name], kept[name], pathOf(path, stored, name), found);
  }
  return found;
}

/** Tests the fields of one stored value. */
export class FieldProbes {
  private readonly stored: unknown;
  private readonly rewrite: Rewrite;

  constructor(stored: unknown, rewrite: Rewrite) {
    this.stored = stored;
    this.rewrite = rewrite;
  }

  /**
   * Returns the fields that the codec ignores, also inside the others. Each is mapped to its entry of `fields`.
   * @param isQuick  if there are many fields, return them all instead of testing them
   */
  unknownAmong(fields: readonly Field[], isQuick: boolean): Map<Field, Field> {
    const unknown = new Map<Field, Field>();
    let level = new Map(fields.map((field) => [field, field]));
    while (level.size > 0) {
      const tested = [...level.keys()];
      const isMany = tested.length > SINGLE_FIELDS_MAX;
      const groups = isMany ? groupsOf(tested) : tested.map((field) => [field]);
      const ignored = new Set(isMany && isQuick ? tested : this.ignoredAmong(groups));
      const inner = new Map<Field, Field>();
      for (const [field, outermost] of level) {
        if (ignored.has(field)) unknown.set(field, outermost);
        else for (const child of fieldsInside(field)) inner.set(child, outermost);
      }
      level = inner;
    }
    return unknown;
  }

  /** Tests all groups at once, and halves them after a rejection. */
  private ignoredAmong(groups: readonly Field[][]): Field[] {
    const fields = groups.flat();
    const passed = this.passedMarkers(fields);
    if (passed !== undefined) return fields.filter((_, at) => !passed.has(at));
    if (groups.length === 1) return [];
    const half = groups.length >> 1;
    return [...this.ignoredAmong(groups.slice(0, half)), ...this.ignoredAmong(groups.slice(half))];
  }

  /** Returns the indexes of the fields whose markers the codec passes on, or undefined if it rejects any. */
  private passedMarkers(fields: readonly Field[]): Set<number> | undefined {
    const values = fields.map(({ parent, name }) => parent[name]);
    for (const [at, { parent, name }] of fields.entries()) parent[name] = `${MARKER}${at}#`;
    try {
      const markers = this.rewrite(JSON.stringify(this.stored)).matchAll(MARKERS);
      return new Set(markers.map(([, at]) => Number(at)));
    } catch {
      return undefined;
    } finally {
      for (const [at, { parent, name }] of fields.entries()) parent[name] = values[at];
    }
  }
}

/** Groups the same field of a list's elements. A codec omits empty values for another reason than others. */
function groupsOf(fields: readonly Field[]): Field[][] {
  const keyOf = ({ parent, name, path }: Field): string => `${isEmpty(parent[name])} ${path}`;
  return [...Map.groupBy(fields, keyOf).values()];
}

function isEmpty(value: unknown): boolean {
  return isContainer(value) ? Object.keys(value).length === 0 : !value;
}

/** Returns the fields inside a field that the codec reads, unless it has written them all back under another name. */
function fieldsInside({ parent, name, path, keptParent }: Field): Field[] {
  const value = parent[name];
  if (!isContainer(value)) return [];
  const siblings = isContainer(keptParent) ? Object.values(keptParent) : [];
  return siblings.some((other) => isSameValue(other, value)) ? [] : missingFields(value, undefined, path);
}
