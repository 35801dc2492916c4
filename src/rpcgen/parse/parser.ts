/**
 * Parses preprocessed tokens into a syntax tree by recursive descent. Comments on the methods quote the grammar
 * productions that they parse. Start reading at `parse` in this file.
 */
import type { Preprocessed } from "../preprocess/preprocessor.ts";
import type { Report } from "../report.ts";
import type {
  ArgumentDeclaration,
  Definition,
  Doc,
  ProcedureDefinition,
  ProgramDefinition,
  Specification,
  VersionDefinition,
} from "../syntax/ast.ts";
import { paragraphs } from "../syntax/comment-text.ts";
import { TokenCursor } from "./token-cursor.ts";
import { XdrParser } from "./xdr-parser.ts";

/**
 * Parses the XDR language (RFC 4506 §6), the RPC language (RFC 5531 §12), and the extensions of rpcgen and other
 * compilers. Errors go to `report`, and the tree still contains the valid definitions.
 */
export function parse(
  { tokens, headComments }: Pick<Preprocessed, "tokens" | "headComments">,
  report: Report,
): Specification {
  return new RpcParser(new TokenCursor(tokens, headComments, report)).specification();
}

/** Adds the productions of RFC 5531 §12.2. */
class RpcParser extends XdrParser {
  /** definition: type-def | constant-def | program-def */
  protected override definition(): Definition {
    return this.cursor.at("program") ? this.programDef(this.cursor.leadingDoc()) : super.definition();
  }

  /**
   * program-def:
   *    "program" identifier "{"
   *       version-def
   *       version-def *
   *    "}" "=" constant ";"
   */
  private programDef(leadingDoc: Doc): ProgramDefinition {
    const { cursor } = this;
    cursor.expect("program");
    const name = cursor.expectIdentifier("a program");
    cursor.expect("{");
    const openDoc = cursor.trailingDoc();
    const versions: VersionDefinition[] = [];
    do versions.push(this.versionDef());
    while (!cursor.atEndOfList());
    cursor.expect("}");
    cursor.expect("=");
    const number = this.value();
    cursor.expect(";");
    const doc = paragraphs(leadingDoc, openDoc, cursor.trailingDoc());
    return { kind: "program", name, number, versions, doc };
  }

  /**
   * version-def:
   *    "version" identifier "{"
   *       procedure-def
   *       procedure-def *
   *    "}" "=" constant ";"
   */
  private versionDef(): VersionDefinition {
    const { cursor } = this;
    const leadingDoc = cursor.leadingDoc();
    cursor.expect("version");
    const name = cursor.expectIdentifier("a version");
    cursor.expect("{");
    const openDoc = cursor.trailingDoc();
    const procedures: ProcedureDefinition[] = [];
    do procedures.push(this.procedureDef());
    while (!cursor.atEndOfList());
    cursor.expect("}");
    cursor.expect("=");
    const number = this.value();
    cursor.expect(";");
    return { name, number, procedures, doc: paragraphs(leadingDoc, openDoc, cursor.trailingDoc()) };
  }

  /**
   * procedure-def:
   *    proc-return identifier "(" proc-firstarg
   *      ("," type-specifier )* ")" "=" constant ";"
   */
  private procedureDef(): ProcedureDefinition {
    const { cursor } = this;
    const leadingDoc = cursor.leadingDoc();
    const result = this.procReturn();
    if (cursor.at("*")) cursor.fail(withTypedef("a pointer", "TYPE *NAME"), cursor.current.span);
    const name = cursor.expectIdentifier("a procedure");
    cursor.expect("(");
    const args = this.procedureArgs();
    cursor.expect(")");
    cursor.expect("=");
    const number = this.value();
    cursor.expect(";");
    return { name, number, result, args, doc: paragraphs(leadingDoc, cursor.trailingDoc()) };
  }

  /** Parses a procedure's result type: "void" | type-specifier. Like rpcgen, it also accepts "string". */
  private procReturn(): ArgumentDeclaration | undefined {
    const { cursor } = this;
    if (cursor.take("void")) return undefined;
    const { span } = cursor.current;
    if (cursor.at("opaque")) cursor.fail(withTypedef("opaque", "opaque NAME<>"), span);
    if (cursor.take("string")) {
      cursor.beyondRfc(withoutLength("a result", "string NAME<>"), span);
      return {
        kind: "variable array",
        type: { kind: "string", span },
        name: undefined,
        bound: undefined,
        span,
      };
    }
    const type = this.typeSpecifier();
    return { kind: "plain", type, name: undefined, bound: undefined, span: type.span };
  }

  /**
   * proc-firstarg ("," type-specifier )*
   * proc-firstarg: "void" | type-specifier
   */
  private procedureArgs(): ArgumentDeclaration[] {
    const { cursor } = this;
    const { span } = cursor.current;
    if (cursor.at(")")) {
      cursor.beyondRfc('an argument list cannot be empty (RFC 5531 §12.2): write "void"', span);
      return [];
    }
    if (cursor.take("void")) return [];
    const args = [this.argument()];
    while (cursor.take(",")) args.push(this.argument());
    return args.length === 1 ? args.map(withoutPointer) : args;
  }

  /** type-specifier; rpcgen also takes "string" with or without a bound, a "*" after the type, and a name. */
  private argument(): ArgumentDeclaration {
    const { cursor } = this;
    const first = cursor.current;
    if (cursor.at("opaque")) cursor.fail(withTypedef("opaque", "opaque NAME<>"), first.span);
    const isString = cursor.take("string");
    const type = isString ? { kind: "string" as const, span: first.span } : this.typeSpecifier();
    const isOptional = !isString && cursor.take("*");
    const name = cursor.at("identifier") ? cursor.expectIdentifier("an argument") : undefined;
    const bound = isString && cursor.take("<") ? this.boundInBrackets() : undefined;
    const span = cursor.spanFrom(first);
    if (isString) cursor.beyondRfc(withoutLength("an argument", "string NAME<>"), span);
    if (isOptional) cursor.beyondRfc(withoutLength("an argument", "TYPE *NAME"), span);
    if (name !== undefined) {
      cursor.beyondRfc(`an argument cannot have a name (RFC 5531 §12.2): remove "${name.text}"`, name.span);
    }
    const kind = isString ? "variable array" : isOptional ? "optional" : "plain";
    return { kind, type, name, bound, span };
  }
}

/**
 * Returns the error message for a type that needs a typedef to be a procedure's argument or result (RFC 5531 §12.2).
 */
function withTypedef(what: string, declaration: string): string {
  return `${what} needs a name here: write "typedef ${declaration};" above, and "NAME" here`;
}

/**
 * Treats an argument that is declared as a pointer as a plain value, as the standard rpcgen does with a single
 * argument. Several arguments form a struct, in which a pointer is optional data as usual.
 */
function withoutPointer(argument: ArgumentDeclaration): ArgumentDeclaration {
  return argument.kind === "optional" ? { ...argument, kind: "plain" } : argument;
}

/** The error for an argument or result that the RFC has no syntax for. */
function withoutLength(what: string, declaration: string): string {
  return `${what} must be a plain type (RFC 5531 §12.2): write "typedef ${declaration};" and use NAME`;
}
