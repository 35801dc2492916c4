/**
 * The syntax tree of a `.x` file: what stands in it, in its words. Nothing is looked up yet.
 * Nodes are named for the productions of RFC 4506 §6.3 and RFC 5531 §12.2.
 */
import type { MacroOrigin, Span } from "../source.ts";
import type { CBranch, Token } from "./token.ts";

/** The comments that belong to a node, as clean text, one string a line; empty when there are none. */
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

/** constant: decimal, hexadecimal or octal; or a character of C, which is its code. */
export interface Constant {
  readonly kind: "constant";
  readonly value: bigint;
  readonly text: string;
  readonly span: Span;
  /** The macro that stands for this number and nothing else, if it was written by its name. */
  readonly macro: MacroOrigin | undefined;
}

export interface ConstantReference extends Reference {
  readonly kind: "reference";
}

export type Value = Constant | ConstantReference;

/** A text between quotation marks, which rpcgen takes as the value of a constant. */
export interface TextLiteral {
  readonly kind: "text";
  readonly value: string;
  readonly span: Span;
}

export type BuiltinName =
  | "int"
  | "unsigned int"
  | "hyper"
  | "unsigned hyper"
  | "float"
  | "double"
  | "quadruple"
  | "bool";

/** The range of a C integer narrower than four bytes. It still takes four on the wire. */
export type IntRange = readonly [low: number, high: number];

export interface BuiltinType {
  readonly kind: "builtin";
  /** Set for `long int` and `unsigned long`, whose C routines a file may replace. */
  readonly cName?: "long" | "u_long";
  readonly name: BuiltinName;
  /** Of `char` and `short`, which are an `int` here. */
  readonly range?: IntRange | undefined;
  readonly span: Span;
}

/** `opaque` and `string` are not type-specifiers of the grammar: they only occur with a length. */
export interface BytesType {
  readonly kind: "opaque" | "string";
  readonly span: Span;
}

export interface TypeReference {
  readonly kind: "reference";
  readonly name: Reference;
  /** `struct foo` says more than `foo`: that it is a struct. */
  readonly tag: "struct" | "union" | "enum" | undefined;
  readonly span: Span;
}

export interface EnumMember {
  readonly name: Identifier;
  /** undefined: one more than the member before it, or 0. */
  readonly value: Value | undefined;
  readonly doc: Doc;
}

export interface EnumType {
  readonly kind: "enum";
  readonly members: readonly EnumMember[];
  /** Of the comment after the opening brace. */
  readonly doc: Doc;
  readonly span: Span;
}

export interface StructType {
  readonly kind: "struct";
  readonly fields: readonly Declaration[];
  /** Of the comment after the opening brace. */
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
  /** Of the comment after the opening brace. */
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
  /** What stands in the brackets; undefined for `<>` and where there are none. */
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

/** `%#define NAME …`: a constant if what it stands for can be computed, else something that only C knows. */
export interface CDefinition {
  readonly kind: "define";
  /** It is `%typedef … NAME;`. */
  readonly isType?: boolean;
  readonly branch?: CBranch;
  /** Branches of a `%#if` define the name differently, and it is unknown which of them applies. */
  readonly isAmbiguous?: boolean;
  readonly name: Identifier;
  readonly body: readonly Token[];
  readonly doc: Doc;
}

/** `typedef declaration`. */
export interface TypedefDefinition {
  readonly kind: "typedef";
  readonly name: Identifier;
  /** The file has no such name: it is that of an argument or result. */
  readonly isGiven?: boolean;
  readonly declaration: NamedDeclaration;
  readonly doc: Doc;
}

/** `enum`, `struct` or `union` with a name. */
export interface TypeDefinition {
  readonly kind: "type";
  readonly name: Identifier;
  readonly type: EnumType | StructType | UnionType;
  readonly doc: Doc;
}

/** The RFCs have only a type here; rpcgen takes a name, a `*`, and for a string a bound. */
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
  /** undefined: void. */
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
