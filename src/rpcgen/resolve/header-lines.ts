import { parse } from "../parse/parser.ts";
import { integerTypeNamed } from "../preprocess/integer-types.ts";
import { Report } from "../report.ts";
import { Source } from "../source.ts";
import type { CDefinition } from "../syntax/ast.ts";
import { Lexer } from "../syntax/lexer.ts";
import { CBranch, type Token } from "../syntax/token.ts";
import { CConstants } from "./c-constants.ts";
import type { Entry } from "./scope.ts";
import { scalar } from "./type-resolver.ts";

/** Matches the name of a type's C encoding routine, such as `xdr_count`, and captures the type's name. */
const ROUTINE = /^xdr_(\w+)$/;

type Look = (name: string) => Entry | undefined;

/**
 * Resolves names that only `%` lines define, and that did not become constants:
 *
 * - `%#define count u_int` and `%typedef u_int count;` define a type alias.
 * - `%#define xdr_count xdr_u_int` gives a type that is defined in C the encoding of another type.
 * - `%#define VERSION ((u_int) FIRST + 1)` defines a number that depends on other names in scope.
 */
export class HeaderLines {
  private readonly lines: ReadonlyMap<string, CDefinition>;
  private readonly look: Look;
  private readonly underWay = new Set<string>();
  private readonly constants = new CConstants();

  constructor(lines: ReadonlyMap<string, CDefinition>, look: Look) {
    this.lines = lines;
    this.look = look;
  }

  /**
   * Resolves a name through the file's `%` lines.
   * @param builtIn  the meaning that the name has in C without these lines
   */
  find(name: string, builtIn?: Entry): Entry | undefined {
    if (this.underWay.has(name)) return builtIn;
    this.underWay.add(name);
    try {
      const line = this.lines.get(name);
      const found = builtIn ?? (line && (this.number(line) ?? this.type(line)));
      const routine = this.lines.get(`xdr_${name}`);
      if (routine?.isAmbiguous === true) return builtIn;
      const encoded = this.typeOfRoutine(routine);
      if (found === undefined || encoded === undefined) return found ?? encoded;
      // If the type and its `xdr_NAME` routine disagree on the encoding, follow the routine, as C does.
      return routine?.branch === CBranch.TAKEN && encodingOf(found) !== encodingOf(encoded) ? encoded : found;
    } finally {
      this.underWay.delete(name);
    }
  }

  private number(line: CDefinition): Entry | undefined {
    if (line.isType === true) return undefined;
    const body = withoutUnknownCasts(line.body);
    // First look up the macros that this line uses, which defines them in `constants` for the expansion below.
    for (const { text } of body) if (this.lines.has(text)) this.look(text);
    const value = this.constants.define({ ...line, body }, (token) => this.valueOf(token));
    return value === undefined ? undefined : { declared: { kind: "number", value }, span: line.name.span };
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
    if (line === undefined || only === undefined || type === undefined) return undefined;
    return this.look(type) ?? this.type({ ...line, body: [{ ...only, text: type }] });
  }
}

/** Returns a value that is equal for integer types of the same size on the wire. */
function encodingOf({ declared }: Entry): unknown {
  const { kind } = declared.kind === "scalar" ? declared.type : declared;
  if (["int", "uint", "bool", "enum"].includes(kind)) return "int";
  return kind === "hyper" || kind === "uhyper" ? "hyper" : declared;
}

/** Drops casts to types of unknown size: `(my_type) 3` is 3. */
function withoutUnknownCasts(tokens: readonly Token[]): Token[] {
  const result: Token[] = [];
  for (let index = 0; index < tokens.length; index++) {
    const isCast =
      tokens[index]!.kind === "(" &&
      tokens[index + 1]?.kind === "identifier" &&
      integerTypeNamed(tokens[index + 1]!.text) === undefined &&
      tokens[index + 2]?.kind === ")" &&
      /^(?:\(|number|identifier)$/.test(tokens[index + 3]?.kind ?? "");
    if (isCast) index += 2;
    else result.push(tokens[index]!);
  }
  return result;
}
