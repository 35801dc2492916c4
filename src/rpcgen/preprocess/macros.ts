import type { Report } from "../report.ts";
import { Source, type Span } from "../source.ts";
import { Lexer } from "../syntax/lexer.ts";
import { isWord, type Token, type TokenKind } from "../syntax/token.ts";
import { Expansion, type ExpansionHost, type Following } from "./expansion.ts";
import { ExpressionProblem, evaluate } from "./integer-expression.ts";
import type { Limits } from "./limits.ts";
import { type Macro, macroOf } from "./macro.ts";

/** The most tokens in an expression that is folded to a number. */
const EXPRESSION_TOKENS_MAX = 200;

const EXPRESSION_STARTS: ReadonlySet<TokenKind> = new Set(["number", "character", "(", "operator"]);

/** Holds the currently defined macros, and expands their uses. */
export class Macros {
  private readonly report: Report;
  private readonly table = new Map<string, Macro>();
  private readonly limits: Limits;
  /** Whether a macro was misused, so that its expansion is unknown. */
  private isMisused = false;

  constructor(limits: Limits, report: Report) {
    this.limits = limits;
    this.report = report;
  }

  /** Whether every macro expansion so far has succeeded within the limits. */
  get isSound(): boolean {
    return !this.isMisused && this.limits.macroSteps > 0;
  }

  /** Defines a macro. As in C, this replaces an earlier definition. */
  define(macro: Macro): void {
    this.table.set(macro.origin.name, macro);
  }

  undefine(name: string): void {
    this.table.delete(name);
  }

  has(name: string): boolean {
    return this.table.has(name);
  }

  /** The macro that a token names, if any. */
  named(token: Token): Macro | undefined {
    return isWord(token) ? this.table.get(token.text) : undefined;
  }

  /** Copies all macro definitions from `other`. */
  adopt(other: Macros): void {
    for (const macro of other.table.values()) this.define(macro);
  }

  /** Expands all macros in `tokens`, without folding expressions to numbers. */
  expandAll(tokens: readonly Token[]): Token[] {
    const result: Token[] = [];
    let index = 0;
    const following: Following = {
      opens: () => tokens[index]?.kind === "(",
      next: () => tokens[index++],
    };
    for (let token = following.next(); token !== undefined; token = following.next()) {
      const macro = this.named(token);
      const expanded = macro === undefined ? [token] : this.replaced(token, macro, following);
      for (const each of expanded) result.push(each);
    }
    return result;
  }

  /**
   * Expands one use of a macro. A numeric expression is folded to one number, which keeps the macro's name
   * unless it came from arguments.
   *
   * @param use  the token that names it; the result gets its location
   * @param following  where its arguments are taken from, if it has parameters
   */
  expand(use: Token, macro: Macro, following: Following): Token[] {
    const { origin } = macro;
    const placed = this.replaced(use, macro, following);
    const number = asNumber(placed, { ...use.span, macro: origin });
    if (number === undefined) return placed;
    const isConstant = macro.parameters === undefined && macro.bodyAt === undefined;
    return [isConstant ? { ...number, constant: origin } : number];
  }

  private replaced(use: Token, { origin }: Macro, following: Following): Token[] {
    const { source, start } = use.span;
    return new Expansion(this.hostFor(use), following).run([use]).map((token): Token => {
      // Keep the source position of tokens from the macro's arguments. Only those tokens lie after the start of the
      // macro call.
      const isArgument = token.span.source === source && token.span.start > start;
      const { span, line, column } = isArgument ? token : use;
      const { kind, text, isApart } = token;
      return {
        kind,
        text,
        isApart,
        line,
        column,
        span: { ...span, macro: origin },
        comments: [],
        defines: [],
      };
    });
  }

  private hostFor(use: Token): ExpansionHost {
    return {
      named: (token) => {
        const macro = this.named(token);
        return macro?.bodyAt === undefined ? macro : { ...macro, body: macro.bodyAt(use) };
      },
      spend: (steps) => this.spend(steps, use),
      report: (message, { origin }) => {
        this.isMisused = true;
        this.report.error(message, { ...use.span, macro: origin });
      },
    };
  }

  private spend(steps: number, use: Token): boolean {
    const { limits } = this;
    if (limits.macroSteps === 0) return false;
    limits.macroSteps = Math.max(0, limits.macroSteps - steps);
    if (limits.macroSteps > 0) return true;
    this.report.error("macro expansion exceeds its size limit here", use.span);
    return false;
  }
}

/**
 * Defines a macro, like `-D name=value`.
 * @param file  the file name to show in errors
 */
export function defineByOption(
  name: string,
  value: string,
  macros: Macros,
  report: Report,
  file: string = "<command line>",
): void {
  const source = new Source(`${name} ${value}`, file);
  const [first, ...body] = new Lexer(source, report, "line").rest();
  const isName = first !== undefined && isWord(first) && first.text === name;
  if (!isName) report.error(`"${name}" cannot name a macro`, { source, start: 0, end: name.length });
  const macro = isName ? macroOf(first, body, [], report) : undefined;
  if (macro !== undefined) macros.define(macro);
}

/** Folds a constant integer expression to one number token. Returns undefined for any other tokens. */
function asNumber(tokens: readonly Token[], span: Span): Token | undefined {
  const [only] = tokens;
  if (only === undefined || !EXPRESSION_STARTS.has(only.kind) || tokens.length > EXPRESSION_TOKENS_MAX) {
    return undefined;
  }
  try {
    const value = evaluate(tokens, span, () => undefined);
    const isLiteral = tokens.length === 1 && /^[0-9xXA-Fa-f-]+$/.test(only.text);
    return { ...only, kind: "number", text: isLiteral ? only.text : value.toString() };
  } catch (error) {
    if (!(error instanceof ExpressionProblem)) throw error;
    return undefined;
  }
}
