/** Whether this is a run with `--all`, which leaves out no variant. */
export const IS_ALL: boolean = process.env["SUNDIAL_ALL"] === "1";

/**
 * Selects among the expensive variants of a test. An ordinary run has only the first, so put the most demanding one
 * there. A run with `--all` has them all.
 * @param step  an ordinary run also has the variants whose index is a multiple of this number
 */
export function variants<const T>(all: readonly T[], step: number = all.length): T[] {
  return all.filter((_, at) => IS_ALL || at % step === 0);
}
