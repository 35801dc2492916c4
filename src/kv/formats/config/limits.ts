/** The limits of a configuration file. It is parsed in memory, and YAML's aliases can multiply its content. */
import { LineError } from "../line-error.ts";

export const FILE_BYTES_MAX: number = 8 << 20;
/** The number of maps and lists that may enclose a value. */
export const DEPTH_MAX = 64;

export interface SizeLimits {
  /** The number of scalars, lists and maps. */
  readonly values: number;
  /** The total length of the resulting keys and values. */
  readonly characters: number;
}

export const FILE_LIMITS: SizeLimits = { values: 250_000, characters: 64_000_000 };

export function tooDeep(line: number): LineError {
  return new LineError(line, `the values are nested more than ${DEPTH_MAX} levels deep`);
}

/** Counts what one pass over a file has produced, and throws a `LineError` at the limits. */
export class SizeBudget {
  private readonly limits: SizeLimits;
  private values = 0;
  private characters = 0;

  constructor(limits: SizeLimits = FILE_LIMITS) {
    this.limits = limits;
  }

  addValue(line: number): void {
    const { values } = this.limits;
    this.values += 1;
    if (this.values > values)
      throw new LineError(line, `the file has more than ${values} values, or its aliases do`, "splitFile");
  }

  addText({ length }: string, line: number): void {
    const { characters } = this.limits;
    this.characters += length;
    if (this.characters > characters)
      throw new LineError(
        line,
        `the keys and values would have more than ${characters} characters`,
        "splitFile",
      );
  }
}
