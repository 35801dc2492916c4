import type { Report } from "../report.ts";
import type { Source, Span } from "../source.ts";
import { numberProblem, numberValue } from "./literals.ts";
import { type CDefine, type Comment, isKeyword, isPunctuation, type Token, type TokenKind } from "./token.ts";

const WHITE_SPACE = /[ \t\r\n\f\v]+/y;
/** Matches a backslash line continuation. As in GNU C, whitespace may follow the backslash. */
const SPLICE = /\\[ \t]*\r?\n/y;
const LINE_COMMENT = /\/\/(?:\\[ \t]*\r?\n|[^\n])*/y;
const SPLICED = /\\[ \t]*\r?$/;
const SPLICES = /\\[ \t]*\r?\n/g;
/** Matches an identifier or keyword, which may contain line continuations. */
const WORD = /[A-Za-z_][A-Za-z0-9_]*(?:(?:\\[ \t]*\r?\n)+[A-Za-z0-9_]+)*/y;
/** Matches a number together with any letters after it, so that `12ab` is one invalid token instead of two tokens. */
const NUMBER_LIKE = /-?[0-9][A-Za-z0-9_]*(?:(?:\\[ \t]*\r?\n)+[A-Za-z0-9_]+)*/y;
/** Matches a preprocessor operator, trying the longest first, or any single character. */
const OPERATOR = /\.\.\.|##|<<|>>|<=|>=|==|!=|&&|\|\||./suy;

/** Matches a run of characters that cannot start a comment or end the line. */
const PLAIN = /[^\n/]+/y;

const NO_SPLICE = 'a "\\" is not allowed at the end of a line (RFC 4506 §6.2): remove it';

const NO_DEFINES: readonly CDefine[] = [];

/** "text" is for ordinary `.x` source. "line" is for a preprocessor line, in which any character is a valid token. */
export type LexerMode = "text" | "line";

/**
 * Splits source text into tokens (RFC 4506 §6.2), one at a time. It exposes line boundaries to the preprocessor, but
 * does not interpret directives. It reports and skips invalid characters.
 */
export class Lexer {
  readonly source: Source;
  private readonly text: string;
  private readonly report: Report;
  private mode: LexerMode;
  private readonly end: number;
  private offset: number;
  /** The offset at which the last token ended, used to tell whether the next token follows without a space. */
  private tokenEnd = -1;
  private comments: Comment[] = [];
  /** Whether an invalid token was reported since the last valid one. */
  private followsError = false;

  constructor(source: Source, report: Report, mode: LexerMode = "text", range?: Span) {
    this.source = source;
    this.text = source.text;
    this.report = report;
    this.mode = mode;
    this.end = range?.end ?? source.text.length;
    this.offset = range?.start ?? 0;
    // Skip a byte order mark.
    if (this.offset === 0 && this.text.startsWith("\uFEFF")) this.offset = 1;
  }

  /** Goes to the next token, and keeps the comments before it. @returns false at the end of the text */
  skipBlanks(): boolean {
    while (this.offset < this.end) {
      const isBlank = this.take(WHITE_SPACE) !== undefined || this.comment() || this.splice();
      if (!isBlank) return true;
    }
    return false;
  }

  /** Whether `mark` is next, and nothing but blanks before it on its line. */
  startsLine(mark: string): boolean {
    return this.text.startsWith(mark, this.offset) && this.isAtLineStart();
  }

  startsWith(text: string): boolean {
    return this.text.startsWith(text, this.offset) && this.offset < this.end;
  }

  /** Removes and returns the comments since the last token, so that the next token does not receive them. */
  takeComments(): Comment[] {
    const { comments } = this;
    this.comments = [];
    return comments;
  }

  /** Reads the token at the current offset. Returns undefined after reporting and skipping invalid input. */
  token(): Token | undefined {
    const word = this.take(WORD);
    if (word !== undefined) return this.word(this.unspliced(word), word.length);
    const number = this.take(NUMBER_LIKE);
    if (number !== undefined) return this.number(this.unspliced(number), number.length);
    const mark = this.text.charAt(this.offset);
    if (mark === '"' || mark === "'") return this.quoted(mark);
    return this.mark();
  }

