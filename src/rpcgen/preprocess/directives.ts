import type { Report } from "../report.ts";
import { Source, type Span } from "../source.ts";
import { commentsAbove, commentText } from "../syntax/comment-text.ts";
import { Lexer } from "../syntax/lexer.ts";
import { unquoted } from "../syntax/literals.ts";
import { type Comment, isWord, type Token } from "../syntax/token.ts";
import type { Conditionals } from "./conditionals.ts";
import type { FoundFile, IncludeHost } from "./includes.ts";
import { ExpressionProblem, holds } from "./integer-expression.ts";
import { chargeInclude, type Limits } from "./limits.ts";
import { macroOf } from "./macro.ts";
import type { Macros } from "./macros.ts";
import { valueOfPlainName } from "./predefined.ts";

const LINE_MAX = 0x7fff_ffff;

/** The preprocessor directives that are ignored, because they matter only to C compilers. */
const IGNORED: ReadonlySet<string> = new Set(["ident", "sccs", "warning"]);

/** The directive being processed. */
interface DirectiveLine {
  readonly line: Span;
  /** `#` and the name of the directive. */
  readonly head: Span;
  readonly name: string;
  /** The lexer for the rest of the line after the directive's name. */
  readonly lexer: Lexer;
  readonly commentsAbove: readonly Comment[];
}

/** Executes preprocessor directives. */
export class Directives {
  private readonly macros: Macros;
  private readonly host: IncludeHost;
  private readonly report: Report;
  private readonly limits: Limits;
  /** The comments that document a `#define`, and so are not part of the file's header comment. */
  readonly claimed: Set<Comment> = new Set();
  /** The contents of the files with `#pragma once`. As in GNU C, a file is recognised under any path. */
  private readonly readOnce = new Set<string>();
  private isOverLimit = false;

  constructor(macros: Macros, host: IncludeHost, limits: Limits, report: Report) {
    this.macros = macros;
    this.host = host;
    this.limits = limits;
    this.report = report;
  }

  /**
   * Executes one directive.
   * @param line  the whole line, from its `#`
   * @param comments  the comments before the line
   * @returns the file to read next, if the directive includes a file
   */
  read(line: Span, comments: readonly Comment[], conditionals: Conditionals): Source | undefined {
    const { source, start } = line;
    const lexer = new Lexer(source, this.report, "line", { ...line, start: start + 1 });
    const first = lexer.skipBlanks() ? lexer.token() : undefined;
    if (first === undefined) return undefined;
    const head = { source, start, end: first.span.end };
    const above = commentsAbove(comments, source.lineAt(start), source);
    const directive = { line, head, name: first.text, lexer, commentsAbove: above };
    if (this.conditional(directive, conditionals) || !conditionals.isActive) return undefined;
    if (first.kind === "number") this.lineMarker(directive, first);
    else return this.command(directive);
    return undefined;
  }

  /** Handles a conditional directive, even in a skipped block. Returns false for any other directive. */
  private conditional(directive: DirectiveLine, conditionals: Conditionals): boolean {
    const { name, head } = directive;
    switch (name) {
      case "if":
      case "ifdef":
      case "ifndef":
        if (conditionals.isActive)
          this.beyondRfc(head, "remove the directives and keep the lines that you need");
        conditionals.begin(head, () =>
          name === "if" ? this.condition(directive) : this.isDefined(directive) === (name === "ifdef"),
        );
        return true;
      case "elif":
        conditionals.elseIf(head, () => this.condition(directive));
        return true;
      case "else":
        conditionals.otherwise(head);
        return true;
      case "endif":
        conditionals.end(head);
        return true;
      default:
        return false;
    }
  }

  private command(directive: DirectiveLine): Source | undefined {
    const { name, head, lexer } = directive;
    switch (name) {
      case "define":
        this.define(directive);
        return undefined;
      case "undef": {
        const macro = this.macroName(directive);
        if (macro !== undefined) this.macros.undefine(macro.text);
        this.beyondRfc(head, "remove this line");
        return undefined;
      }
      case "include":
      case "include_next":
        this.beyondRfc(head, "write the definitions of that file here");
        return this.include(directive);
      case "line": {
        const [first] = this.macros.expandAll(lexer.rest());
        this.lineMarker(directive, first);
        return undefined;
      }
      case "error":
        this.report.error(`#error ${textBehind(directive)}`.trimEnd(), head);
        return undefined;
      case "pragma":
        if (/^once\b/.test(textBehind(directive))) this.readOnce.add(head.source.text);
        this.beyondRfc(head, "remove this line");
        return undefined;
      default:
        if (IGNORED.has(name)) this.beyondRfc(head, "remove this line");
        else this.report.error(`unknown directive #${name}`, head);
        return undefined;
    }
  }

  private define(directive: DirectiveLine): void {
    const { lexer, head } = directive;
    const name = this.macroName(directive);
    if (name === undefined) return;
    const body = lexer.rest();
    const comments = [...body.flatMap((token) => token.comments), ...lexer.takeComments()];
    const doc = commentText([...directive.commentsAbove, ...comments]);
    for (const comment of directive.commentsAbove) this.claimed.add(comment);
    const macro = macroOf(name, body, doc, this.report);
    if (macro !== undefined) this.macros.define(macro);
    const [only, ...others] = body;
    const isNumber = only?.kind === "number" && others.length === 0;
    const instead = isNumber
      ? `write "const ${name.text} = ${only.text};"`
      : "replace the macro with its expansion";
    this.beyondRfc(head, instead);
  }

