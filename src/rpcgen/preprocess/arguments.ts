import type { Token } from "../syntax/token.ts";
import type { Parameters } from "./macro.ts";

/**
 * Reads the arguments of a macro call, including both parentheses.
 * @returns the unexpanded tokens of each argument, or undefined if the closing parenthesis is missing
 */
export function readArguments(
  { names, isVariadic }: Parameters,
  next: () => Token | undefined,
): Token[][] | undefined {
  let last: Token[] = [];
  const found = [last];
  next();
  let open = 1;
  for (let token = next(); token !== undefined; token = next()) {
    if (token.kind === "(") open += 1;
    if (token.kind === ")") open -= 1;
    if (open === 0) return found;
    const isInRest = isVariadic && found.length === names.length;
    if (token.kind === "," && open === 1 && !isInRest) {
      last = [];
      found.push(last);
    } else {
      last.push(token);
    }
  }
  return undefined;
}

/** Matches a macro's arguments to its parameters. Returns undefined if there are too many or too few. */
export function matched(
  { names, isVariadic }: Parameters,
  found: readonly Token[][],
): readonly Token[][] | undefined {
  if (found.length === names.length) return found;
  // "()" is read as one empty argument, but means no arguments if the macro has no parameters.
  if (names.length === 0 && found.length === 1 && found[0]!.length === 0) return [];
  return isVariadic && found.length === names.length - 1 ? [...found, []] : undefined;
}

/** Whether a variadic macro's last parameter was given an argument. In GNU C, "()" gives none. */
export function isRestGiven({ names }: Parameters, found: readonly Token[][]): boolean {
  const isNothing = names.length === 1 && found[0]?.length === 0;
  return found.length >= names.length && !isNothing;
}

/** Formats an error such as `"F" takes 2 arguments, not 3`. */
export function wrongNumber(name: string, { names, isVariadic }: Parameters, found: number): string {
  const least = isVariadic ? names.length - 1 : names.length;
  const arguments_ = least === 1 ? "argument" : "arguments";
  return `"${name}" takes ${least === 0 ? "no" : least} ${arguments_}${isVariadic ? " or more" : ""}, not ${found}`;
}
