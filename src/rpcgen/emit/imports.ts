import { inOrder } from "./import-order.ts";
import { object, type Printable } from "./printable.ts";

/** The runtime names that generated code may import. Conflicting definitions in a `.x` file are renamed. */
export const XDR_TYPES = ["Codec", "XdrReader"] as const;
export const XDR_VALUES = [
  "UNBOUNDED",
  "XdrError",
  "boolCodec",
  "doubleCodec",
  "floatCodec",
  "hyperCodec",
  "hyperNumberCodec",
  "int32Codec",
  "narrowInt",
  "quadrupleCodec",
  "uhyperCodec",
  "uhyperNumberCodec",
  "uint32Codec",
  "voidCodec",
] as const;
export const ONCRPC_TYPES = [
  "CallContext",
  "CallOptions",
  "Handler",
  "Procedure",
  "RpcCaller",
  "RpcService",
] as const;

export type XdrName = (typeof XDR_TYPES)[number] | (typeof XDR_VALUES)[number];
export type OncrpcName = (typeof ONCRPC_TYPES)[number];

const typesOnly: ReadonlySet<string> = new Set([...XDR_TYPES, ...ONCRPC_TYPES]);

/** Remembers which names of the runtime the code has used. */
export class Imports {
  private readonly xdrNames = new Set<XdrName>();
  private readonly oncrpcNames = new Set<OncrpcName>();

  /** Records that the generated code imports `name` from the XDR runtime, and returns the name. */
  xdr(name: XdrName): string {
    this.xdrNames.add(name);
    return name;
  }

  /** Records that the generated code imports `name` from the RPC runtime, and returns the name. */
  oncrpc(name: OncrpcName): string {
    this.oncrpcNames.add(name);
    return name;
  }

  /** Returns the import declarations. Call this after all other code has been generated. */
  printable(xdrModule: string, oncrpcModule: string): Printable[] {
    return [importOf(this.oncrpcNames, oncrpcModule), importOf(this.xdrNames, xdrModule)].flat();
  }
}

function importOf(names: ReadonlySet<string>, module: string): Printable[] {
  if (names.size === 0) return [];
  const sorted = [...names].sort(inOrder);
  const allTypes = sorted.every((name) => typesOnly.has(name));
  const specifiers = sorted.map((name) => (typesOnly.has(name) && !allTypes ? `type ${name}` : name));
  return [[allTypes ? "import type " : "import ", object(specifiers), ` from ${JSON.stringify(module)};`]];
}
