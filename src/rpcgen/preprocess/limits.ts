import type { Source, Span } from "../source.ts";

/**
 * The preprocessor's remaining budget for one compilation. A few lines can cause exponential work, for example if each
 * macro uses the next twice, or if a file includes itself twice.
 */
export class Limits {
  /** How many tokens and characters macros may make. */
  macroSteps: number = 250_000;
  /** How many files may be included, and of how many characters in all. */
  includes: number = 1000;
  includedCharacters: number = 16 * 1024 * 1024;
  /** The maximum nesting of `#include`, as in GNU C. */
  readonly includeDepth: number = 200;
}

/** Charges an included file to the budget. Returns an error if that exceeds a limit. */
export function chargeInclude(
  source: Source,
  limits: Limits,
): { readonly message: string; readonly span: Span } | undefined {
  limits.includes -= 1;
  limits.includedCharacters -= source.text.length;
  const span = source.includedFrom!;
  const chain = chainTo(source);
  if (chain.length > limits.includeDepth) {
    const again = chain.find(({ name }, index) => chain.slice(0, index).some((outer) => outer.name === name));
    if (again?.includedFrom === undefined)
      return { message: `files are included more than ${limits.includeDepth} deep`, span };
    return { message: `"${again.name}" includes itself recursively`, span: again.includedFrom };
  }
  if (limits.includes < 0)
    return { message: "this #include exceeds the limit on the number of included files", span };
  if (limits.includedCharacters >= 0) return undefined;
  return { message: "this #include exceeds the limit on the total size of included files", span };
}

/** Returns the chain of including files, from the outermost file to `source` itself. */
function chainTo(source: Source): Source[] {
  const chain = [source];
  for (let from = source.includedFrom; from !== undefined; from = from.source.includedFrom) {
    chain.push(from.source);
  }
  return chain.reverse();
}
