import type { MacroOrigin, Span } from "../source.ts";

/** The keywords of RFC 4506 §6.4 (1). */
const XDR_KEYWORDS = [
  "bool",
  "case",
  "const",
  "default",
  "double",
  "enum",
  "float",
  "hyper",
  "int",
  "opaque",
  "quadruple",
  "string",
  "struct",
  "switch",
  "typedef",
  "union",
  "unsigned",
  "void",
] as const;

/** What RFC 5531 §12.3 (1) adds to them. */
const RPC_KEYWORDS = ["program", "version"] as const;

/** `::` is not in the RFCs. */
const PUNCTUATION = ["{", "}", "(", ")", "[", "]", "<", ">", "*", ",", ";", ":", "=", "::"] as const;

export type Keyword = (typeof XDR_KEYWORDS)[number] | (typeof RPC_KEYWORDS)[number];
export type Punctuation = (typeof PUNCTUATION)[number];

/**
 * A keyword or punctuation mark is its own kind. Texts and characters are those of C, in quotation marks.
 * Operators, which is all else that a line of the preprocessor may have, never fit into a production.
 */
export type TokenKind =
  | Keyword
  | Punctuation
  | "identifier"
  | "number"
  | "text"
  | "character"
  | "operator"
  | "end of file";

/** A comment as it stands in the source, with its slashes and stars. */
export interface Comment {
  readonly span: Span;
  readonly text: string;
  readonly line: number;
  readonly endLine: number;
  readonly column: number;
}

/**
 * A line `%#define NAME …` or `%typedef … NAME;`: nothing to rpcgen, but a name of the C header that it
 * makes.
 */
export interface CDefine {
  readonly isType: boolean;
  readonly branch: CBranch;
  readonly name: Token;
  readonly body: readonly Token[];
  /** The comments in the line. */
  readonly comments: readonly Comment[];
}

export interface Token {
  readonly kind: TokenKind;
  readonly text: string;
  readonly span: Span;
  /** Of the text that it stands in. */
  readonly line: number;
  readonly column: number;
  /** Whether blanks or comments stand before it. */
  readonly isApart: boolean;
  /** The comments between the token before this one and this one. */
  readonly comments: readonly Comment[];
  /** The lines for C between the token before this one and this one. */
  readonly defines: readonly CDefine[];
  /** Set on a number that is all that a macro stands for. */
  readonly constant?: MacroOrigin;
  /** Set on a macro's name inside its own expansion, where it is not expanded again. */
  readonly isFinal?: boolean;
  /** Set if an invalid character before this token was reported, to suppress follow-up errors. */
  readonly isBehindMistake?: boolean;
}

const keywords: ReadonlySet<string> = new Set([...XDR_KEYWORDS, ...RPC_KEYWORDS]);
const punctuation: ReadonlySet<string> = new Set(PUNCTUATION);

export function isKeyword(text: string): text is Keyword {
  return keywords.has(text);
}

export function isPunctuation(text: string): text is Punctuation {
  return punctuation.has(text);
}

/** Whether a token is a name to the preprocessor, which knows no keywords. */
export function isWord({ kind }: Token): boolean {
  return kind === "identifier" || isKeyword(kind);
}

/** Whether two tokens, or a comment and a token, stand in one text, so that their lines can be compared. */
export function isSameText(one: { readonly span: Span }, other: { readonly span: Span }): boolean {
  return one.span.source === other.span.source;
}

/** The section that reserves a keyword, for error texts. */
export function reservedBy(keyword: Keyword): string {
  return keyword === "program" || keyword === "version" ? "RFC 5531 §12.3" : "RFC 4506 §6.4";
}

/** Whether the C compiler reads a line, given the `%#if` lines around it. Ordered from most to least likely. */
export const CBranch = {
  TAKEN: 0,
  /** It depends on a macro that an included C header may define. */
  POSSIBLE: 1,
  /** It is read only if the C compiler gets a `-D` flag. */
  UNLIKELY: 2,
  SKIPPED: 3,
} as const;
export type CBranch = (typeof CBranch)[keyof typeof CBranch];
