/** Marks record what the keys and values of a directory do not show: a type, or a name that contains a slash. */
import { DocumentError } from "./document-error.ts";

/** The mark of each name in one directory. A reader treats a mark that it does not know as `name`. */
export type Marks = Map<string, string>;

export const MARKS_NAME = ".sundial-types";
/** Marks that do not fit in one value continue in `.sundial-types.2`, and so on. */
const MARKS_KEY = /\.sundial-types(?:\.\d+)?$/;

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
