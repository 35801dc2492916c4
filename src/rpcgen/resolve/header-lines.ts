import { parse } from "../parse/parser.ts";
import { ExpressionProblem, evaluate } from "../preprocess/integer-expression.ts";
import { Report } from "../report.ts";
import { Source } from "../source.ts";
import type { CDefinition } from "../syntax/ast.ts";
import { Lexer } from "../syntax/lexer.ts";
import type { Token } from "../syntax/token.ts";
import type { Entry } from "./scope.ts";
import { scalar } from "./type-resolver.ts";

/** A type's C encoding routine, which may be defined as that of another type. */
const ROUTINE = /^xdr_(\w+)$/;

type Look = (name: string) => Entry | undefined;

/**
 * Resolves a name that only lines for C define, and that is not a constant of the file:
 *
 * - `%#define count u_int` and `%typedef u_int count;`: another name for a type
 * - `%#define xdr_count xdr_u_int`: the type is somewhere in C, and looks like this one on the wire
 * - `%#define VERSION ((u_int) FIRST + 1)`: a number, for the parts of which the scope has to be asked
 */
export class HeaderLines {
  private readonly lines: ReadonlyMap<string, CDefinition>;
  private readonly look: Look;
  private readonly underWay = new Set<string>();

  constructor(lines: ReadonlyMap<string, CDefinition>, look: Look) {
    this.lines = lines;
    this.look = look;
  }

  find(name: string): Entry | undefined {
    if (this.underWay.has(name)) return undefined;
    this.underWay.add(name);
    try {
      const line = this.lines.get(name);
      const found = line && (this.number(line) ?? this.type(line));
      return found ?? this.typeOfRoutine(this.lines.get(`xdr_${name}`));
    } finally {
      this.underWay.delete(name);
    }
  }

  private number({ name, body, isType }: CDefinition): Entry | undefined {
    if (isType === true) return undefined;
    try {
      const value = evaluate(withoutCasts(body), name.span, (token) => this.valueOf(token));
      return { declared: { kind: "number", value }, span: name.span };
    } catch (error) {
      if (!(error instanceof ExpressionProblem)) throw error;
      return undefined;
    }
  }

  private valueOf({ text }: Token): bigint | undefined {
    const declared = this.look(text)?.declared;
    if (declared?.kind === "number") return declared.value;
    if (declared?.kind !== "known" || typeof declared.constant.value === "string") return undefined;
    return BigInt(declared.constant.value);
  }

  private type({ name, body }: CDefinition): Entry | undefined {
    const words = body.map(({ text }) => text).join(" ");
    if (!/^[A-Za-z_][\w ]*$/.test(words)) return undefined;
    const report = new Report();
    const source = new Source(`typedef ${words} it;`);
    const tokens = new Lexer(source, report).rest();
    const end: Token = { ...tokens.at(-1)!, kind: "end of file", text: "" };
    const [definition] = parse({ tokens: [...tokens, end], headComments: [] }, report).definitions;
    const type = definition?.kind === "typedef" ? definition.declaration.type : undefined;
    if (type?.kind === "builtin")
      return { declared: { kind: "scalar", type: scalar(type) }, span: name.span };
    return type?.kind === "reference" ? this.look(type.name.text) : undefined;
  }

  private typeOfRoutine(line: CDefinition | undefined): Entry | undefined {
    const [only, ...others] = line?.body ?? [];
    const type = others.length === 0 ? ROUTINE.exec(only?.text ?? "")?.[1] : undefined;
    return type === undefined ? undefined : this.look(type);
  }
}

/** `(u_int) 3` is 3 to us. */
function withoutCasts(tokens: readonly Token[]): Token[] {
  const result: Token[] = [];
  for (let index = 0; index < tokens.length; index++) {
    const isCast =
      tokens[index]!.kind === "(" &&
      tokens[index + 1]?.kind === "identifier" &&
      tokens[index + 2]?.kind === ")" &&
      /^(?:\(|number|identifier)$/.test(tokens[index + 3]?.kind ?? "");
    if (isCast) index += 2;
    else result.push(tokens[index]!);
  }
  return result;
}
