/**
 * The C preprocessor for `.x` files, which turns source text into tokens for the parser. Start reading at `preprocess`
 * in this file.
 */
import type { Report } from "../report.ts";
import type { Source, Span } from "../source.ts";
import { Lexer } from "../syntax/lexer.ts";
import { numberProblem } from "../syntax/literals.ts";
import type { CDefine, Comment, Token } from "../syntax/token.ts";
import { Conditionals } from "./conditionals.ts";
import { Directives } from "./directives.ts";
import type { Following } from "./expansion.ts";
import type { IncludeHost } from "./includes.ts";
import type { Limits } from "./limits.ts";
import { CLines } from "./lines-for-c.ts";
import { defineByOption, Macros } from "./macros.ts";
import { locationMacros, type Pass, PREDEFINED } from "./predefined.ts";

export interface Preprocessed {
  /**
   * The tokens of the file and its includes, in reading order, ending with "end of file".
   */
  readonly tokens: readonly Token[];
  /** The comments before the file's first token or directive. */
  readonly headComments: readonly Comment[];
  /** The `%#include` lines. Their C headers may define names that the file leaves undefined. */
  readonly cHeaders: readonly Span[];
  /** The macros that are defined at the end of the file. */
  readonly macros: Macros;
}

/**
 * Preprocesses a `.x` file as rpcgen does. It follows `#include` and `#if`, and expands macros. It drops the `%` lines
 * that rpcgen copies to its C output, but records their definitions.
 * @param defines  additional macros by name, as with `-D`
 */
export function preprocess(
  source: Source,
  defines: Readonly<Record<string, string>>,
  host: IncludeHost,
  limits: Limits,
  report: Report,
  pass: Pass = "RPC_HDR",
): Preprocessed {
  return new Preprocessor(defines, host, limits, report, pass).run(source);
}

class Preprocessor {
  private readonly report: Report;
  private readonly macros: Macros;
  private readonly directives: Directives;
  private readonly cLines: CLines;
  private readonly tokens: Token[] = [];
  private headComments: readonly Comment[] | undefined;
  /** The comments and `%` definitions to attach to the next token. */
  private comments: Comment[] = [];
  private defines: CDefine[] = [];

  constructor(
    defines: Readonly<Record<string, string>>,
    host: IncludeHost,
    limits: Limits,
    report: Report,
    pass: Pass,
  ) {
    this.report = report;
    this.macros = new Macros(limits, report);
    this.cLines = new CLines(this.macros, report);
    for (const macro of locationMacros()) this.macros.define(macro);
    for (const [name, value] of Object.entries({ [pass]: "1", ...PREDEFINED })) {
      defineByOption(name, value, this.macros, report, "<built-in>");
    }
    for (const [name, value] of Object.entries(defines)) defineByOption(name, value, this.macros, report);
    this.directives = new Directives(this.macros, host, limits, report);
  }

  run(source: Source): Preprocessed {
    this.file(source);
    const { length } = source.text;
    this.deliver({
      kind: "end of file",
      text: "",
      line: source.lineAt(length),
      column: source.columnAt(length),
      isApart: true,
      span: { source, start: length, end: length },
      comments: [],
      defines: [],
    });
    const { macros } = this;
    // After a failed macro expansion, pass on only the end-of-file token, to avoid confusing follow-up syntax errors.
    const tokens = macros.isSound ? this.tokens : this.tokens.slice(-1);
    const headComments = (this.headComments ?? []).filter((comment) => !this.directives.claimed.has(comment));
    return { tokens, headComments, cHeaders: this.cLines.headers, macros };
  }

  /** Preprocesses one file, and recursively the files that it includes. `Directives` limits the depth. */
  private file(source: Source): void {
    const lexer = new Lexer(source, this.report);
    const conditionals = new Conditionals(this.report);
    while (lexer.skipBlanks()) {
      if (lexer.startsLine("%")) {
        this.lineForC(lexer, conditionals);
      } else if (lexer.startsLine("#") && !this.cLines.isInComment) {
        this.directive(lexer, conditionals);
      } else if (conditionals.isActive && !this.cLines.isInComment) {
        const token = lexer.token();
        if (token !== undefined) this.replaceMacro(token, lexer);
      } else {
        lexer.skipText();
        lexer.takeComments();
      }
    }
    this.cLines.finish();
    conditionals.finish();
    this.keepComments(lexer);
  }

  private lineForC(lexer: Lexer, conditionals: Conditionals): void {
    const line = lexer.takeLine(false);
    if (!conditionals.isActive) return;
    const define = this.cLines.read(line);
    if (define !== undefined) this.defines.push(define);
  }

  private directive(lexer: Lexer, conditionals: Conditionals): void {
    const above = this.keepComments(lexer);
    this.headComments ??= [...this.comments];
    const line = lexer.takeLine(true);
    const included = this.directives.read(line, above, conditionals);
    if (included !== undefined) this.file(included);
  }

  /** Saves the comments that the lexer has skipped for the next token, and returns them. */
  private keepComments(lexer: Lexer): readonly Comment[] {
    const comments = lexer.takeComments();
    for (const comment of comments) this.comments.push(comment);
    return comments;
  }

  private replaceMacro(token: Token, lexer: Lexer): void {
    const macro = this.macros.named(token);
    if (macro === undefined) {
      this.deliver(token);
      return;
    }
    const [first, ...others] = this.macros.expand(token, macro, argumentsIn(lexer));
    if (first === undefined) {
      for (const comment of token.comments) this.comments.push(comment);
      return;
    }
    this.deliver(this.checked({ ...first, comments: token.comments }));
    for (const other of others) this.deliver(this.checked(other));
  }

  /** Reports an invalid number that a macro expansion has produced, and replaces it with 0. */
  private checked(token: Token): Token {
    const problem = token.kind === "number" ? numberProblem(token.text) : undefined;
    if (problem === undefined) return token;
    this.report.error(problem, token.span);
    return { ...token, text: "0" };
  }

  private deliver(token: Token): void {
    // Make each `const NAME = VALUE;` visible to `%#if`, because rpcgen turns it into a macro in its C output.
    if (this.tokens.at(-3)?.kind === "const")
      this.cLines.conditionals.define(this.tokens.at(-2)!.text, token.text);
    const { comments, defines } = this;
    this.headComments ??= [...comments, ...token.comments];
    if (comments.length === 0 && defines.length === 0) {
      this.tokens.push(token);
      return;
    }
    this.tokens.push({ ...token, comments: [...comments, ...token.comments], defines });
    this.comments = [];
    this.defines = [];
  }
}

/** Returns the token stream for a macro's arguments. It ends at the next line that begins with `#` or `%`. */
function argumentsIn(lexer: Lexer): Following {
  return {
    opens: () => lexer.skipBlanks() && lexer.startsWith("("),
    next: () => {
      const isOver = !lexer.skipBlanks() || lexer.startsLine("#") || lexer.startsLine("%");
      return isOver ? undefined : lexer.argumentToken();
    },
  };
}
