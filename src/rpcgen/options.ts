/** What `compile` takes and makes, and what the code that it makes relies on. */
export interface CompileOptions {
  /**
   * The language of the code. Python and Go get types, codecs and clients, in a module that has its own copy of the
   * types of other `.x` files; `hyper` and `server` mean nothing to them. Default: "typescript".
   */
  readonly target?: "typescript" | "python" | "go";
  /** The type of a 64-bit integer. Numbers are checked to be exact: up to 2^53 − 1. Default: "bigint". */
  readonly hyper?: "bigint" | "number";
  /**
   * What strings are: text, or the bytes that they have on the wire. By the name of a type (`filename`), of a
   * field (`entry.name`), or `*` for all others. Default: text, in which bytes that are not UTF-8 are kept as
   * well.
   */
  readonly strings?: Readonly<Record<string, "text" | "bytes">>;
  /** Procedure constants and client classes. Default: true. */
  readonly client?: boolean;
  /** Procedure constants, handler interfaces and dispatch tables. Default: true. */
  readonly server?: boolean;
  /** The module from which the code imports the XDR runtime. Default: "sundial-kv/xdr", or that of the target. */
  readonly importXdr?: string;
  /** The module from which the code imports the types of the RPC runtime. Default: "sundial-kv/oncrpc", likewise. */
  readonly importOncrpc?: string;
  /**
   * Accept only the languages of RFC 4506 and RFC 5531; an extension is an error that suggests a replacement.
   * Default: false.
   */
  readonly strict?: boolean;
  /**
   * Macros of the preprocessor, by name, as `-D` of a C compiler has them. RPC_HDR is 1 unless this says
   * otherwise.
   */
  readonly defines?: Readonly<Record<string, string>>;
  /**
   * Where `#include` looks for files; for `#include "file"` the directory of the including file comes first.
   */
  readonly includeDirectories?: readonly string[];
  /**
   * Reads an included file. Paths have slashes; they are relative if the name of the source or the include
   * directory is. Default: there are no files.
   *
   * @returns the text; undefined if there is no such file
   */
  readonly readFile?: (path: string) => string | undefined;
  /**
   * Definitions to import from other modules instead of declaring them. Each value is a module, and each key
   * is one of:
   *
   * - A `.x` file (`"nfs.x"`, `"rpcsvc/nis.x"`): its definitions, with those of the files that it includes,
   *   where the source includes it or uses a name that is defined nowhere else. It is read to know them.
   * - A pattern with a `*` for such files (`{ "*.x": "./*.ts" }`), for those that the source includes.
   * - A name (`des_block`): a type of which nothing else is known. The module exports the type and its codec
   *   by the names that a `.x` file with it would give them (`DesBlock`, `desBlockCodec`); it must not
   *   contain null.
   */
  readonly imports?: Readonly<Record<string, string>>;
}

/** What the emitters need of the options, with the defaults filled in. */
export type ResolvedOptions = Required<
  Pick<CompileOptions, "hyper" | "client" | "server" | "importXdr" | "importOncrpc">
>;

/** What the names of the runtime's modules begin with. */
const RUNTIMES = { typescript: "sundial-kv/", python: "sundial.", go: "sundial.example/kv/" } as const;

export function withDefaults(options: CompileOptions): ResolvedOptions {
  const runtime = RUNTIMES[options.target ?? "typescript"];
  return {
    hyper: options.hyper ?? "bigint",
    client: options.client ?? true,
    server: options.server ?? true,
    importXdr: options.importXdr ?? `${runtime}xdr`,
    importOncrpc: options.importOncrpc ?? `${runtime}oncrpc`,
  };
}
