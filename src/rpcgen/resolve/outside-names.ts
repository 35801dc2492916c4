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

/** The places in which to look up names that a file does not declare. */
export interface OutsideSources {
  /** Returns the module path for a type that the `imports` option lists by name. */
  readonly moduleOfType: (name: string) => string | undefined;
  /** Looks up a name in other `.x` files. The generated code imports the file that defines it. */
  readonly inFiles: (keys: readonly string[]) => Entry | undefined;
  /** The flag that would import a name from an existing file that defines it. */
  readonly importFor: (keys: readonly string[]) => string | undefined;
  /** Returns a note for the error about a name that several other files define. */
  readonly placeOf: (name: string) => RelatedPlace | undefined;
  /** Reports each missing file of the `imports` option once, at the use of a name that it might define. */
  readonly reportMissing: (user: Span) => void;
  readonly isNamespace: (name: string) => boolean;
  /** Looks up a name among the file's own exports. */
  readonly own: (name: string) => Entry | undefined;
  /** Compiles a definition from `RPC_HEADER`, to be added to the file that uses it. */
  readonly fromRpcHeader: (name: string) => DefinitionModel | undefined;
  /** The `%#define` and `%typedef` lines that did not become constants, by name. */
  readonly onlyForC: ReadonlyMap<string, CDefinition>;
  /** The file's `%#include` lines. */
  readonly cHeaders: readonly Span[];
}

/** Matches headers that were probably generated from a `.x` file: `"name.h"` and `<rpcsvc/name.h>`. */
const GENERATED_HEADER = /"([^"]+)\.h"|<(rpcsvc\/[^>]+)\.h>/;

function importHint({ source, start, end }: Span): string {
  const [, beside, standard] = GENERATED_HEADER.exec(source.text.slice(start, end)) ?? [];
  const name = beside ?? standard;
  return name === undefined ? "" : `: if ${name}.x defines it, pass --import ${name}.x=MODULE`;
}

/** Resolves the names that a file uses but does not declare. */
export class Outside implements OutsideNames {
  /** The definitions from <rpc/rpc.h> that the generated module must include, in order of first use. */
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
      this.foundInHeaders.set(
        name,
        this.headerLines.find(name) ?? this.fromRpcHeader(name) ?? fromErrno(name),
      );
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

  private fromRpcHeader(name: string): Entry | undefined {
    const model = this.sources.fromRpcHeader(name);
    if (model === undefined || model.kind === "program") return undefined;
    this.implied.push(model);
    const beyondRfc = `"${name}" is from C, not from RFC 4506: write "${RPC_HEADER.get(name)}"`;
    const declared = model.kind === "const" ? ({ kind: "known", constant: model } as const) : model;
    return { declared, span: undefined, beyondRfc };
  }
}

/** Looks up a name that rpcgen's C code always has: an integer type such as `u_int`, or TRUE or FALSE. */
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

function fromErrno(name: string): Entry | undefined {
  const value = ERRNO.get(name);
  if (value === undefined) return undefined;
  const beyondRfc = `"${name}" is from C, not from RFC 4506: write ${value}`;
  return { declared: { kind: "number", value }, span: undefined, beyondRfc };
}
