/**
 * Evaluates C integer expressions, such as the condition of an `#if`.
 *
 * Tested in `test/rpcgen/preprocess/preprocessor.test.ts` and `test/rpcgen/preprocess/preprocessor-errors.test.ts`.
 */

import type { Span } from "../source.ts";
import { characterCode, cNumberValue, isUnsignedInC } from "../syntax/literals.ts";
import { isWord, type Token } from "../syntax/token.ts";
import { commonType, INT, type IntegerType, integerTypeNamed, typeOfLiteral } from "./integer-types.ts";

/** The maximum nesting of parentheses, unary operators and `?:`. */
const NESTING_MAX = 200;

/** The maximum width of a value. No C integer is wider, and without a limit an expression could take hours. */
const BITS_MAX = 128n;
const VALUE_MAX = 1n << BITS_MAX;

/** The integer width for `#if` conditions, which C evaluates in intmax_t and uintmax_t (C17 §6.10.1 (4)). */
const CONDITION_BITS = 64;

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

/** Thrown when an expression cannot be evaluated. */
export class ExpressionProblem extends Error {
  readonly span: Span;

  constructor(message: string, span: Span) {
    super(message);
    this.span = span;
  }
}

export interface Integer {
  readonly value: bigint;
  readonly type: IntegerType;
}

/**
 * A subexpression's value, or undefined after an error such as division by zero, which short-circuiting may discard.
 */
type Result = Integer | undefined;

/** Returns the value of a name in an expression, or undefined if it has no integer value. */
type ValueOfName = (name: Token) => bigint | undefined;

/**
 * Evaluates an integer expression as C does, but with signed numbers of up to 128 bits. Any narrowing depends
 * on the type that the value is used for.
 *
 * @param tokens  the expression, without macros
 * @param line  the expression's location, for errors that have no token to point to
 * @throws ExpressionProblem
 */
export function evaluate(tokens: readonly Token[], line: Span, valueOfName: ValueOfName): bigint {
  return evaluateWithType(tokens, line, valueOfName).value;
}

/** Like {@link evaluate}, but also returns the type of the result. */
export function evaluateWithType(tokens: readonly Token[], line: Span, valueOfName: ValueOfName): Integer {
  return new Expression(tokens, line, valueOfName, false).result();
}

/** Evaluates an `#if` condition, which has only 64-bit types and no casts. Otherwise like {@link evaluate}. */
export function holds(tokens: readonly Token[], line: Span, valueOfName: ValueOfName): boolean {
  return isTrue(new Expression(tokens, line, valueOfName, true).result());
}

class Expression {
  private readonly tokens: readonly Token[];
  private readonly line: Span;
  private readonly valueOfName: ValueOfName;
  private readonly isCondition: boolean;
  private index = 0;
  private nesting = 0;

  constructor(tokens: readonly Token[], line: Span, valueOfName: ValueOfName, isCondition: boolean) {
    this.tokens = tokens.flatMap(withoutSign);
    this.line = line;
    this.valueOfName = valueOfName;
    this.isCondition = isCondition;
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

  /** Evaluates `a ? b : c`, or an expression of higher precedence. */
  private conditional(): Result {
    const condition = this.binary(1);
    if (!this.take("?")) return condition;
    return this.nested(() => {
      const one = this.conditional();
      if (!this.take(":")) this.fail('expected ":"');
      const other = this.conditional();
      if (condition === undefined) return undefined;
      const chosen = isTrue(condition) ? one : other;
      return chosen && integer(chosen.value, commonType(one?.type ?? INT, other?.type ?? INT));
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
          const type = this.takeCast();
          if (type !== undefined) return cast(this.unary(), type);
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
        return this.nested(() => map(this.unary(), (value) => truth(value === 0n), INT));
      default:
        return this.operand(token);
    }
  }

  private operand(token: Token): Result {
    const value = this.valueOfToken(token);
    if (value !== undefined) return integer(value, this.typeOf(token, value));
    this.index -= 1;
    return this.fail(`expected a number, found ${JSON.stringify(token.text)}`);
  }

  private typeOf({ kind, text }: Token, value: bigint): IntegerType {
    if (this.isCondition)
      return { bits: CONDITION_BITS, isUnsigned: kind === "number" && isUnsignedInC(text) };
    return typeOfLiteral(kind === "number" ? text : value.toString(), value);
  }

  /** Consumes the rest of a cast to an integer type, if the preceding "(" begins one. */
  private takeCast(): IntegerType | undefined {
    let end = this.index;
    while (end < this.tokens.length && isWord(this.tokens[end]!)) end += 1;
    if (this.isCondition || this.tokens[end]?.kind !== ")") return undefined;
    const words = this.tokens.slice(this.index, end).map(({ text }) => text);
    const type = integerTypeNamed(words.join(" "));
    if (type !== undefined) this.index = end + 1;
    return type;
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

/** Splits a negative number, which the lexer reads as one token, into a minus operator and a number. */
function withoutSign(token: Token): Token[] {
  if (token.kind !== "number" || !token.text.startsWith("-")) return [token];
  return [
    { ...token, kind: "operator", text: "-" },
    { ...token, text: token.text.slice(1) },
  ];
}

function apply(operator: string, left: Result, right: Result): Result {
  // Short-circuit `&&` and `||`, so that they have a result even if the right operand cannot be evaluated.
  if (operator === "&&" && left?.value === 0n) return integer(0n, INT);
  if (operator === "||" && left !== undefined && isTrue(left)) return integer(1n, INT);
  if (left === undefined || right === undefined) return undefined;
  if (operator === "&&" || operator === "||") return integer(truth(isTrue(right)), INT);
  if (operator === "<<" || operator === ">>") return shifted(operator, left, right);
  const type = commonType(left.type, right.type);
  const one = asType(left.value, type);
  const other = asType(right.value, type);
  const comparison = compared(operator, one, other);
  if (comparison !== undefined) return integer(truth(comparison), INT);
  const value = computed(operator, one, other);
  return value === undefined ? undefined : integer(value, type);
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

/** Evaluates a shift. The type of the right operand does not affect the type of the result. */
function shifted(operator: "<<" | ">>", { value, type }: Integer, { value: count }: Integer): Result {
  if (count < 0n || count > BITS_MAX) return undefined;
  // Widen the result to 64 bits for a shift such as `1U << 40`, which C leaves undefined, to keep the intended value.
  const resultType = count >= type.bits ? { ...type, bits: 64 } : type;
  return integer(operator === "<<" ? value << count : value >> count, resultType);
}

/** Evaluates a cast. As in C, a result of a type narrower than int is promoted to int. */
function cast(operand: Result, type: IntegerType): Result {
  const narrow = type.isUnsigned ? BigInt.asUintN : BigInt.asIntN;
  return map(operand, (value) => narrow(type.bits, value), commonType(type, INT));
}

function integer(value: bigint, type: IntegerType): Result {
  const isTooLarge = !type.isUnsigned && (value > VALUE_MAX || value < -VALUE_MAX);
  return isTooLarge ? undefined : { value: asType(value, type), type };
}

function asType(value: bigint, { bits, isUnsigned }: IntegerType): bigint {
  return isUnsigned ? BigInt.asUintN(bits, value) : value;
}

function map(result: Result, change: (value: bigint) => bigint, type?: IntegerType): Result {
  return result && integer(change(result.value), type ?? result.type);
}

function isTrue({ value }: Integer): boolean {
  return value !== 0n;
}

function truth(value: boolean): bigint {
  return value ? 1n : 0n;
}
