/** Marks record what the keys and values of a directory do not show: a type, or a name that contains a slash. */
import { DocumentError } from "./document-error.ts";

export type Mark = "string" | "null" | "name" | "unquoted" | "variable";

/** The mark of each name in one directory. A reader treats a mark that it does not know as `name`. */
export type Marks = Map<string, string>;

export const MARKS_NAME = ".sundial-types";
/** Marks that do not fit in one value continue in `.sundial-types.2`, and so on. */
const MARKS_KEY = /\.sundial-types(?:\.\d+)?$/;
/** The size of one key's marks. It is far below the largest value, because a server can have a lower limit. */
export const MARKS_BYTES_MAX: number = 64 << 10;

/** Returns the directory whose marks a key holds, or undefined if it is an ordinary key. */
export function directoryOfMarksKey(key: string): string | undefined {
  const match = MARKS_KEY.exec(key);
  return match === null ? undefined : key.slice(0, match.index);
}

/** Whether a key holds marks instead of data. */
export function isMarksKey(key: Uint8Array): boolean {
  return MARKS_KEY.test(Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1"));
}

/**
 * Returns the entry of the marks which records that YAML had no quotes around a name. No value can have the name of this
 * entry, so a reader that does not know it still finds the mark of the value.
 */
export function unquotedEntryOf(name: string): string {
  return name + MARKS_NAME;
}

/** Returns the name that an entry of the marks describes. */
export function nameOfEntry(entry: string): string {
  return entry.endsWith(MARKS_NAME) ? entry.slice(0, -MARKS_NAME.length) : entry;
}

/** Returns the key in which the marks of a key continue. */
export function nextMarksKey(key: string): string {
  return key.endsWith(MARKS_NAME) ? `${key}.2` : key.replace(/\d+$/, (number) => `${Number(number) + 1}`);
}

/** Returns the keys that store a directory's marks, with their values. Equal marks always give equal values. */
export function marksKeys(directory: string, marks: Marks): Map<string, string> {
  const fieldsByKey = new Map<string, string[]>();
  let key = directory + MARKS_NAME;
  let bytes = 1;
  for (const name of [...marks.keys()].sort()) {
    const field = `${JSON.stringify(name)}:${JSON.stringify(marks.get(name))}`;
    const fieldBytes = Buffer.byteLength(field) + 1;
    if (fieldsByKey.has(key) && bytes + fieldBytes > MARKS_BYTES_MAX) {
      key = nextMarksKey(key);
      bytes = 1;
    }
    fieldsByKey.getOrInsert(key, []).push(field);
    bytes += fieldBytes;
  }
  return new Map(Array.from(fieldsByKey, ([name, fields]) => [name, `{${fields.join(",")}}`]));
}

/**
 * Adds the marks in the value of a key to `marks`.
 * @throws DocumentError
 */
export function parseMarks(key: string, text: string, marks: Marks): void {
  const invalid = (): DocumentError =>
    new DocumentError(
      "INVALID_MARKS",
      key,
      "must hold a JSON object of strings; delete it, and import the document again",
    );
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    throw invalid();
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) throw invalid();
  for (const [name, mark] of Object.entries(parsed)) {
    if (typeof mark !== "string") throw invalid();
    marks.set(name, mark);
  }
}
