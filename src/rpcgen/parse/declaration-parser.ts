import type {
  BuiltinName,
  BytesType,
  Constant,
  Declaration,
  EnumType,
  Identifier,
  NamedDeclaration,
  Reference,
  StructType,
  TypeSpecifier,
  UnionType,
  Value,
} from "../syntax/ast.ts";
import { C_RANGES } from "../syntax/c-ranges.ts";
import { NAMESPACES_MAX } from "../syntax/cpp-namespace.ts";
import { characterCode, numberValue } from "../syntax/literals.ts";
import type { Token } from "../syntax/token.ts";
import type { TokenCursor } from "./token-cursor.ts";

/**
 * Parses values, types and declarations, one method per production of RFC 4506 §6.3, and what rpcgen adds to
 * them.
 */
export abstract class DeclarationParser {
  protected readonly cursor: TokenCursor;

  constructor(cursor: TokenCursor) {
    this.cursor = cursor;
  }

  /** Parses the enum-body, struct-body or union-body that follows `keyword`. */
  protected abstract bodyOf(keyword: Token): EnumType | StructType | UnionType;

  /**
   * declaration:
   *      type-specifier identifier
   *    | type-specifier identifier "[" value "]"
   *    | type-specifier identifier "<" [ value ] ">"
   *    | "opaque" identifier "[" value "]"
   *    | "opaque" identifier "<" [ value ] ">"
   *    | "string" identifier "<" [ value ] ">"
   *    | type-specifier "*" identifier
   *    | "void"
   */
  protected declaration(what: string): Declaration {
    const { cursor } = this;
    const { kind, span } = cursor.current;
    if (cursor.take("void")) return { kind: "void", span, doc: [] };
    if (kind === "opaque" || kind === "string") return this.bytesDeclaration(kind, what);

    const type = this.typeSpecifier();
    if (cursor.take("*")) {
      const name = cursor.expectIdentifier(what);
      return this.declared("optional", type, name, undefined);
    }
    const name = cursor.expectIdentifier(what);
    if (cursor.at("[") || cursor.at("<")) return this.arrayDeclaration(type, name);
    return this.declared("plain", type, name, undefined);
  }

  private bytesDeclaration(kind: "opaque" | "string", what: string): NamedDeclaration {
    const { cursor } = this;
    const type: BytesType = { kind, span: cursor.advance().span };
    const name = cursor.expectIdentifier(what);
    if (kind === "string" && cursor.at("[")) {
      cursor.fail(
        `a string cannot have a fixed length: write "<" and ">" (RFC 4506 §4.11)`,
        cursor.current.span,
      );
    }
    if (!cursor.at("[") && !cursor.at("<")) cursor.failExpecting(kind === "opaque" ? `"[" or "<"` : `"<"`);
    return this.arrayDeclaration(type, name);
  }

  private arrayDeclaration(
    type: TypeSpecifier | BytesType,
    name: NamedDeclaration["name"],
  ): NamedDeclaration {
    const { cursor } = this;
    if (cursor.take("[")) {
      const bound = this.value();
      cursor.expect("]");
      return this.declared("fixed array", type, name, bound);
    }
    cursor.expect("<");
    return this.declared("variable array", type, name, this.boundInBrackets());
  }

  /** Parses the rest of a length limit after its "<": [ value ] ">" */
  protected boundInBrackets(): Value | undefined {
    const bound = this.cursor.at(">") ? undefined : this.value();
    this.cursor.expect(">");
    return bound;
  }

  private declared(
    kind: NamedDeclaration["kind"],
    type: NamedDeclaration["type"],
    name: NamedDeclaration["name"],
    bound: Value | undefined,
  ): NamedDeclaration {
    return { kind, type, name, bound, span: this.cursor.spanFrom(type), doc: [] };
  }

  /**
   * type-specifier:
   *      [ "unsigned" ] "int"
   *    | [ "unsigned" ] "hyper"
   *    | "float"
   *    | "double"
   *    | "quadruple"
   *    | "bool"
   *    | enum-type-spec
   *    | struct-type-spec
   *    | union-type-spec
   *    | identifier
   */
  protected typeSpecifier(): TypeSpecifier {
    const { cursor } = this;
    const { kind, span } = cursor.current;
    switch (kind) {
      case "unsigned":
      case "hyper":
        return this.integer();
      case "int":
      case "float":
      case "double":
      case "quadruple":
      case "bool":
        cursor.advance();
        return { kind: "builtin", name: kind, span };
      case "enum":
      case "struct":
      case "union":
        return this.taggedType(kind);
      case "identifier":
      case "::":
        return this.namedType();
      default:
        return cursor.failExpecting("a type");
    }
  }

