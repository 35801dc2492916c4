import type { Span } from "../source.ts";
import type {
  CaseSpec,
  CDefinition,
  ConstantDefinition,
  Declaration,
  DefaultSpec,
  Definition,
  Doc,
  EnumMember,
  EnumType,
  NamedDeclaration,
  Specification,
  StructType,
  TextLiteral,
  TypeDefinition,
  TypedefDefinition,
  UnionType,
  Value,
} from "../syntax/ast.ts";
import { paragraphs } from "../syntax/comment-text.ts";
import { inNamespace, NAMESPACES_MAX } from "../syntax/cpp-namespace.ts";
import { unquoted } from "../syntax/literals.ts";
import type { Token, TokenKind } from "../syntax/token.ts";
import { DeclarationParser, NOT_A_TEXT } from "./declaration-parser.ts";
import { SyntaxFailure } from "./token-cursor.ts";

/** How many types may be written one inside the other. */
const NESTING_MAX = 256;

/** Parses the XDR language, one method per production of RFC 4506 §6.3. */
export class XdrParser extends DeclarationParser {
  /** The number of type bodies that enclose the current token. */
  private nesting = 0;
  private readonly namespaces = new Set<string>();
  /** The open namespaces: where each begins, and its parent. */
  private readonly openNamespaces: { readonly span: Span; readonly outer: string }[] = [];

  /** specification: definition * */
  specification(): Specification {
    const { cursor } = this;
    const definitions: (Definition | CDefinition)[] = [];
    while (!cursor.at("end of file")) {
      for (const define of cursor.takeDefines()) definitions.push(define);
      const start = cursor.current;
      cursor.beginDefinition();
      this.nesting = 0;
      try {
        if (!this.namespaceBoundary() && !this.packageName() && !this.pragma())
          definitions.push(this.definition());
      } catch (error) {
        if (!(error instanceof SyntaxFailure)) throw error;
        // After a stray ";", skip only that token, because the next definition begins right after it.
        const isStray = cursor.current === start && cursor.advance().kind === ";";
        if (!isStray) cursor.recover(this.openNamespaces.length > 0);
      }
    }
    for (const define of cursor.takeDefines()) definitions.push(define);
    this.endOfFile();
    return { doc: cursor.headDoc(), definitions, namespaces: [...this.namespaces] };
  }

  /**
   * Parses `namespace a::b {` or its closing `}`, an extension of other compilers. Returns whether either was found.
   */
  private namespaceBoundary(): boolean {
    const { cursor } = this;
    if (this.openNamespaces.length > 0 && cursor.take("}")) {
      cursor.take(";");
      cursor.namespace = this.openNamespaces.pop()?.outer ?? "";
      return true;
    }
    const first = cursor.current;
    if (!cursor.takeWord("namespace")) return false;
    const outer = cursor.namespace;
    let path = outer;
    do {
      path = inNamespace(path, cursor.expectIdentifier("a namespace").text);
      this.namespaces.add(path);
    } while (cursor.take("::"));
    cursor.expect("{");
    const span = cursor.spanFrom(first);
    if (path.split("::").length > NAMESPACES_MAX) {
      cursor.fail(`at most ${NAMESPACES_MAX} namespaces may be nested`, span);
    }
    cursor.namespace = path;
    cursor.beyondRfc(`there are no namespaces in RFC 4506 §6.3: remove this and its "}"`, span);
    this.openNamespaces.push({ span, outer });
    return true;
  }

  /**
   * Skips go-xdr's `package "path";`, and returns whether it was found. An unquoted name is an error, because it
   * indicates the different language of rxgen (AFS).
   */
  private packageName(): boolean {
    const { cursor } = this;
    const { span } = cursor.current;
    if (!cursor.atWord("package")) return false;
    if (cursor.next.kind === "identifier") {
      cursor.only("this is the language of rxgen (AFS), not that of rpcgen: its calls are not ONC RPC", span);
    }
    cursor.advance();
    cursor.expect("text");
    cursor.expect(";");
    cursor.beyondRfc("there is no package in RFC 4506 §6.3: remove it", span);
    return true;
  }

