import type { RelatedPlace } from "../errors.ts";
import type { Report } from "../report.ts";
import { type Span, spanOver } from "../source.ts";
import type { CDefinition, Doc, Identifier } from "../syntax/ast.ts";
import { commentsAbove, commentText } from "../syntax/comment-text.ts";
import {
  type Comment,
  isKeyword,
  isSameText,
  reservedBy,
  type Token,
  type TokenKind,
} from "../syntax/token.ts";

/** Thrown to abandon the current definition after a syntax error has been reported. */
export class SyntaxFailure extends Error {}

const DEFINITION_STARTS: ReadonlySet<TokenKind> = new Set([
  "const",
  "enum",
  "program",
  "struct",
  "typedef",
  "union",
]);

/** Walks over the tokens, hands out the comments, and finds the next definition after an error. */
export class TokenCursor {
  private readonly tokens: readonly Token[];
  private readonly headComments: readonly Comment[];
  private readonly report: Report;
  private readonly claimed = new Set<Comment>();
  /** The namespace of the current token. */
  namespace: string = "";
  private index = 0;
  private braces = 0;
  private definitionStart = 0;
  private definesTaken = 0;

  /** @param headComments  the comments at the start of the file */
  constructor(tokens: readonly Token[], headComments: readonly Comment[], report: Report) {
    this.tokens = tokens;
    this.headComments = headComments;
    this.report = report;
  }

  get current(): Token {
    return this.tokens[this.index]!;
  }

  /** The token after the current one. */
  get next(): Token {
    return this.tokens[Math.min(this.index + 1, this.tokens.length - 1)]!;
  }

  /** The token that was taken last; at the beginning, the first one. */
  get previous(): Token {
    return this.tokens[Math.max(0, this.index - 1)]!;
  }

  at(kind: TokenKind): boolean {
    return this.current.kind === kind;
  }

  /** Whether the current token is the identifier `text`. */
  atWord(text: string): boolean {
    return this.at("identifier") && this.current.text === text;
  }

  advance(): Token {
    const token = this.current;
    if (token.kind !== "end of file") this.index += 1;
    if (token.kind === "{") this.braces += 1;
    if (token.kind === "}") this.braces -= 1;
    return token;
  }

  /** Whether the current token is a closing brace or the end of the file. */
  atEndOfList(): boolean {
    return this.at("}") || this.at("end of file");
  }

  /** Takes the current token if it is of this kind. */
  take(kind: TokenKind): boolean {
    if (!this.at(kind)) return false;
    this.advance();
    return true;
  }

  /** Consumes the current token if it is the identifier `text`, and returns whether it did. */
  takeWord(text: string): boolean {
    if (!this.atWord(text)) return false;
    this.advance();
    return true;
  }

  expect(kind: TokenKind): Token {
    if (this.at(kind)) return this.advance();
    const { current, previous } = this;
    const isOnOneLine = current.line === previous.line && isSameText(current, previous);
    if (isOnOneLine || previous.span.macro !== undefined) this.failExpecting(JSON.stringify(kind));
    // If something is missing at the end of a line, the error points there, and not at the next token.
    const { source, end } = previous.span;
    this.fail(`expected ${JSON.stringify(kind)} before ${describe(current)}`, { source, start: end, end });
  }

  /** @param what  what the identifier names, for the error text: "a field", "a type" */
  expectIdentifier(what: string): Identifier {
    const { kind, text, span } = this.current;
    if (isKeyword(kind)) {
      this.fail(`"${text}" is a reserved word (${reservedBy(kind)}) and cannot name ${what}`, span);
    }
    if (kind !== "identifier") this.failExpecting(`the name of ${what}`);
    this.advance();
    return { text, span, namespace: this.namespace };
  }

  failExpecting(expected: string): never {
    this.fail(`expected ${expected}, found ${describe(this.current)}`, this.current.span);
  }

