import { Report } from "../report.ts";
import type { Span } from "../source.ts";
import { Lexer } from "../syntax/lexer.ts";
import { CBranch, type CDefine, isWord } from "../syntax/token.ts";
import { CConditionals } from "./c-conditionals.ts";
import type { Macros } from "./macros.ts";

const DEFINE = /^%\s*#\s*define\s/;
/** Matches a `%` line with a simple C typedef, such as `%typedef unsigned int count;`. */
const TYPEDEF = /^%\s*typedef\s[\w\s]+;\s*$/;
const INCLUDE = /^%\s*#\s*include\s/;
/**
 * Matches C strings, characters and comments. For a comment that continues past the line, it matches only the opener.
 */
const OPAQUE = /"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'|\/\/.*|\/\*(?:[\s\S]*?\*\/)?/g;

/** Interprets the lines that begin with `%`, which rpcgen copies to its C output. */
export class CLines {
  /** The `%#include` lines. */
  readonly headers: Span[] = [];
  readonly conditionals: CConditionals;
  private readonly macros: Macros;
  private readonly report: Report;
  private last: Span | undefined;
  /** The line on which a C comment that is still open began. */
  private openComment: Span | undefined;

  constructor(macros: Macros, report: Report) {
    this.conditionals = new CConditionals(macros);
    this.macros = macros;
    this.report = report;
  }

  /** Whether the next line is inside a C comment, where definitions do not count. */
  get isInComment(): boolean {
    return this.openComment !== undefined;
  }

  /** Reports a C comment that is still open at the end of a file. */
  finish(): void {
    if (this.openComment === undefined) return;
    this.report.error('this comment is not closed in a line that begins with "%"', this.openComment);
    this.openComment = undefined;
  }

  /** Reads one `%` line. Returns its definition if it is `%#define NAME …` or `%typedef … NAME;`. */
  read(line: Span): CDefine | undefined {
    const text = line.source.text.slice(line.start, line.end);
    this.reportExtension(line);
    const isComment = this.isInComment;
    this.followComments(line, text);
    if (isComment) return undefined;
    if (INCLUDE.test(text)) this.headers.push(line);
    this.conditionals.read(line, text);
    const { branch } = this.conditionals;
    if (branch === CBranch.SKIPPED) return undefined;
    const isType = TYPEDEF.test(text);
    if (!isType && !DEFINE.test(text)) return undefined;
    // Errors in this line are discarded, because they are for the C compiler to report.
    const lexer = new Lexer(line.source, new Report(), "line", { ...line, start: line.start + 1 });
    if (isType) {
      const body = lexer.rest().slice(1, -1);
      const name = body.pop();
      return name && { isType, branch, name, body, comments: [] };
    }
    const [, , name, ...body] = lexer.rest();
    if (name === undefined || !isWord(name)) return undefined;
    const hasParameters = body[0]?.kind === "(" && !body[0].isApart;
    if (hasParameters) return undefined;
    const comments = [...body.flatMap((token) => token.comments), ...lexer.takeComments()];
    // Expand macros, because rpcgen's preprocessor also processes `%` lines.
    return { isType, branch, name, body: this.macros.expandAll(body), comments };
  }

  private followComments(line: Span, text: string): void {
    const start = this.isInComment ? text.indexOf("*/") + "*/".length : 0;
    const isOver = !this.isInComment || text.includes("*/");
    if (isOver) this.openComment = opensComment(text.slice(start)) ? line : undefined;
  }

  /** Reports `%` lines as an extension to the RFC, once for each run of consecutive lines. */
  private reportExtension(line: Span): void {
    const { source } = line;
    const isFirst =
      this.last?.source !== source || source.lineAt(this.last.end) + 1 < source.lineAt(line.start);
    this.last = line;
    if (!isFirst) return;
    this.report.beyondRfc('a line that begins with "%" is for rpcgen (not in RFC 4506 §6): remove it', line);
  }
}

/** Whether a comment begins in a line of C and continues after it. */
function opensComment(text: string): boolean {
  for (const [part] of text.matchAll(OPAQUE)) if (part === "/*") return true;
  return false;
}
