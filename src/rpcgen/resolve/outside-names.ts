import type { RelatedPlace } from "../errors.ts";
import { noType } from "../parse/declaration-parser.ts";
import type { Span } from "../source.ts";
import type { CDefinition } from "../syntax/ast.ts";
import { C_TRUTH, C_TYPES } from "./c-names.ts";
import { HeaderLines } from "./header-lines.ts";
import type { DefinitionModel, ExternalType } from "./model.ts";
import { ERRNO, LIKELY, RPC_HEADER } from "./rpc-header.ts";
import type { Entry, OutsideNames, Usage } from "./scope.ts";
import { scalar } from "./type-resolver.ts";

/** The places in which names can be found. */
export interface OutsideSources {
  /** The module of a single type. */
  readonly moduleOfType: (name: string) => string | undefined;
  /** In other `.x` files, which code then imports. */
  readonly inFiles: (keys: readonly string[]) => Entry | undefined;
  /** The flag that would import a name from an existing file that defines it. */
  readonly importFor: (keys: readonly string[]) => string | undefined;
  /** Says where an ambiguous name is defined: in several equally near files. */
  readonly placeOf: (name: string) => RelatedPlace | undefined;
  /** Reports files that are not there, once, at a name that may be in one of them. */
  readonly reportMissing: (user: Span) => void;
  readonly isNamespace: (name: string) => boolean;
  /** The names of the file itself, as others see them. */
  readonly own: (name: string) => Entry | undefined;
  /** A name of `RPC_HEADER`, for a file that declares it itself. */
  readonly ofRpcHeader: (name: string) => DefinitionModel | undefined;
  /** Lines for C that make no constant of the file, by the names that they define. */
  readonly onlyForC: ReadonlyMap<string, CDefinition>;
  /** The lines that include headers into C. */
  readonly cHeaders: readonly Span[];
}

/** A header of rpcgen's kind, beside the file or among those of `<rpcsvc/…>`, is made of a `.x` file. */
const GENERATED_HEADER = /"([^"]+)\.h"|<(rpcsvc\/[^>]+)\.h>/;

function importHint({ source, start, end }: Span): string {
  const [, beside, standard] = GENERATED_HEADER.exec(source.text.slice(start, end)) ?? [];
  const name = beside ?? standard;
  return name === undefined ? "" : `: if ${name}.x defines it, pass --import ${name}.x=MODULE`;
}

/** Finds what the names stand for that a file uses and does not declare. */
export class Outside implements OutsideNames {
  /** What the file must declare because it uses it, in the order of the first use. */
  readonly implied: DefinitionModel[] = [];
  readonly externals: ExternalType[] = [];
  private readonly sources: OutsideSources;
  private readonly found = new Map<string, Entry | undefined>();
  private readonly foundInHeaders = new Map<string, Entry | undefined>();
  private readonly headerLines: HeaderLines;

  constructor(sources: OutsideSources) {
    this.sources = sources;
    this.headerLines = new HeaderLines(
      sources.onlyForC,
      (name) => sources.own(name) ?? this.elsewhere(name) ?? sources.inFiles([name]) ?? this.inHeaders(name),
    );
  }

  inFiles(keys: readonly string[]): Entry | undefined {
    return this.sources.inFiles(keys);
  }

  builtIn(name: string): Entry | undefined {
    const entry = builtIntoC(name);
    return entry && this.headerLines.find(name, entry);
  }

  elsewhere(name: string): Entry | undefined {
    if (!this.found.has(name)) this.found.set(name, this.external(name) ?? this.builtIn(name));
    return this.found.get(name);
  }

  inHeaders(name: string): Entry | undefined {
    if (!this.foundInHeaders.has(name)) {
      this.foundInHeaders.set(name, this.headerLines.find(name) ?? this.ofRpcHeader(name) ?? ofErrno(name));
    }
    return this.foundInHeaders.get(name);
  }

  isNamespace(name: string): boolean {
    return this.sources.isNamespace(name);
  }

  reportMissing(user: Span): void {
    this.sources.reportMissing(user);
  }

  placeFor(name: string, usage: Usage): RelatedPlace | undefined {
    const place = this.sources.placeOf(name);
    if (place !== undefined) return place;
    const line = this.sources.onlyForC.get(name);
    const ambiguous = [line, this.sources.onlyForC.get(`xdr_${name}`)].find((each) => each?.isAmbiguous);
    if (ambiguous !== undefined) {
      return {
        message: "its C definition depends on a %#if that cannot be evaluated",
        span: ambiguous.name.span,
      };
    }
    if (line !== undefined) {
      return { message: "this C definition cannot be evaluated", span: line.name.span };
    }
    const [header, ...others] = this.sources.cHeaders;
    if (header === undefined || others.length > 0 || usage === "value") return undefined;
    return { message: `it may come from this header${importHint(header)}`, span: header };
  }

  flagFor(keys: readonly string[], name: string, usage: Usage): string {
    const found = this.sources.importFor(keys);
    if (found !== undefined) return found;
    return `-D ${name}=${LIKELY.get(name) ?? (usage === "type" ? "TYPE" : "VALUE")}`;
  }

  private external(name: string): Entry | undefined {
    const module = this.sources.moduleOfType(name);
    if (module === undefined) return undefined;
    const type: ExternalType = { kind: "external", name, module };
    this.externals.push(type);
    return { declared: type, span: undefined };
  }

  private ofRpcHeader(name: string): Entry | undefined {
    const model = this.sources.ofRpcHeader(name);
    if (model === undefined || model.kind === "program") return undefined;
    this.implied.push(model);
    const beyondRfc = `"${name}" is from C, not from RFC 4506: write "${RPC_HEADER.get(name)}"`;
    const declared = model.kind === "const" ? ({ kind: "known", constant: model } as const) : model;
    return { declared, span: undefined, beyondRfc };
  }
}

/** Names for which C needs no header of its own. */
function builtIntoC(name: string): Entry | undefined {
  const builtin = C_TYPES.get(name);
  if (builtin !== undefined) {
    const type = scalar(builtin);
    return { declared: { kind: "scalar", type }, span: undefined, beyondRfc: noType(name, builtin.name) };
  }
  const truth = C_TRUTH.get(name);
  if (truth === undefined) return undefined;
  const beyondRfc = `"${name}" is a value of bool only (RFC 4506 §4.4): write ${truth}`;
  return { declared: { kind: "number", value: truth }, span: undefined, beyondRfc };
}

function ofErrno(name: string): Entry | undefined {
  const value = ERRNO.get(name);
  if (value === undefined) return undefined;
  const beyondRfc = `"${name}" is from C, not from RFC 4506: write ${value}`;
  return { declared: { kind: "number", value }, span: undefined, beyondRfc };
}
