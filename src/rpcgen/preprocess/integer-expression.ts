import type { Span } from "../source.ts";
import { characterCode, cNumberValue, isUnsignedInC } from "../syntax/literals.ts";
import { isWord, type Token } from "../syntax/token.ts";

/** The maximum nesting of parentheses, unary operators and `?:`. */
const NESTING_MAX = 200;

/** No number of C is larger, and without a limit a line could compute for hours. */
const BITS_MAX = 128n;
const VALUE_MAX = 1n << BITS_MAX;

/** The preprocessor has one unsigned type, uintmax_t (C17 §6.10.1 (4)). */
const UNSIGNED_BITS = 64;

/** The precedence of binary operators, as in C. */
const PRECEDENCE: ReadonlyMap<string, number> = new Map([
  ["||", 1],
  ["&&", 2],
  ["|", 3],
  ["^", 4],
  ["&", 5],
  ["==", 6],
  ["!=", 6],
  ["<", 7],
  [">", 7],
  ["<=", 7],
  [">=", 7],
  ["<<", 8],
  [">>", 8],
  ["+", 9],
  ["-", 9],
  ["*", 10],
  ["/", 10],
  ["%", 10],
]);

/** What keeps an expression from having a value, and where. */
export class ExpressionProblem extends Error {
  readonly span: Span;

  constructor(message: string, span: Span) {
    super(message);
    this.span = span;
  }
}

interface Integer {
  readonly value: bigint;
  readonly isUnsigned: boolean;
}

/** Undefined where there is no number, such as in a division by zero, which may not matter. */
type Result = Integer | undefined;

/** What a name stands for; undefined: nothing that could be computed with. */
type ValueOfName = (name: Token) => bigint | undefined;

/**
 * Evaluates an integer expression as C does, but with signed numbers of up to 128 bits. Any narrowing depends
 * on the type that the value is used for.
 *
 * @param tokens  the expression, without macros
 * @param line  where it stands, for what is missing at its end
 * @throws ExpressionProblem
 */
export function evaluate(tokens: readonly Token[], line: Span, valueOfName: ValueOfName): bigint {
  return new Expression(tokens, line, valueOfName, false).result().value;
}

/** Evaluates an `#if` condition, in which `-1 > 0u` is true. Otherwise like {@link evaluate}. */
export function holds(tokens: readonly Token[], line: Span, valueOfName: ValueOfName): boolean {
  return isTrue(new Expression(tokens, line, valueOfName, true).result());
}

class Expression {
  private readonly tokens: readonly Token[];
  private readonly line: Span;
  private readonly valueOfName: ValueOfName;
  private readonly hasUnsigned: boolean;
  private index = 0;
  private nesting = 0;

  constructor(tokens: readonly Token[], line: Span, valueOfName: ValueOfName, hasUnsigned: boolean) {
    this.tokens = tokens.flatMap(withoutSign);
    this.line = line;
    this.valueOfName = valueOfName;
    this.hasUnsigned = hasUnsigned;
  }

  result(): Integer {
    const value = this.conditional();
    if (this.current !== undefined) this.fail(`unexpected ${JSON.stringify(this.current.text)}`);
    if (value === undefined)
      throw new ExpressionProblem("this expression divides by zero or overflows", this.line);
    return value;
  }

  private get current(): Token | undefined {
    return this.tokens[this.index];
  }

  /** a ? b : c, or what binds tighter. */
  private conditional(): Result {
    const condition = this.binary(1);
    if (!this.take("?")) return condition;
    return this.nested(() => {
      const one = this.conditional();
      if (!this.take(":")) this.fail('expected ":"');
      const other = this.conditional();
      if (condition === undefined) return undefined;
      const chosen = isTrue(condition) ? one : other;
      return chosen && integer(chosen.value, one?.isUnsigned === true || other?.isUnsigned === true);
    });
  }

  /** A binary expression whose operators have at least this precedence. */
  private binary(precedenceMin: number): Result {
    let left = this.unary();
    for (;;) {
      const operator = this.current?.text ?? "";
      const precedence = PRECEDENCE.get(operator);
      if (precedence === undefined || precedence < precedenceMin) return left;
      this.index += 1;
      left = apply(operator, left, this.binary(precedence + 1));
    }
  }