  /**
   * Skips a pragma of the Linux kernel's xdrgen, such as `pragma public name;`, and returns whether it was found.
   * Pragmas do not affect the encoding.
   */
  private pragma(): boolean {
    const { cursor } = this;
    const { span } = cursor.current;
    if (!cursor.takeWord("pragma")) return false;
    while (cursor.take("identifier"));
    cursor.expect(";");
    cursor.beyondRfc("there is no pragma in RFC 4506 §6.3: remove it", span);
    return true;
  }

  private endOfFile(): void {
    const { cursor } = this;
    const [namespace] = this.openNamespaces;
    if (namespace === undefined) return;
    const related = { message: "the namespace begins here", span: namespace.span };
    cursor.error('expected "}" before the end of the file', cursor.current.span, related);
  }

  /** definition: type-def | constant-def */
  protected definition(): Definition {
    const { cursor } = this;
    const doc = cursor.leadingDoc();
    switch (cursor.current.kind) {
      case "const":
        return this.constantDef(doc);
      case "typedef":
      case "enum":
      case "struct":
      case "union":
        return this.typeDef(doc);
      default:
        return cursor.failExpecting("a definition");
    }
  }

  /**
   * constant-def: "const" identifier "=" constant ";". rpcgen also accepts a constant's name or a string as the value.
   */
  private constantDef(doc: Doc): ConstantDefinition {
    const { cursor } = this;
    cursor.expect("const");
    const name = cursor.expectIdentifier("a constant");
    cursor.expect("=");
    const value = cursor.at("text") ? this.text() : this.value();
    cursor.expect(";");
    return { kind: "const", name, value, doc: paragraphs(doc, cursor.trailingDoc()) };
  }

  private text(): TextLiteral {
    const { text, span } = this.cursor.advance();
    this.cursor.beyondRfc(NOT_A_TEXT, span);
    return { kind: "text", value: unquoted(text), span };
  }

  /**
   * type-def:
   *      "typedef" declaration ";"
   *    | "enum" identifier enum-body ";"
   *    | "struct" identifier struct-body ";"
   *    | "union" identifier union-body ";"
   *
   * RFC 1014 and RFC 1833 also write `struct *list {…};` for `typedef struct {…} *list;`.
   */
  private typeDef(doc: Doc): TypedefDefinition | TypeDefinition {
    const { cursor } = this;
    if (cursor.take("typedef")) {
      const start = cursor.current;
      const declaration = this.declaration("a type");
      if (declaration.kind === "void") return cursor.fail(`"void" declares no type`, start.span);
      cursor.expect(";");
      const docs = paragraphs(doc, cursor.trailingDoc());
      return { kind: "typedef", name: declaration.name, declaration, doc: docs };
    }
    const keyword = cursor.advance();
    const isOptional = cursor.at("*") ? cursor.advance() : undefined;
    const name = cursor.expectIdentifier(`${keyword.kind === "enum" ? "an" : "a"} ${keyword.text}`);
    const type = this.bodyOf(keyword);
    cursor.expect(";");
    const docs = paragraphs(doc, type.doc, cursor.trailingDoc());
    if (isOptional === undefined) return { kind: "type", name, type, doc: docs };
    const { text } = keyword;
    const message = `"*" is not allowed here (RFC 4506 §6.3): write "typedef ${text} {…} *${name.text};"`;
    cursor.beyondRfc(message, isOptional.span);
    const { span } = name;
    const declaration: NamedDeclaration = { kind: "optional", type, name, bound: undefined, span, doc: [] };
    return { kind: "typedef", name, declaration, doc: docs };
  }

  protected override bodyOf(keyword: Token): EnumType | StructType | UnionType {
    // Nested types are parsed recursively, so limit their depth to protect the stack.
    this.nesting += 1;
    if (this.nesting > NESTING_MAX) {
      const message = `nested too deep: at most ${NESTING_MAX} types may be nested`;
      this.cursor.fail(message, keyword.span);
    }
    const type = this.bodyAfter(keyword.kind, keyword);
    this.nesting -= 1;
    return type;
  }

  private bodyAfter(kind: TokenKind, keyword: Token): EnumType | StructType | UnionType {
    switch (kind) {
      case "enum":
        return this.enumBody(keyword);
      case "struct":
        return this.structBody(keyword);
      default:
        return this.unionBody(keyword);
    }
  }

