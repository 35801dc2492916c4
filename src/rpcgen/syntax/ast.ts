/**
 * Defines the tokens, the lexer and the syntax tree of `.x` files. Start reading at `Specification` in this file.
 *
 * Names in the tree are unresolved. Nodes are named for the productions of RFC 4506 §6.3 and RFC 5531 §12.2.
 */
import type { MacroOrigin, Span } from "../source.ts";
import type { CBranch, Token } from "./token.ts";

/** The lines of a node's comments, without comment markers. */
export type Doc = readonly string[];

export interface Identifier {
  readonly text: string;
  readonly span: Span;
  /** The enclosing namespace, `a::b`; empty at the top level, and so always in RFC syntax. */
  readonly namespace: string;
}

/** A name where it is used: `name` or `qualifier::name`. */
export interface Reference extends Identifier {
  readonly qualifiers: readonly Identifier[];
}

/** A decimal, hexadecimal or octal literal, or a C character literal with its code as the value. */
export interface Constant {
  readonly kind: "constant";
  readonly value: bigint;
  readonly text: string;
  readonly span: Span;
  /** The macro that expanded to exactly this number, if any. */
  readonly macro: MacroOrigin | undefined;
}

export interface ConstantReference extends Reference {
  readonly kind: "reference";
}

export type Value = Constant | ConstantReference;

/** A string literal, which rpcgen accepts as the value of a constant. */
export interface TextLiteral {
  readonly kind: "text";
  readonly value: string;
  readonly span: Span;
}

export type BuiltinName =
  "int" | "unsigned int" | "hyper" | "unsigned hyper" | "float" | "double" | "quadruple" | "bool";

/** The range of a C integer narrower than four bytes. It still takes four on the wire. */
export type IntRange = readonly [low: number, high: number];

export interface BuiltinType {
  readonly kind: "builtin";
  /**
   * The C name of `long int` or `unsigned long`. A file may change their encoding by redefining `xdr_long` or
   * `xdr_u_long`.
   */
  readonly cName?: "long" | "u_long";
  readonly name: BuiltinName;
  /** The value range for `char` and `short`, which are represented as an `int`. */
  readonly range?: IntRange | undefined;
  readonly span: Span;
}

/** The type `opaque` or `string`. The grammar allows them only with a length, so they are not type-specifiers. */
export interface BytesType {
  readonly kind: "opaque" | "string";
  readonly span: Span;
}

export interface TypeReference {
  readonly kind: "reference";
  readonly name: Reference;
  /** The keyword before the name, as in `struct foo`, if there is one. */
  readonly tag: "struct" | "union" | "enum" | undefined;
  readonly span: Span;
}

export interface EnumMember {
  readonly name: Identifier;
  /** The explicit value. If it is omitted, the value is the previous member's plus 1, or 0 for the first member. */
  readonly value: Value | undefined;
  readonly doc: Doc;
}

export interface EnumType {
  readonly kind: "enum";
  readonly members: readonly EnumMember[];
  /** The comment after the opening brace. */
  readonly doc: Doc;
  readonly span: Span;
}

export interface StructType {
  readonly kind: "struct";
  readonly fields: readonly Declaration[];
  /** The comment after the opening brace. */
  readonly doc: Doc;
  readonly span: Span;
}

export interface CaseSpec {
  readonly labels: readonly Value[];
  readonly declaration: Declaration;
  readonly doc: Doc;
}

export interface DefaultSpec {
  readonly declaration: Declaration;
  readonly doc: Doc;
}

export interface UnionType {
  readonly kind: "union";
  readonly discriminant: NamedDeclaration;
  readonly cases: readonly CaseSpec[];
  readonly otherwise: DefaultSpec | undefined;
  /** The comment after the opening brace. */
  readonly doc: Doc;
  readonly span: Span;
}

export type TypeSpecifier = BuiltinType | TypeReference | EnumType | StructType | UnionType;

export interface VoidDeclaration {
  readonly kind: "void";
  readonly span: Span;
  readonly doc: Doc;
}

export interface NamedDeclaration {
  readonly kind: "plain" | "fixed array" | "variable array" | "optional";
  readonly type: TypeSpecifier | BytesType;
  readonly name: Identifier;
  /** The length in brackets, or undefined for `<>` and for declarations without brackets. */
  readonly bound: Value | undefined;
  readonly span: Span;
  readonly doc: Doc;
}

export type Declaration = VoidDeclaration | NamedDeclaration;

export interface ConstantDefinition {
  readonly kind: "const";
  readonly name: Identifier;
  readonly value: Value | TextLiteral;
  readonly doc: Doc;
}

/** A `%#define` or `%typedef` line. A `%#define` becomes a constant if it can be evaluated. */
export interface CDefinition {
  readonly kind: "define";
  /** Whether the line is `%typedef … NAME;`. */
  readonly isType?: boolean;
  readonly branch?: CBranch;
  /** Branches of a `%#if` define the name differently, and it is unknown which of them applies. */
  readonly isAmbiguous?: boolean;
  readonly name: Identifier;
  readonly body: readonly Token[];
  readonly doc: Doc;
}

export interface TypedefDefinition {
  readonly kind: "typedef";
  readonly name: Identifier;
  /** Whether the compiler created this typedef for a procedure's argument or result. */
  readonly isGiven?: boolean;
  readonly declaration: NamedDeclaration;
  readonly doc: Doc;
}

/** `enum`, `struct` or `union` with a name. */
export interface TypeDefinition {
  readonly kind: "type";
  /** Whether the type is written inside another definition, and the compiler has named it. */
  readonly isInline?: boolean;
  readonly name: Identifier;
  readonly type: EnumType | StructType | UnionType;
  readonly doc: Doc;
}

/**
 * A procedure's argument or result. The RFCs allow only a type. rpcgen also accepts a name, a `*` and a string bound.
 */
export interface ArgumentDeclaration {
  readonly kind: "plain" | "variable array" | "optional";
  readonly type: TypeSpecifier | BytesType;
  readonly name: Identifier | undefined;
  readonly bound: Value | undefined;
  readonly span: Span;
}

export interface ProcedureDefinition {
  readonly name: Identifier;
  readonly number: Value;
  /** The result type, or undefined for `void`. */
  readonly result: ArgumentDeclaration | undefined;
  readonly args: readonly ArgumentDeclaration[];
  readonly doc: Doc;
}

export interface VersionDefinition {
  readonly name: Identifier;
  readonly number: Value;
  readonly procedures: readonly ProcedureDefinition[];
  readonly doc: Doc;
}

export interface ProgramDefinition {
  readonly kind: "program";
  readonly name: Identifier;
  readonly number: Value;
  readonly versions: readonly VersionDefinition[];
  readonly doc: Doc;
}

export type Definition = ConstantDefinition | TypedefDefinition | TypeDefinition | ProgramDefinition;

export interface Specification {
  /** The comment at the head of the file, when a blank line sets it off from the first definition. */
  readonly doc: Doc;
  readonly definitions: readonly (Definition | CDefinition)[];
  /** All namespaces that the file opens, as `a::b`. */
  readonly namespaces: readonly string[];
}
