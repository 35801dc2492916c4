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

/** The keywords that RFC 5531 §12.3 (1) adds. */
const RPC_KEYWORDS = ["program", "version"] as const;

/** The punctuation tokens. `::` is an extension to the RFCs. */
const PUNCTUATION = ["{", "}", "(", ")", "[", "]", "<", ">", "*", ",", ";", ":", "=", "::"] as const;

export type Keyword = (typeof XDR_KEYWORDS)[number] | (typeof RPC_KEYWORDS)[number];
export type Punctuation = (typeof PUNCTUATION)[number];

/**
 * The kind of a token. Each keyword and punctuation mark is its own kind. "text" and "character" are C string and
 * character literals. "operator" is any other symbol in a preprocessor line, and is never valid in the XDR grammar.
 */
export type TokenKind =
  Keyword | Punctuation | "identifier" | "number" | "text" | "character" | "operator" | "end of file";

/** A comment as it stands in the source, with its slashes and stars. */
export interface Comment {
  readonly span: Span;
  readonly text: string;
  readonly line: number;
  readonly endLine: number;
  readonly column: number;
}

/** A `%#define NAME …` or `%typedef … NAME;` line. rpcgen copies it to the C header, where it defines a name. */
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
  /** The physical line number in the token's source file. */
  readonly line: number;
  readonly column: number;
  /** Whether whitespace or a comment precedes the token. */
  readonly isApart: boolean;
  /** The comments between the token before this one and this one. */
  readonly comments: readonly Comment[];
  /** The `%#define` and `%typedef` lines between the previous token and this token. */
  readonly defines: readonly CDefine[];
  /** The macro that expanded to exactly this number, if any. */
  readonly constant?: MacroOrigin;
  /** Set on a macro's name inside its own expansion, where it is not expanded again. */
  readonly isFinal?: boolean;
  /** Set if an invalid character before this token was reported, to suppress follow-up errors. */
  readonly followsError?: boolean;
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

/** Whether two tokens or comments are in the same source file, so that their line numbers can be compared. */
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
  /** The line depends on a macro that an included C header may define. */
  POSSIBLE: 1,
  /** The line is compiled only if the C compiler gets a `-D` flag. */
  UNLIKELY: 2,
  SKIPPED: 3,
} as const;
export type CBranch = (typeof CBranch)[keyof typeof CBranch];
