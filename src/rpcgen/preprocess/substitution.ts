import { Report } from "../report.ts";
import { Source } from "../source.ts";
import { Lexer } from "../syntax/lexer.ts";
import type { Token } from "../syntax/token.ts";
import type { Parameters, Part } from "./macro.ts";

/** The arguments of one use of a macro, and the receiver of errors in it. */
export interface Substitutes {
  /** Returns the unexpanded argument at a zero-based index. */
  readonly written: (index: number) => readonly Token[];
  /** Returns the argument at a zero-based index, with its macros expanded. */
  readonly expanded: (index: number) => readonly Token[];
  /** Whether the variadic parameter got an argument, even an empty one. */
  readonly isRestGiven: boolean;
  /** Deducts `steps` from the limit on macro expansion work. Returns false once the limit is exhausted. */
  readonly spend: (steps: number) => boolean;
  readonly report: (message: string) => void;
}

/** Returns a macro's body with arguments substituted for its parameters (C17 §6.10.3.1 to §6.10.3.3). */
export function substituted(
  parts: readonly Part[],
  parameters: Parameters | undefined,
  substitutes: Substitutes,
): Token[] {
  const result: Token[] = [];
  /** The latest tokens, held back as the left operand of a possible `##`. */
  let last: readonly Token[] = [];
  for (const [index, part] of parts.entries()) {
    const isWritten = part.isPasted || parts[index + 1]?.isPasted === true;
    const piece = pieceOf(part, isWritten, substitutes);
    if (!part.isPasted) {
      for (const token of last) result.push(token);
      last = piece;
    } else if (isRest(part, parameters) && last.at(-1)?.kind === ",") {
      // In `, ## __VA_ARGS__`, drop the comma if no variadic arguments were given, as GNU C does.
      last = substitutes.isRestGiven ? [...last, ...piece] : last.slice(0, -1);
    } else {
      last = pasted(last, piece, substitutes);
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

/** Gives the first replacement token the leading whitespace of the token that it replaces. */
export function inPlaceOf({ isApart }: Token, tokens: readonly Token[]): readonly Token[] {
  const [first, ...others] = tokens;
  return first === undefined || first.isApart === isApart ? tokens : [{ ...first, isApart }, ...others];
}

/** Implements `#`, which converts tokens to a string literal. Whitespace between them becomes one space. */
function quoted(tokens: readonly Token[]): string {
  const words = tokens.map(({ kind, text, isApart }, index) => {
    const word = kind === "text" || kind === "character" ? text.replace(/["\\]/g, "\\$&") : text;
    return isApart && index > 0 ? ` ${word}` : word;
  });
  return `"${words.join("")}"`;
}

/** Implements `##`, which pastes the last token on its left to the first token on its right. */
function pasted(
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
