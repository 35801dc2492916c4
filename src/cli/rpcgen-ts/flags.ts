import { InvalidArgumentError } from "commander";
import type { CompileOptions } from "../../rpcgen/index.ts";

type Strings = Readonly<Record<string, "text" | "bytes">>;

/** The parsed flags of `rpcgen-ts`. */
export interface RpcgenFlags {
  readonly target: NonNullable<CompileOptions["target"]>;
  readonly output?: string;
  readonly outDir?: string;
  readonly shareTypes?: true;
  readonly package?: string;
  readonly typesOnly?: true;
  readonly client?: true;
  readonly server?: true;
  readonly hyper: "bigint" | "number";
  readonly anyBuffer?: true;
  readonly string?: Strings;
  readonly methodPrefix?: readonly string[];
  readonly check?: true;
  readonly compatibleWith?: string;
  readonly oldInclude?: readonly string[];
  readonly sharedInclude?: readonly string[];
  readonly ignore?: readonly string[];
  readonly json?: true;
  readonly importExtension?: "ts" | "js";
  readonly importXdr?: string;
  readonly importOncrpc?: string;
  readonly include?: readonly string[];
  readonly define?: Readonly<Record<string, string>>;
  readonly strict?: true;
  readonly import?: Readonly<Record<string, string>>;
}

export function toList(value: string, before: readonly string[] = []): string[] {
  if (value === "") throw new InvalidArgumentError("It is empty.");
  return [...before, value];
}

/** Parses `--method-prefix`. An empty prefix keeps the procedures' full names. */
export function toPrefixes(value: string, before: readonly string[] = []): string[] {
  if (!/^\w*$/.test(value))
    throw new InvalidArgumentError("Expected the start of a procedure's name, such as CALC_.");
  return [...before, value];
}

export function toDefines(
  value: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const [, name, rest] = /^([A-Za-z_][A-Za-z0-9_]*)(?:=(.*))?$/s.exec(value) ?? [];
  if (name === undefined) throw new InvalidArgumentError("Expected NAME or NAME=VALUE.");
  return withEntry(before, name, rest ?? "1");
}

export function toImports(
  value: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const [, what, module] = /^([^=]+)=(.+)$/s.exec(value) ?? [];
  if (what === undefined || module === undefined) {
    throw new InvalidArgumentError("Expected FILE.x=MODULE or NAME=MODULE.");
  }
  return withEntry(before, what, module);
}

/** Parses `--string`: `bytes` for all strings, `filename=bytes` for one type, or `entry.name=bytes` for one field. */
export function toStrings(value: string, before: Strings = {}): Strings {
  const [, name = "*", type] = /^(?:([A-Za-z_][\w.]*)=)?(text|bytes)$/.exec(value) ?? [];
  if (type !== "text" && type !== "bytes") {
    throw new InvalidArgumentError("Expected text, bytes, NAME=text or NAME=bytes.");
  }
  return withEntry(before, name, type);
}

function withEntry<Value>(
  before: Readonly<Record<string, Value>>,
  name: string,
  value: Value,
): Record<string, Value> {
  if (Object.hasOwn(before, name) && before[name] !== value)
    throw new InvalidArgumentError(`It contradicts the earlier value ${before[name]}.`);
  return { ...before, [name]: value };
}

/** Converts the flags to compiler options. */
export function compileOptions(flags: RpcgenFlags): CompileOptions {
  const all = flags.typesOnly !== true && flags.client === undefined && flags.server === undefined;
  const { target, hyper, anyBuffer, importXdr, importOncrpc } = flags;
  return {
    target,
    hyper,
    anyBuffer,
    importExtension: flags.importExtension,
    ...(importXdr === undefined ? {} : { importXdr }),
    ...(importOncrpc === undefined ? {} : { importOncrpc }),
    ...(flags.package === undefined ? {} : { package: flags.package }),
    shareTypes: flags.shareTypes === true,
    strict: flags.strict === true,
    defines: flags.define ?? {},
    includeDirectories: flags.include ?? [],
    imports: flags.import ?? {},
    strings: flags.string ?? {},
    methodPrefixes: flags.methodPrefix,
    client: all || flags.client === true,
    server: (all && target === "typescript") || flags.server === true,
  };
}