  /**
   * Parses an integer type: [ "unsigned" ] "int" | [ "unsigned" ] "hyper"
   *
   * rpcgen also accepts `unsigned` alone, and `char`, `short` and `long`, which are encoded as an `int`. The word `int`
   * may follow `short`, `long` and `hyper`. This parser also accepts `long long`, which rpcgen does not.
   */
  private integer(): TypeSpecifier {
    const { cursor } = this;
    const first = cursor.current;
    const isUnsigned = cursor.take("unsigned");
    const words = isUnsigned ? ["unsigned"] : [];
    const word = (text: string, isTaken: boolean): boolean => {
      if (isTaken) words.push(text);
      return isTaken;
    };
    let isWide = word("hyper", cursor.take("hyper"));
    if (!isWide && word("long", cursor.takeWord("long"))) isWide = word("long", cursor.takeWord("long"));
    else if (!isWide && !word("short", cursor.takeWord("short"))) word("char", cursor.takeWord("char"));
    if (words.at(-1) !== "char") word("int", cursor.take("int"));
    const name: BuiltinName = `${isUnsigned ? "unsigned " : ""}${isWide ? "hyper" : "int"}`;
    const short = words.find((each) => each === "char" || each === "short");
    const range = short && C_RANGES[`${isUnsigned ? "unsigned " : ""}${short}`];
    const span = cursor.spanFrom(first);
    if (words.join(" ") !== name) cursor.beyondRfc(noType(words.join(" "), name), span);
    if (!isWide && words.includes("long"))
      return { kind: "builtin", name, range, span, cName: isUnsigned ? "u_long" : "long" };
    return { kind: "builtin", name, range, span };
  }

  /** Parses a type that starts with an identifier: a type name, or a C integer type such as `long int`. */
  private namedType(): TypeSpecifier {
    const { cursor } = this;
    const isWords =
      (cursor.atWord("long") || cursor.atWord("short")) &&
      (cursor.next.kind === "int" || (cursor.atWord("long") && cursor.next.text === "long"));
    if (isWords) return this.integer();
    const name = this.reference("a type");
    return { kind: "reference", name, tag: undefined, span: name.span };
  }

  /**
   * enum-type-spec: "enum" enum-body
   * struct-type-spec: "struct" struct-body
   * union-type-spec: "union" union-body
   *
   * rpcgen also takes the name of a type that is defined elsewhere: `struct foo next;`.
   */
  private taggedType(tag: "enum" | "struct" | "union"): TypeSpecifier {
    const { cursor } = this;
    const keyword = cursor.advance();
    if (!cursor.at("identifier") && !cursor.at("::")) return this.bodyOf(keyword);
    const name = this.reference("a type");
    const span = cursor.spanFrom(keyword);
    cursor.beyondRfc(`a type must be used without "${tag}" (RFC 4506 §6.3): write "${name.text}"`, span);
    return { kind: "reference", name, tag, span };
  }

  /** value: constant | identifier */
  protected value(): Value {
    const { cursor } = this;
    if (cursor.at("number")) return this.number(cursor.advance());
    if (cursor.at("character")) return this.character(cursor.advance());
    if (!cursor.at("identifier") && !cursor.at("::")) {
      cursor.failExpecting("a number or the name of a constant");
    }
    return { kind: "reference", ...this.reference("a constant") };
  }

  /** constant: decimal-constant | hexadecimal-constant | octal-constant */
  private number({ text, span, constant }: Token): Constant {
    return { kind: "constant", value: numberValue(text), text, span, macro: constant };
  }

  /** Converts a character literal such as `'a'`, which rpcgen accepts as a case label, to its ASCII code. */
  private character({ text, span }: Token): Constant {
    const code = characterCode(text);
    if (code === undefined) return this.cursor.fail(`${text} is not one ASCII character`, span);
    this.cursor.beyondRfc(`a value must be a number or a name (RFC 4506 §6.3): write ${code}`, span);
    return { kind: "constant", value: BigInt(code), text, span, macro: undefined };
  }

  /** A name, or as in other compilers a `::`-qualified name; a leading `::` means the global namespace. */
  private reference(what: string): Reference {
    const { cursor } = this;
    const first = cursor.current;
    const isGlobal = cursor.take("::");
    const qualifiers: Identifier[] = [];
    let name = cursor.expectIdentifier(what);
    while (cursor.take("::")) {
      qualifiers.push(name);
      if (qualifiers.length > NAMESPACES_MAX) {
        cursor.fail(`a name can have at most ${NAMESPACES_MAX} qualifiers`, cursor.spanFrom(first));
      }
      name = cursor.expectIdentifier(what);
    }
    const { text, namespace } = name;
    const span = cursor.spanFrom(first);
    if (cursor.previous !== first) {
      cursor.beyondRfc(`"::" is not allowed in a name (RFC 4506 §6.2): write "${text}"`, span);
    }
    return { text, span, qualifiers, namespace: isGlobal ? "" : namespace };
  }
}

/** The error for a string constant. */
export const NOT_A_TEXT = "a constant must be a number (RFC 4506 §6.3): move the text to a comment";

/** The error for a type that only C has. */
export function noType(name: string, instead: string): string {
  return `"${name}" is not a type of RFC 4506 §6.3: write "${instead}"`;
}
