import { ExpressionProblem, evaluateWithType, type Integer } from "../preprocess/integer-expression.ts";
import type { CDefinition } from "../syntax/ast.ts";
import type { Token } from "../syntax/token.ts";

/** The most tokens that expansion may add to a macro. Each definition could otherwise double the length. */
const TOKENS_MAX = 1_000;

/** The numeric macros of a C header. C substitutes their tokens: after `#define A 1+2`, `A*4` is 9. */
export class CConstants {
  /**
   * The replacement of each macro, by name: its tokens, or a single literal if that means the same in any expression.
   */
  private readonly replacements = new Map<string, readonly Token[] | string>();

  defineLiteral(name: string, literal: string): void {
    this.replacements.set(name, literal);
  }

  /**
   * Evaluates a macro and remembers it for later definitions.
   * @returns undefined if the macro is not an integer expression
   */
  define({ name, body }: CDefinition, valueOfName: (name: Token) => bigint | undefined): bigint | undefined {
    const tokens = this.expand(body);
    try {
      const result = evaluateWithType(tokens, name.span, valueOfName);
      this.replacements.set(name.text, isOneOperand(tokens) ? literalOf(result) : tokens);
      return result.value;
    } catch (error) {
      if (!(error instanceof ExpressionProblem)) throw error;
      return undefined;
    }
  }

  /** Replaces the known macros. Returns no tokens, and thus no valid expression, if the result is too long. */
  expand(body: readonly Token[]): Token[] {
    const tokens: Token[] = [];
    for (const token of body) {
      const replacement = this.replacements.get(token.text) ?? [token];
      if (typeof replacement === "string") tokens.push({ ...token, kind: "number", text: replacement });
      else for (const part of replacement) tokens.push(part);
      if (tokens.length > body.length + TOKENS_MAX) return [];
    }
    return tokens;
  }
}

/** Whether an expression is a single token, or is enclosed in one pair of parentheses. */
function isOneOperand(tokens: readonly Token[]): boolean {
  let depth = 0;
  for (const { kind } of tokens.slice(0, -1)) {
    if (kind === "(") depth += 1;
    if (kind === ")") depth -= 1;
    if (depth === 0) return false;
  }
  return true;
}

function literalOf({ value, type }: Integer): string {
  return `${value}${type.isUnsigned ? "U" : ""}${type.bits === 64 ? "L" : ""}`;
}
