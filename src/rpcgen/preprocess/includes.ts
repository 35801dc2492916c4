import type { Source } from "../source.ts";
import type { Macros } from "./macros.ts";

/**
 * An `#include` to resolve. `"name"` is first sought beside the including file, and `<name>` only on the include path.
 */
export interface IncludeRequest {
  readonly name: string;
  readonly isQuoted: boolean;
  /** Whether this is GNU C's `#include_next`, which searches only the directories after that of the including file. */
  readonly isNext: boolean;
  readonly from: Source;
}

export interface FoundFile {
  readonly path: string;
  readonly text: string;
}

/** Where included files come from. */
export interface IncludeHost {
  /** Returns the included file, or the paths that were tried if it does not exist. */
  find(request: IncludeRequest): FoundFile | readonly string[];
  /**
   * Takes the definitions of a file from the module that it was compiled to, if there is one.
   *
   * @param source  the file, with the place that includes it
   * @returns the macros that the file defines; undefined when there is no such module, so that the
   *   definitions become part of the file that includes it
   */
  imported(source: Source): Macros | undefined;
}