  /**
   * enum-body: "{" ( identifier "=" value ) ( "," identifier "=" value )* "}"
   *
   * rpcgen also takes members without a value; some compilers a comma after the last one.
   */
  private enumBody(keyword: Token): EnumType {
    const { cursor } = this;
    cursor.expect("{");
    const openDoc = cursor.trailingDoc();
    const members: EnumMember[] = [];
    do members.push(this.enumMember());
    while (cursor.previous.kind === "," && !cursor.at("}"));
    if (cursor.previous.kind === ",") {
      cursor.beyondRfc('a comma is not allowed before "}" (RFC 4506 §6.3): remove it', cursor.previous.span);
    }
    cursor.expect("}");
    return { kind: "enum", members, doc: openDoc, span: cursor.spanFrom(keyword) };
  }

  /** identifier [ "=" value ], and the comma after it. */
  private enumMember(): EnumMember {
    const { cursor } = this;
    const doc = cursor.leadingDoc();
    const name = cursor.expectIdentifier("a member of an enum");
    const value = cursor.take("=") ? this.value() : undefined;
    if (!cursor.take(",") && !cursor.at("}")) {
      cursor.failExpecting(value === undefined ? `"=", "," or "}"` : `"," or "}"`);
    }
    return { name, value, doc: paragraphs(doc, cursor.trailingDoc()) };
  }

  /** struct-body: "{" ( declaration ";" ) ( declaration ";" )* "}" */
  private structBody(keyword: Token): StructType {
    const { cursor } = this;
    cursor.expect("{");
    const openDoc = cursor.trailingDoc();
    const fields: Declaration[] = [];
    do fields.push(this.fieldDeclaration(cursor.leadingDoc()));
    while (!cursor.atEndOfList());
    cursor.expect("}");
    return { kind: "struct", fields, doc: openDoc, span: cursor.spanFrom(keyword) };
  }

  /**
   * union-body:
   *    "switch" "(" declaration ")" "{"
   *       case-spec
   *       case-spec *
   *       [ "default" ":" declaration ";" ]
   *    "}"
   */
  private unionBody(keyword: Token): UnionType {
    const { cursor } = this;
    cursor.expect("switch");
    cursor.expect("(");
    const discriminant = this.discriminant();
    cursor.expect(")");
    cursor.expect("{");
    const openDoc = cursor.trailingDoc();
    const cases: CaseSpec[] = [];
    do cases.push(this.caseSpec());
    while (cursor.at("case"));
    let otherwise: DefaultSpec | undefined;
    if (cursor.at("default")) {
      const doc = cursor.leadingDoc();
      cursor.advance();
      cursor.expect(":");
      const declaration = this.fieldDeclaration(paragraphs(doc, cursor.trailingDoc(), cursor.leadingDoc()));
      otherwise = { declaration, doc: declaration.doc };
    }
    if (otherwise !== undefined && cursor.at("case")) {
      cursor.fail(`"default" must be the last arm of a union (RFC 4506 §4.15)`, cursor.current.span);
    }
    cursor.expect("}");
    return { kind: "union", discriminant, cases, otherwise, doc: openDoc, span: cursor.spanFrom(keyword) };
  }

  private discriminant(): NamedDeclaration {
    const declaration = this.declaration("the discriminant");
    if (declaration.kind === "void") this.cursor.fail("a union cannot switch on void", declaration.span);
    return declaration;
  }

  /** case-spec: ( "case" value ":") ( "case" value ":") * declaration ";" */
  private caseSpec(): CaseSpec {
    const { cursor } = this;
    const labels: Value[] = [];
    const docs: Doc[] = [];
    do {
      docs.push(cursor.leadingDoc());
      cursor.expect("case");
      labels.push(this.value());
      cursor.expect(":");
      docs.push(cursor.trailingDoc());
    } while (cursor.at("case"));
    const declaration = this.fieldDeclaration(paragraphs(...docs, cursor.leadingDoc()));
    return { labels, declaration, doc: declaration.doc };
  }

  /** declaration ";", with the comments around it. */
  private fieldDeclaration(leadingDoc: Doc): Declaration {
    const declaration = this.declaration("a field");
    this.cursor.expect(";");
    return { ...declaration, doc: paragraphs(leadingDoc, this.cursor.trailingDoc()) };
  }
}