  /** Reads a token of a macro argument, in which any character is valid. */
  argumentToken(): Token | undefined {
    const { mode } = this;
    this.mode = "line";
    const token = this.token();
    this.mode = mode;
    return token;
  }

  /** All tokens up to the end, for a line of the preprocessor. */
  rest(): Token[] {
    const tokens: Token[] = [];
    while (this.skipBlanks()) {
      const token = this.token();
      if (token !== undefined) tokens.push(token);
    }
    return tokens;
  }

  /**
   * Consumes the rest of the line, including backslash continuations.
   * @param withComments  whether a block comment that spans lines also extends the line
   */
  takeLine(withComments: boolean): Span {
    const { text, end } = this;
    const start = this.offset;
    let at = start;
    let isInComment = !withComments;
    while (at < end) {
      const character = text[at];
      if (character === "\n" && !SPLICED.test(text.slice(text.lastIndexOf("\n", at - 1) + 1, at))) break;
      const opens = character === "/" && !isInComment ? text[at + 1] : undefined;
      if (opens === "*") at = this.commentEnd(at) ?? end;
      else at += 1;
      if (opens === "/") isInComment = true;
    }
    this.offset = at;
    return { source: this.source, start, end: at };
  }

  /** Skips to the end of the line or the next comment, whichever comes first. */
  skipText(): void {
    do {
      this.offset += 1;
      this.take(PLAIN);
    } while (this.startsWith("/") && !this.startsWith("/*") && !this.startsWith("//"));
  }

  /** The offset just past the comment that begins at `start`; undefined if it has no end. */
  private commentEnd(start: number): number | undefined {
    const found = this.text.indexOf("*/", start + 2);
    return found === -1 || found + 2 > this.end ? undefined : found + 2;
  }

  private comment(): boolean {
    const start = this.offset;
    if (this.text.startsWith("/*", start)) {
      const end = this.commentEnd(start);
      if (end === undefined) {
        this.offset += 2;
        // Report the unclosed comment and skip the rest of the input, which may all be comment text.
        this.report.error("this comment is not closed", this.before(2));
        this.offset = this.end;
        return true;
      }
      this.offset = end;
    } else if (this.take(LINE_COMMENT) !== undefined) {
      this.beyondRfc('a comment must be enclosed in "/*" and "*/" (RFC 4506 §6.2)', this.offset - start);
    } else {
      return false;
    }
    this.comments.push({
      text: this.text.slice(start, this.offset),
      line: this.source.lineAt(start),
      column: this.source.columnAt(start),
      endLine: this.source.lineAt(this.offset),
      span: { source: this.source, start, end: this.offset },
    });
    return true;
  }

  private splice(): boolean {
    const start = this.offset;
    if (this.take(SPLICE) === undefined) return false;
    if (this.tokenEnd === start) this.tokenEnd = this.offset;
    this.beyondRfc(NO_SPLICE, this.offset - start);
    return true;
  }

  /** Removes backslash line continuations from a token's text. */
  private unspliced(written: string): string {
    if (!written.includes("\\")) return written;
    this.beyondRfc(NO_SPLICE, written.length);
    return written.replace(SPLICES, "");
  }

  /** Creates a keyword or identifier token. `length` is its length in the source, including line continuations. */
  private word(text: string, length: number): Token {
    if (text.startsWith("_")) {
      this.beyondRfc("a name must begin with a letter (RFC 4506 §6.2): choose another one", length);
    }
    return this.made(isKeyword(text) ? text : "identifier", text, length);
  }

