import { Report } from "../report.ts";
import { Source } from "../source.ts";
import { Lexer } from "../syntax/lexer.ts";
import type { Token } from "../syntax/token.ts";
import type { Parameters, Part } from "./macro.ts";

/** The arguments of one use of a macro, and the receiver of errors in it. */
export interface Substitutes {
  /** An argument as it was written, from 0. */
  readonly written: (index: number) => readonly Token[];
  /** The same with its macros replaced. */
  readonly expanded: (index: number) => readonly Token[];
  /** Whether the variadic parameter got an argument, even an empty one. */
  readonly isRestGiven: boolean;
  /** Charges steps to the budget. @returns whether there are any left */
  readonly spend: (steps: number) => boolean;
  readonly report: (message: string) => void;
}

/** What a macro stands for, with arguments in the place of its parameters (C17 §6.10.3.1 to §6.10.3.3). */
export function substituted(
  parts: readonly Part[],
  parameters: Parameters | undefined,
  substitutes: Substitutes,
): Token[] {
  const result: Token[] = [];
  /** What a `##` would add to. */
  let last: readonly Token[] = [];
  for (const [index, part] of parts.entries()) {
    const isWritten = part.isGlued || parts[index + 1]?.isGlued === true;
    const piece = pieceOf(part, isWritten, substitutes);
    if (!part.isGlued) {
      for (const token of last) result.push(token);
      last = piece;
    } else if (isRest(part, parameters) && last.at(-1)?.kind === ",") {
      // GNU C drops the comma before absent variadic arguments.
      last = substitutes.isRestGiven ? [...last, ...piece] : last.slice(0, -1);
    } else {
      last = glued(last, piece, substitutes);
    }
  }
  for (const token of last) result.push(token);
  return result;
}

function isRest({ argument, isText }: Part, parameters: Parameters | undefined): boolean {
  return parameters?.isVariadic === true && argument === parameters.names.length - 1 && !isText;
}

function pieceOf(
  { token, argument, isText }: Part,
  isWritten: boolean,
  { written, expanded, spend }: Substitutes,
): readonly Token[] {
  if (argument === undefined) return [token];
  if (isText) {
    const text = quoted(written(argument));
    return spend(text.length) ? [{ ...token, kind: "text", text }] : [];
  }
  const tokens = isWritten ? written(argument) : expanded(argument);
  return spend(tokens.length) ? inPlaceOf(token, tokens) : [];
}

/** A replacement inherits the whitespace before the name. */
export function inPlaceOf({ isApart }: Token, tokens: readonly Token[]): readonly Token[] {
  const [first, ...others] = tokens;
  return first === undefined || first.isApart === isApart ? tokens : [{ ...first, isApart }, ...others];
}

/** `#`: the text of the tokens, with one blank where there were any. */
function quoted(tokens: readonly Token[]): string {
  const words = tokens.map(({ kind, text, isApart }, index) => {
    const word = kind === "text" || kind === "character" ? text.replace(/["\\]/g, "\\$&") : text;
    return isApart && index > 0 ? ` ${word}` : word;
  });
  return `"${words.join("")}"`;
}

/** `##`: the last token before it and the first one after it are one. */
function glued(
  before: readonly Token[],
  behind: readonly Token[],
  substitutes: Substitutes,
): readonly Token[] {
  const left = before.at(-1);
  const [right, ...others] = behind;
  if (left === undefined) return behind;
  if (right === undefined) return before;
  const text = left.text + right.text;
  if (!substitutes.spend(text.length)) return [];
  const [only, ...more] = new Lexer(new Source(text), new Report(), "line").rest();
  if (only?.text === text && more.length === 0) {
    return [...before.slice(0, -1), { ...left, kind: only.kind, text }, ...others];
  }
  substitutes.report(
    `"##" cannot form a single token from ${JSON.stringify(left.text)} and ${JSON.stringify(right.text)}`,
  );
  return [...before, ...behind];
}
