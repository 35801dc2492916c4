import type { Source } from "../source.ts";
import type { Macros } from "./macros.ts";

/** `"name"` is looked for beside the file that includes it first, `<name>` only where the options say. */
export interface IncludeRequest {
  readonly name: string;
  readonly isQuoted: boolean;
  /** Whether only the directories after that of the including file count, as for `#include_next` of GNU C. */
  readonly isNext: boolean;
  readonly from: Source;
}

export interface FoundFile {
  readonly path: string;
  readonly text: string;
}

/** Where included files come from. */
export interface IncludeHost {
  /** The file; or, if there is none, the paths at which it was looked for. */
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