  private macroName({ lexer, head }: DirectiveLine): Token | undefined {
    const name = lexer.skipBlanks() ? lexer.token() : undefined;
    if (name !== undefined && isWord(name) && name.text !== "defined") return name;
    this.report.error(`${headText(head)} needs the name of a macro`, name?.span ?? head);
    return undefined;
  }

  private isDefined(directive: DirectiveLine): boolean {
    const name = this.macroName(directive);
    return name !== undefined && this.macros.has(name.text);
  }

  /** Evaluates the condition of `#if` or `#elif`. An invalid one is reported, and counts as false. */
  private condition({ lexer, head, line }: DirectiveLine): boolean {
    const found = this.report.diagnostics.length;
    try {
      const tokens = this.macros.expandAll(this.withoutDefined(lexer.rest()));
      if (this.report.diagnostics.length > found) return false;
      const valueOfName = ({ text }: Token): bigint => valueOfPlainName(text, this.macros.has(text));
      return holds(tokens, { ...line, start: head.end }, valueOfName);
    } catch (error) {
      if (!(error instanceof ExpressionProblem)) throw error;
      this.report.error(error.message, error.span);
      return false;
    }
  }

  /** Replaces each `defined NAME` and `defined(NAME)` with 1 or 0. */
  private withoutDefined(tokens: readonly Token[]): Token[] {
    const result: Token[] = [];
    for (let index = 0; index < tokens.length; index++) {
      const token = tokens[index]!;
      if (token.text !== "defined") {
        result.push(token);
        continue;
      }
      const isEnclosed = tokens[index + 1]?.kind === "(";
      const name = tokens[index + (isEnclosed ? 2 : 1)];
      if (name === undefined || !isWord(name) || (isEnclosed && tokens[index + 3]?.kind !== ")")) {
        throw new ExpressionProblem('"defined" needs the name of a macro', name?.span ?? token.span);
      }
      result.push({ ...token, kind: "number", text: this.macros.has(name.text) ? "1" : "0" });
      index += isEnclosed ? 3 : 1;
    }
    return result;
  }

  private include(directive: DirectiveLine): Source | undefined {
    const { line, head, lexer } = directive;
    const written = textBehind(directive);
    const text = /^["<]/.test(written) ? written : this.textOfMacros(lexer);
    const [quoted, inQuotes, inBrackets] = /^(?:"([^"]+)"|<([^>]+)>)/.exec(text) ?? [];
    const name = inQuotes ?? inBrackets;
    if (quoted === undefined || name === undefined) {
      this.report.error('#include needs "FILE" or <FILE>', head);
      return undefined;
    }
    const { source } = line;
    const shown = text === written ? quoted : written;
    const start = source.text.indexOf(shown, head.end);
    const span = { source, start, end: start + shown.length };
    const isNext = directive.name === "include_next";
    const found = this.host.find({ name, isQuoted: inQuotes !== undefined, isNext, from: source });
    if (!("text" in found)) {
      this.report.error(notFound(quoted, name, found), span);
      return undefined;
    }
    return this.opened(found, span);
  }

  /** Expands macros used as a file name. */
  private textOfMacros(lexer: Lexer): string {
    const tokens = this.macros.expandAll(lexer.rest());
    return tokens.map(({ text }) => text).join("");
  }

  /**
   * Returns an included file's source, or undefined if it is skipped by `#pragma once`, exceeds a limit, or is imported
   * as a separate module.
   */
  private opened({ path, text }: FoundFile, span: Span): Source | undefined {
    if (this.readOnce.has(text)) return undefined;
    const source = new Source(text, path, span);
    const problem = this.isOverLimit ? undefined : chargeInclude(source, this.limits);
    if (problem !== undefined) {
      this.report.only(problem.message, problem.span);
      this.isOverLimit = true;
    }
    if (this.isOverLimit) return undefined;
    const macros = this.host.imported(source);
    if (macros === undefined) return source;
    this.macros.adopt(macros);
    return undefined;
  }

  /** Handles `#line 12 "file"`, and the form `# 12 "file"` that preprocessors write. */
  private lineMarker(directive: DirectiveLine, number: Token | undefined): void {
    const { line, head } = directive;
    this.beyondRfc(head, "remove this line");
    const value = number?.kind === "number" && /^[0-9]{1,10}$/.test(number.text) ? Number(number.text) : 0;
    if (value < 1 || value > LINE_MAX) {
      this.report.error("expected a line number", number?.span ?? head);
      return;
    }
    const file = /"[^"]*"/.exec(textBehind(directive));
    line.source.renumber(line.end, value, file === null ? undefined : unquoted(file[0]));
  }

  private beyondRfc(head: Span, instead: string): void {
    this.report.beyondRfc(`there is no preprocessor in RFC 4506 §6: ${instead}`, head);
  }
}

function notFound(quoted: string, name: string, tried: readonly string[]): string {
  const elsewhere = name.startsWith("/") ? "" : "; use -I to search other directories";
  const where =
    tried.length === 0
      ? "use -I to name a directory to search"
      : `there is no ${tried.join(" and no ")}${elsewhere}`;
  const hint = quoted.startsWith("<")
    ? '; for a C header, write "%#include" and pass -D NAME=VALUE for each name that you use'
    : "";
  return `cannot find ${quoted}: ${where}${hint}`;
}

function headText({ source, start, end }: Span): string {
  return source.text.slice(start, end);
}

function textBehind({ line, head }: DirectiveLine): string {
  return line.source.text.slice(head.end, line.end).trim();
}