  private unary(): Result {
    const token = this.current;
    if (token === undefined) return this.fail("expected a number");
    this.index += 1;
    switch (token.text) {
      case "(":
        return this.nested(() => {
          const value = this.conditional();
          if (!this.take(")")) this.fail('expected ")"');
          return value;
        });
      case "+":
        return this.nested(() => this.unary());
      case "-":
        return this.nested(() => map(this.unary(), (value) => -value));
      case "~":
        return this.nested(() => map(this.unary(), (value) => ~value));
      case "!":
        return this.nested(() => map(this.unary(), (value) => truth(value === 0n), false));
      default:
        return this.operand(token);
    }
  }

  private operand(token: Token): Result {
    const value = this.valueOfToken(token);
    const isUnsigned = this.hasUnsigned && token.kind === "number" && isUnsignedInC(token.text);
    if (value !== undefined) return integer(value, isUnsigned);
    this.index -= 1;
    return this.fail(`expected a number, found ${JSON.stringify(token.text)}`);
  }

  private valueOfToken(token: Token): bigint | undefined {
    if (token.kind === "number") return cNumberValue(token.text);
    if (token.kind === "character") {
      const code = characterCode(token.text);
      return code === undefined ? undefined : BigInt(code);
    }
    return isWord(token) ? this.valueOfName(token) : undefined;
  }

  private nested<T>(body: () => T): T {
    this.nesting += 1;
    if (this.nesting > NESTING_MAX) this.fail("this expression is nested too deep");
    const result = body();
    this.nesting -= 1;
    return result;
  }

  private take(text: string): boolean {
    if (this.current?.text !== text) return false;
    this.index += 1;
    return true;
  }

  private fail(message: string): never {
    const { source, end } = this.line;
    throw new ExpressionProblem(message, this.current?.span ?? { source, start: end, end });
  }
}

/** The lexer takes a sign for a part of the number after it; here it is an operator. */
function withoutSign(token: Token): Token[] {
  if (token.kind !== "number" || !token.text.startsWith("-")) return [token];
  return [
    { ...token, kind: "operator", text: "-" },
    { ...token, text: token.text.slice(1) },
  ];
}

function apply(operator: string, left: Result, right: Result): Result {
  // These two operators short-circuit.
  if (operator === "&&" && left?.value === 0n) return integer(0n, false);
  if (operator === "||" && left !== undefined && isTrue(left)) return integer(1n, false);
  if (left === undefined || right === undefined) return undefined;
  if (operator === "&&" || operator === "||") return integer(truth(isTrue(right)), false);
  if (operator === "<<" || operator === ">>") return shifted(operator, left, right);
  const isUnsigned = left.isUnsigned || right.isUnsigned;
  const one = asType(left.value, isUnsigned);
  const other = asType(right.value, isUnsigned);
  const comparison = compared(operator, one, other);
  if (comparison !== undefined) return integer(truth(comparison), false);
  const value = computed(operator, one, other);
  return value === undefined ? undefined : integer(value, isUnsigned);
}

function compared(operator: string, left: bigint, right: bigint): boolean | undefined {
  switch (operator) {
    case "==":
      return left === right;
    case "!=":
      return left !== right;
    case "<":
      return left < right;
    case ">":
      return left > right;
    case "<=":
      return left <= right;
    case ">=":
      return left >= right;
    default:
      return undefined;
  }
}

function computed(operator: string, left: bigint, right: bigint): bigint | undefined {
  switch (operator) {
    case "|":
      return left | right;
    case "^":
      return left ^ right;
    case "&":
      return left & right;
    case "+":
      return left + right;
    case "-":
      return left - right;
    case "*":
      return left * right;
    case "/":
      return right === 0n ? undefined : left / right;
    default:
      return right === 0n ? undefined : left % right;
  }
}

/** The type is that of the left side alone. */
function shifted(operator: "<<" | ">>", { value, isUnsigned }: Integer, { value: count }: Integer): Result {
  if (count < 0n || count > BITS_MAX) return undefined;
  return integer(operator === "<<" ? value << count : value >> count, isUnsigned);
}

function integer(value: bigint, isUnsigned: boolean): Result {
  const isTooLarge = !isUnsigned && (value > VALUE_MAX || value < -VALUE_MAX);
  return isTooLarge ? undefined : { value: asType(value, isUnsigned), isUnsigned };
}

function asType(value: bigint, isUnsigned: boolean): bigint {
  return isUnsigned ? BigInt.asUintN(UNSIGNED_BITS, value) : value;
}

function map(result: Result, change: (value: bigint) => bigint, isUnsigned = result?.isUnsigned): Result {
  return result && integer(change(result.value), isUnsigned === true);
}

function isTrue({ value }: Integer): boolean {
  return value !== 0n;
}

function truth(value: boolean): bigint {
  return value ? 1n : 0n;
}