  private number(text: string, length: number): Token {
    const problem = this.mode === "text" ? numberProblem(text) : undefined;
    if (problem !== undefined) {
      this.error(problem, length);
      return this.made("number", "0", length);
    }
    if (text.startsWith("-0")) {
      const message = `only a decimal number can have a "-" (RFC 4506 §6.2): write ${numberValue(text)}`;
      this.beyondRfc(message, length);
    } else if (text.startsWith("0X")) {
      const message = `a hexadecimal number must begin with "0x" (RFC 4506 §6.2): write 0x${text.slice(2)}`;
      this.beyondRfc(message, length);
    }
    return this.made("number", text, length);
  }

  private quoted(mark: '"' | "'"): Token | undefined {
    const start = this.offset;
    let at = start + 1;
    while (at < this.end && this.text[at] !== mark && this.text[at] !== "\n") {
      at += this.lengthAt(at);
    }
    if (at >= this.end || this.text[at] !== mark) {
      this.offset += 1;
      if (this.mode === "line") return this.made("operator", mark);
      // Report the unclosed literal. That marks the file as incomplete, as the next tokens may belong to the literal.
      this.report.error(
        `this ${mark === '"' ? "string" : "character"} is not closed on its line`,
        this.before(1),
      );
      return undefined;
    }
    this.offset = at + 1;
    return this.made(mark === '"' ? "text" : "character", this.text.slice(start, this.offset));
  }

  /** The length of a quoted character or escape sequence. */
  private lengthAt(offset: number): number {
    if (this.text[offset] !== "\\") return 1;
    SPLICE.lastIndex = offset;
    return SPLICE.exec(this.text)?.[0].length ?? 2;
  }

  private mark(): Token | undefined {
    if (this.startsWith("::")) {
      this.offset += 2;
      return this.made("::", "::");
    }
    if (this.mode === "line") {
      const operator = this.take(OPERATOR) ?? "";
      return this.made(isPunctuation(operator) ? operator : "operator", operator);
    }
    const mark = this.text.charAt(this.offset);
    if (!isPunctuation(mark)) return this.unexpected();
    this.offset += 1;
    return this.made(mark, mark);
  }

  private unexpected(): undefined {
    const character = String.fromCodePoint(this.text.codePointAt(this.offset)!);
    this.offset += character.length;
    const isBlank = /\s/.test(character);
    const code = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
    const problem = isBlank
      ? `U+${code} looks like a space but is not allowed here`
      : `unexpected character ${JSON.stringify(character)}`;
    this.error(problem, character.length);
    this.followsError = true;
    return undefined;
  }

  private take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.offset;
    const found = pattern.exec(this.text);
    if (found === null) return undefined;
    this.offset = pattern.lastIndex;
    return found[0];
  }

  private isAtLineStart(): boolean {
    for (let at = this.offset - 1; at >= 0; at--) {
      const character = this.text[at];
      if (character === "\n") return true;
      if (character !== " " && character !== "\t" && character !== "\uFEFF") return false;
    }
    return true;
  }

  /** Creates a token that ends at the current offset. */
  private made(kind: TokenKind, text: string, length = text.length): Token {
    const start = this.offset - length;
    const isApart = start !== this.tokenEnd;
    this.tokenEnd = this.offset;
    const token = {
      kind,
      text,
      isApart,
      line: this.source.lineAt(start),
      column: this.source.columnAt(start),
      span: { source: this.source, start, end: this.offset },
      comments: this.takeComments(),
      defines: NO_DEFINES,
    };
    if (!this.followsError) return token;
    this.followsError = false;
    return { ...token, followsError: true };
  }

  /** Reports an error in the last `length` characters that were read. */
  private error(message: string, length: number): void {
    this.report.mistake(message, this.before(length));
  }

  /** Reports an extension to the RFCs, except inside a directive, which is reported as a whole. */
  private beyondRfc(message: string, length: number): void {
    if (this.mode === "line") return;
    this.report.beyondRfc(message, this.before(length));
  }

  /** Returns the span of the last `length` characters that were read. */
  private before(length: number): Span {
    return { source: this.source, start: this.offset - length, end: this.offset };
  }
}
