import type { Report } from "../report.ts";
import type { MacroOrigin } from "../source.ts";
import { isWord, type Token } from "../syntax/token.ts";

/** The parameter list of a function-like macro. */
export interface Parameters {
  readonly names: readonly string[];
  /** Whether the last parameter receives all remaining arguments, with their commas. */
  readonly isVariadic: boolean;
}

/** One token of a macro's body. */
export interface Part {
  readonly token: Token;
  /** The index of the argument that replaces the token, or undefined if the token is not a parameter. */
  readonly argument: number | undefined;
  /** Whether `#` converts the argument to a string literal. */
  readonly isText: boolean;
  /** Whether `##` pastes this token to the previous token. */
  readonly isPasted: boolean;
}

export interface Macro {
  readonly origin: MacroOrigin;
  /** The parameter list, or undefined for an object-like macro. */
  readonly parameters: Parameters | undefined;
  readonly body: readonly Part[];
  /** Computes the expansion of macros that depend on their location. */
  readonly bodyAt?: (use: Token) => readonly Part[];
}

/** Parses the parameters and body of a `#define`. If they are invalid, it reports an error and returns undefined. */
export function macroOf(
  name: Token,
  behind: readonly Token[],
  doc: readonly string[],
  report: Report,
): Macro | undefined {
  const [first] = behind;
  const origin = { name: name.text, span: name.span, doc };
  // Read a parameter list only if "(" directly follows the macro's name. After a space, "(" begins the body.
  const hasParameters = first?.kind === "(" && !first.isApart;
  const end = hasParameters ? behind.findIndex(({ kind }) => kind === ")") : -1;
  if (hasParameters && end === -1) {
    report.error(`the parameters of "${name.text}" have no closing parenthesis`, first.span);
    return undefined;
  }
  const parameters = hasParameters ? parametersOf(behind.slice(1, end), report) : undefined;
  const body = partsOf(behind.slice(end + 1), parameters, report);
  if (body === undefined || (hasParameters && parameters === undefined)) return undefined;
  return { origin, parameters, body };
}

/** Parses a macro's parameter list: `a, b`, `a, ...` or GNU C's `a, b...`. */
function parametersOf(tokens: readonly Token[], report: Report): Parameters | undefined {
  const names: string[] = [];
  const waiting = [...tokens].reverse();
  while (waiting.length > 0) {
    const token = waiting.pop()!;
    const isNameless = token.text === "...";
    const name = isNameless ? "__VA_ARGS__" : token.text;
    if ((!isNameless && !isWord(token)) || names.includes(name)) {
      report.error("expected the name of another parameter", token.span);
      return undefined;
    }
    names.push(name);
    const isVariadic = isNameless || waiting.at(-1)?.text === "...";
    if (isVariadic && !isNameless) waiting.pop();
    const next = waiting.pop();
    if (next === undefined) return { names, isVariadic };
    if (isVariadic || next.kind !== "," || waiting.length === 0) {
      report.error('expected "," and another parameter, or ")"', next.span);
      return undefined;
    }
  }
  return { names, isVariadic: false };
}

function partsOf(
  tokens: readonly Token[],
  parameters: Parameters | undefined,
  report: Report,
): Part[] | undefined {
  const parts: Part[] = [];
  let isPasted = false;
  for (let index = 0; index < tokens.length; index++) {
    const mark = tokens[index]!;
    if (mark.text === "##") {
      if (parts.length === 0 || index === tokens.length - 1) {
        report.error('"##" needs a token on each side', mark.span);
        return undefined;
      }
      isPasted = true;
      continue;
    }
    const isText = mark.text === "#" && parameters !== undefined;
    if (isText) index += 1;
    const found = parameters?.names.indexOf(tokens[index]?.text ?? "") ?? -1;
    if (isText && found === -1) {
      report.error('"#" must be followed by a parameter', mark.span);
      return undefined;
    }
    parts.push({ token: mark, argument: found === -1 ? undefined : found, isText, isPasted });
    isPasted = false;
  }
  return parts;
}
