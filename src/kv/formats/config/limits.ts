/** The limits of a configuration file. It is parsed in memory, and YAML's aliases can multiply its content. */
import { LineError } from "../line-error.ts";

export const FILE_BYTES_MAX: number = 8 << 20;
/** The number of maps and lists that may enclose a value. */
export const DEPTH_MAX = 64;
/** The number of scalars, lists and maps. */
export const VALUES_MAX = 250_000;
/** The total length of the resulting keys and values. */
const CHARACTERS_MAX = 64_000_000;

export function tooDeep(line: number): LineError {
  return new LineError(line, `the values are nested more than ${DEPTH_MAX} levels deep`);
}

/** Counts what one pass over a file has produced, and throws a `LineError` at the limits. */
export class SizeBudget {
  private values = 0;
  private characters = 0;

  addValue(line: number): void {
    this.values += 1;
    if (this.values > VALUES_MAX)
      throw new LineError(line, `the file has more than ${VALUES_MAX} values, or its aliases do; split it`);
  }

  addText(text: string, line: number): void {
    this.characters += text.length;
    if (this.characters > CHARACTERS_MAX)
      throw new LineError(
        line,
        `the keys and values would have more than ${CHARACTERS_MAX} characters; split the file`,
      );
  }
}