  fail(message: string, span: Span): never {
    if (this.current.followsError !== true) this.report.mistake(message, span);
    throw new SyntaxFailure(message);
  }

  /** Reports an error without abandoning the current definition. */
  error(message: string, span: Span, related: RelatedPlace): void {
    this.report.mistake(message, span, related);
  }

  /** Reports an error that replaces all other errors, and abandons the current definition. */
  only(message: string, span: Span): never {
    this.report.only(message, span);
    throw new SyntaxFailure(message);
  }

  /** Reports an extension to the RFCs, which is an error only in strict mode. */
  beyondRfc(message: string, span: Span): void {
    this.report.beyondRfc(message, span);
  }

  /** Returns the source range from `first` to the last consumed token. */
  spanFrom(first: { readonly span: Span }): Span {
    return spanOver(first.span, this.previous.span);
  }

  /**
   * Skips to the next definition after a syntax error: past the next top-level `;`, or to a keyword in column 1. The
   * skipped names are not reported as undefined, because the invalid definition may have declared them.
   * @param isInBraces  whether an unmatched brace closes the enclosing block
   */
  recover(isInBraces: boolean): void {
    while (!this.at("end of file")) {
      if (DEFINITION_STARTS.has(this.current.kind) && this.current.column === 1) break;
      if (isInBraces && this.braces <= 0 && this.at("}")) break;
      if (this.advance().kind === ";" && this.braces <= 0) break;
    }
    this.braces = 0;
    const passed = this.tokens.slice(this.definitionStart, this.index);
    this.report.hide(passed.filter(({ kind }) => kind === "identifier").map(({ text }) => text));
  }

  /** Marks the start of a definition for error recovery, and resets the count of open braces. */
  beginDefinition(): void {
    this.braces = 0;
    this.definitionStart = this.index;
  }

  /** Consumes the pending `%#define` and `%typedef` lines before the current token. */
  takeDefines(): CDefinition[] {
    const defines: CDefinition[] = [];
    for (; this.definesTaken <= this.index; this.definesTaken++) {
      for (const { isType, branch, name, body, comments } of this.tokens[this.definesTaken]?.defines ?? []) {
        const identifier = { text: name.text, span: name.span, namespace: "" };
        defines.push({ kind: "define", isType, branch, name: identifier, body, doc: commentText(comments) });
      }
    }
    return defines;
  }

  /** The comments right before the current token, with no blank line between. */
  leadingDoc(): Doc {
    const { comments, line, span } = this.current;
    return this.claim(commentsAbove(comments, line, span.source, (comment) => !this.claimed.has(comment)));
  }

  /** Consumes the comment that follows the previous token on its line, and any comments aligned directly below it. */
  trailingDoc(): Doc {
    const { current, previous } = this;
    const inside = previous.comments.filter(
      (comment) => isSameText(comment, previous) && comment.endLine === previous.line,
    );
    const found = inside.filter((comment) => !this.claimed.has(comment) && comment.line === previous.line);
    for (const comment of current.comments) {
      if (!isSameText(comment, previous)) break;
      const last = found.at(-1);
      const begins = comment.line === previous.line;
      const continues =
        last !== undefined && comment.line === last.endLine + 1 && comment.column === last.column;
      const isBefore = isSameText(current, comment) && current.line <= comment.endLine;
      if (this.claimed.has(comment) || isBefore || !(begins || continues)) break;
      found.push(comment);
    }
    return this.claim(found);
  }

  /** The comments at the head of the file that no definition has claimed. */
  headDoc(): Doc {
    return this.claim(this.headComments.filter((comment) => !this.claimed.has(comment)));
  }

  private claim(comments: readonly Comment[]): Doc {
    for (const comment of comments) this.claimed.add(comment);
    return commentText(comments);
  }
}

function describe(token: Token): string {
  return token.kind === "end of file" ? "the end of the file" : JSON.stringify(token.text);
}
