import type { OptionNames } from "../base/options.ts";

/** The options of `compile`, `compileModule` and `compileModules`. */
export interface CompileOptions {
  /**
   * The language to generate. Python and Go ignore `hyper` and `anyBuffer`. Default: "typescript".
   */
  readonly target?: "typescript" | "python" | "go" | undefined;
  /**
   * Import the types of the `.x` files that are compiled together or listed in `imports`. Without this option,
   * a Python or Go module copies the types that it uses, and `#include` copies definitions. Default: false.
   */
  readonly shareTypes?: boolean | undefined;
  /**
   * With `shareTypes`, the Python package or Go import path of the directory that holds the generated modules.
   * Go requires it. In Python, "." selects relative imports, and the default is top-level modules.
   */
  readonly package?: string | undefined;
  /** The type for 64-bit integers. "number" rejects values beyond 2^53 − 1. Default: "bigint". */
  readonly hyper?: "bigint" | "number" | undefined;
  /**
   * Give opaque data the type `Uint8Array`, which accepts an array on any kind of buffer, instead of
   * `Uint8Array<ArrayBuffer>`, which web APIs require. Default: false.
   */
  readonly anyBuffer?: boolean | undefined;
  /**
   * Selects text or raw bytes for strings. Each key is a type (`filename`), a field (`entry.name`), or `*`
   * for all other strings. Default: text, which also preserves bytes that are not UTF-8.
   */
  readonly strings?: Readonly<Record<string, "text" | "bytes">> | undefined;
  /** Whether to generate procedure constants and client classes. Default: true. */
  readonly client?: boolean | undefined;
  /**
   * Whether to generate procedure constants, handler interfaces and dispatch tables. Default: true for
   * TypeScript, and false for Python and Go.
   */
  readonly server?: boolean | undefined;
  /**
   * The prefixes that method names omit. Each procedure loses the longest prefix that its name has, so a new procedure
   * renames no method. Default: the prefix that all procedures of a version share.
   */
  readonly methodPrefixes?: readonly string[] | undefined;
  /**
   * The extension in the imports between TypeScript modules that are compiled together. Node.js runs "ts" directly.
   * "js" is for a project that `tsc` compiles without `rewriteRelativeImportExtensions`. Default: "ts".
   */
  readonly importExtension?: "ts" | "js" | undefined;
  /** The module path of the XDR runtime. Default: "sundial-kv/xdr", or the target's equivalent. */
  readonly importXdr?: string | undefined;
  /** The module path of the RPC runtime. Default: "sundial-kv/oncrpc", or the target's equivalent. */
  readonly importOncrpc?: string | undefined;
  /**
   * Accept only the languages of RFC 4506 and RFC 5531; an extension is an error that suggests a replacement.
   * Default: false.
   */
  readonly strict?: boolean | undefined;
  /** Preprocessor macros by name, like a C compiler's `-D`. RPC_HDR is 1 unless you override it. */
  readonly defines?: Readonly<Record<string, string>> | undefined;
  /**
   * Where `#include` looks for files; for `#include "file"` the directory of the including file comes first.
   */
  readonly includeDirectories?: readonly string[] | undefined;
  /**
   * Reads an included file. Paths have slashes; they are relative if the name of the source or the include
   * directory is. Default: there are no files.
   *
   * @returns the text; undefined if there is no such file
   */
  readonly readFile?: ((path: string) => string | undefined) | undefined;
  /**
   * Definitions to import from other modules instead of generating them. Each value is a module path. There
   * are three kinds of key.
   *
   * A `.x` file, such as `"rpcsvc/nis.x"`, imports the definitions of that file and of the files that it
   * includes. The compiler reads the file if the source includes it or uses an otherwise undefined name.
   *
   * A pattern, as in `{ "*.x": "./*.ts" }`, does the same for every matching file that the source includes.
   *
   * A type name, such as `des_block`, imports a hand-written type. The module must export the type and its
   * codec under the names that the compiler would use (`DesBlock`, `desBlockCodec`). The type must not
   * include null.
   */
  readonly imports?: Readonly<Record<string, string>> | undefined;
}

export const COMPILE_NAMES: OptionNames<CompileOptions> = {
  target: "value",
  shareTypes: "flag",
  package: "value",
  hyper: "value",
  anyBuffer: "flag",
  strings: "value",
  client: "flag",
  server: "flag",
  methodPrefixes: "value",
  importExtension: "value",
  importXdr: "value",
  importOncrpc: "value",
  strict: "flag",
  defines: "value",
  includeDirectories: "value",
  readFile: "value",
  imports: "value",
};

type EmitterOption =
  "hyper" | "anyBuffer" | "client" | "server" | "shareTypes" | "importXdr" | "importOncrpc";

/** The options that the emitters use, with the defaults filled in. */
export type ResolvedOptions = { readonly [Name in EmitterOption]: NonNullable<CompileOptions[Name]> } & Pick<
  CompileOptions,
  "methodPrefixes"
>;

/** The prefix of the runtime's module paths in each target language. */
const RUNTIMES = { typescript: "sundial-kv/", python: "sundial.", go: "sundial.example/kv/" } as const;

export function withDefaults(options: CompileOptions): ResolvedOptions {
  const { target = "typescript" } = options;
  const runtime = RUNTIMES[target];
  return {
    methodPrefixes: options.methodPrefixes,
    hyper: options.hyper ?? "bigint",
    anyBuffer: options.anyBuffer ?? false,
    client: options.client ?? true,
    server: options.server ?? target === "typescript",
    shareTypes: options.shareTypes ?? false,
    importXdr: options.importXdr ?? `${runtime}xdr`,
    importOncrpc: options.importOncrpc ?? `${runtime}oncrpc`,
  };
}
