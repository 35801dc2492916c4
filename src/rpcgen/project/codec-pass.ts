/**
 * rpcgen preprocesses a file with RPC_HDR for its C types, and with RPC_XDR for their codecs. This compiler generates both
 * from the header pass, so a type that the codec pass sees differently would get another encoding than in C.
 */
import type { CompileOptions } from "../options.ts";
import { parse } from "../parse/parser.ts";
import type { IncludeHost } from "../preprocess/includes.ts";
import { Limits } from "../preprocess/limits.ts";
import { preprocess } from "../preprocess/preprocessor.ts";
import { Report } from "../report.ts";
import { Source, type Span } from "../source.ts";
import type { Identifier, Specification, TypeDefinition, TypedefDefinition } from "../syntax/ast.ts";

const PASS_MACRO = /RPC_(HDR|XDR)/;
/** The properties of the syntax tree that do not affect a codec. In C, an enum's members come from the header. */
const NOT_ENCODED: ReadonlySet<string> = new Set(["span", "doc", "macro", "tag", "members"]);
const REMEDY =
  'to leave it out, put it under "#ifndef RPC_XDR" and pass -D RPC_XDR; to encode it, pass -D RPC_HDR';

/** A field, a union's discriminant or arm, or a typedef's declaration. */
interface Part {
  readonly span: Span;
  /** Equal for the parts that have the same name and encoding. */
  readonly form: string;
}

/** Checks one file against its codec pass. The header pass must find its includes through `find`. */
export class CodecPass {
  private readonly source: Source;
  private readonly defines: NonNullable<CompileOptions["defines"]>;
  private readonly host: Pick<IncludeHost, "find">;
  /** Whether any input mentions a macro that tells the passes apart. */
  private mayDiffer: boolean;

  constructor(source: Source, defines: CodecPass["defines"], host: CodecPass["host"]) {
    this.source = source;
    this.defines = defines;
    this.host = host;
    this.mayDiffer = [source.text, ...Object.values(defines)].some((text) => PASS_MACRO.test(text));
  }

  readonly find: IncludeHost["find"] = (request) => {
    const found = this.host.find(request);
    this.mayDiffer ||= "text" in found && PASS_MACRO.test(found.text);
    return found;
  };

  /** Reports each type that the passes declare differently. A type that only the header has gets its codec from C code. */
  check(header: Specification, report: Report): void {
    if (!this.mayDiffer) return;
    const inCodecs = new Map(typesOf(this.parse()).map((type) => [keyOf(type), type]));
    for (const type of typesOf(header)) {
      const other = inCodecs.get(keyOf(type));
      if (other !== undefined) compare(type.name, partsOf(type), partsOf(other), report);
    }
  }

  /** Errors are discarded, because only the types that both passes have parsed are compared. */
  private parse(): Specification {
    const report = new Report();
    // `#line` renumbers its source, so this pass reads a copy.
    const source = new Source(this.source.text, this.source.name);
    const host = { find: this.find, imported: () => undefined };
    return parse(preprocess(source, this.defines, host, new Limits(), report, "RPC_XDR"), report);
  }
}

function compare(name: Identifier, header: readonly Part[], codec: readonly Part[], report: Report): void {
  const extra = header.filter((part) => !codec.some(({ form }) => form === part.form));
  for (const { span } of extra)
    report.mistake(`rpcgen has this in its header, but not in the codec of "${name.text}": ${REMEDY}`, span);
  if (extra.length > 0) return;
  const moved = codec.find(({ form }, index) => form !== header[index]?.form);
  if (moved === undefined) return;
  report.mistake(
    `rpcgen's header and codec differ in "${name.text}": declare it the same way with RPC_HDR and RPC_XDR`,
    name.span,
    { message: "only the codec has this here", span: moved.span },
  );
}

function typesOf({ definitions }: Specification): (TypeDefinition | TypedefDefinition)[] {
  return definitions.filter((definition) => definition.kind === "type" || definition.kind === "typedef");
}

/** The key includes the kind, because `typedef struct a a;` has the name of its struct. */
function keyOf({ kind, name }: TypeDefinition | TypedefDefinition): string {
  return `${kind} ${name.namespace}::${name.text}`;
}

function partsOf(definition: TypeDefinition | TypedefDefinition): Part[] {
  if (definition.kind === "typedef") return [partOf(definition.declaration, definition.declaration.span)];
  const { type } = definition;
  if (type.kind === "struct") return type.fields.map((field) => partOf(field, field.span));
  if (type.kind === "enum") return [];
  const arms = type.otherwise === undefined ? type.cases : [...type.cases, type.otherwise];
  return [
    partOf(type.discriminant, type.discriminant.span),
    ...arms.map((arm) => partOf(arm, arm.declaration.span)),
  ];
}

function partOf(node: object, span: Span): Part {
  const form = JSON.stringify(node, (key, value) => {
    if (NOT_ENCODED.has(key)) return undefined;
    // A number is compared by its value, however it is written.
    return value?.kind === "constant" ? String(value.value) : value;
  });
  return { span, form };
}
