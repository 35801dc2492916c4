import type { Report } from "../report.ts";
import type { MacroOrigin } from "../source.ts";
import { isWord, type Token } from "../syntax/token.ts";

/** What a macro takes in parentheses. */
export interface Parameters {
  readonly names: readonly string[];
  /** Whether the last one takes all arguments that are left, with their commas. */
  readonly isVariadic: boolean;
}

/** A piece of what a macro stands for. */
export interface Part {
  readonly token: Token;
  /** Which argument takes the place of the token, from 0. */
  readonly argument: number | undefined;
  /** Whether the argument is put there as a text, by `#`. */
  readonly isText: boolean;
  /** Whether `##` makes one token of this and what is before it. */
  readonly isGlued: boolean;
}

export interface Macro {
  readonly origin: MacroOrigin;
  /** undefined for an object-like macro. */
  readonly parameters: Parameters | undefined;
  readonly body: readonly Part[];
  /** Computes the expansion of macros that depend on their location. */
  readonly bodyAt?: (use: Token) => readonly Part[];
}

/**
 * Reads what follows the name in a `#define`. @returns undefined when that makes no macro, which is
 * reported
 */
export function macroOf(
  name: Token,
  behind: readonly Token[],
  doc: readonly string[],
  report: Report,
): Macro | undefined {
  const [first] = behind;
  const origin = { name: name.text, span: name.span, doc };
  // A parenthesis separated from the name begins the macro's body.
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

/** `a, b`, `a, ...` or, as GNU C has it, `a, b...`. */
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
  let isGlued = false;
  for (let index = 0; index < tokens.length; index++) {
    const mark = tokens[index]!;
    if (mark.text === "##") {
      if (parts.length === 0 || index === tokens.length - 1) {
        report.error('"##" needs a token on each side', mark.span);
        return undefined;
      }
      isGlued = true;
      continue;
    }
    const isText = mark.text === "#" && parameters !== undefined;
    if (isText) index += 1;
    const found = parameters?.names.indexOf(tokens[index]?.text ?? "") ?? -1;
    if (isText && found === -1) {
      report.error('"#" must be followed by a parameter', mark.span);
      return undefined;
    }
    parts.push({ token: mark, argument: found === -1 ? undefined : found, isText, isGlued });
    isGlued = false;
  }
  return parts;
}
