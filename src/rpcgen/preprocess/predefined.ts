import { Source } from "../source.ts";
import type { Token } from "../syntax/token.ts";
import type { Macro, Part } from "./macro.ts";

/** The types of C on 64-bit Linux, by their size in bytes: `__SIZEOF_INT__` is 4. */
const TYPES_BY_SIZE: Readonly<Record<string, string>> = {
  2: "SHORT",
  4: "INT FLOAT WCHAR_T WINT_T",
  8: "LONG LONG_LONG POINTER SIZE_T PTRDIFF_T DOUBLE",
  16: "LONG_DOUBLE INT128",
};

/** The C types by their maximum value: `__INT_MAX__` is 0x7fffffff. */
const TYPES_BY_LARGEST: Readonly<Record<string, string>> = {
  "0x7f": "SCHAR INT8",
  "0xff": "UINT8",
  "0x7fff": "SHRT INT16",
  "0xffff": "UINT16",
  "0x7fffffff": "INT INT32",
  "0xffffffffU": "UINT32",
  "0x7fffffffffffffffL": "LONG LONG_LONG INT64 INTMAX INTPTR PTRDIFF",
  "0xffffffffffffffffUL": "UINT64 UINTMAX UINTPTR SIZE",
};

/** The C types by their width in bits: `__INT_WIDTH__` is 32. */
const TYPES_BY_WIDTH: Readonly<Record<string, string>> = {
  8: "SCHAR",
  16: "SHRT",
  32: "INT",
  64: "LONG LONG_LONG INTMAX INTPTR PTRDIFF SIZE",
};

/**
 * The macro that names a pass of the preprocessor.
 *
 * rpcgen preprocesses a file once for each output, with RPC_HDR for the header, RPC_XDR for codecs, RPC_CLNT for
 * clients and RPC_SVC for servers. No `.x` file expects two of them at once: a type under both `#ifdef RPC_HDR` and
 * `#ifdef RPC_XDR` would be declared twice. Code is generated with RPC_HDR, because the generated module, like a C
 * header, declares everything that its users see. `project/codec-pass.ts` checks that the codecs would be the same.
 */
export type Pass = "RPC_HDR" | "RPC_XDR";

/**
 * The predefined macros. They are those of GNU C on x86-64 Linux, where nearly all `.x` files were written. They are the same on
 * every machine, so that the output depends only on the input. C expands `linux` and `unix` to 1, even in a field's
 * name. Here they are defined, but expand to themselves.
 */
export const PREDEFINED: Readonly<Record<string, string>> = {
  __STDC__: "1",
  __STDC_HOSTED__: "1",
  __STDC_VERSION__: "201710L",
  __GNUC__: "12",
  __GNUC_MINOR__: "2",
  __LP64__: "1",
  _LP64: "1",
  __linux__: "1",
  __linux: "1",
  __gnu_linux__: "1",
  __unix__: "1",
  __unix: "1",
  __ELF__: "1",
  linux: "linux",
  unix: "unix",
  __x86_64__: "1",
  __x86_64: "1",
  __amd64__: "1",
  __amd64: "1",
  __ORDER_LITTLE_ENDIAN__: "1234",
  __ORDER_BIG_ENDIAN__: "4321",
  __ORDER_PDP_ENDIAN__: "3412",
  __BYTE_ORDER__: "__ORDER_LITTLE_ENDIAN__",
  __FLOAT_WORD_ORDER__: "__ORDER_LITTLE_ENDIAN__",
  __CHAR_BIT__: "8",
  ...ofTypes(TYPES_BY_SIZE, (type) => `__SIZEOF_${type}__`),
  ...ofTypes(TYPES_BY_LARGEST, (type) => `__${type}_MAX__`),
  ...ofTypes(TYPES_BY_WIDTH, (type) => `__${type}_WIDTH__`),
};

function ofTypes(
  typesByValue: Readonly<Record<string, string>>,
  nameFor: (type: string) => string,
): Record<string, string> {
  const entries = Object.entries(typesByValue).flatMap(([value, types]) =>
    types.split(" ").map((type) => [nameFor(type), value]),
  );
  return Object.fromEntries(entries);
}

/**
 * The value of an unexpanded name in `#if`: 0, except for names that C defines as 1 and we leave unexpanded.
 */
export function valueOfPlainName(name: string, isDefined: boolean): bigint {
  return isDefined && PREDEFINED[name] === name ? 1n : 0n;
}

/** Returns the macros `__LINE__` and `__FILE__`, which expand to the location of their use. */
export function locationMacros(): Macro[] {
  return [
    locationMacro("__LINE__", ({ span }) => {
      const { line } = span.source.position(span.start);
      return { kind: "number", text: line.toString() };
    }),
    locationMacro("__FILE__", ({ span }) => {
      const { file } = span.source.position(span.start);
      return { kind: "text", text: `"${file.replace(/["\\]/g, "\\$&")}"` };
    }),
  ];
}

function locationMacro(name: string, value: (use: Token) => Pick<Token, "kind" | "text">): Macro {
  const source = new Source(name, "<built-in>");
  const origin = { name, span: { source, start: 0, end: name.length }, doc: [] };
  const bodyAt = (use: Token): Part[] => [
    { token: { ...use, ...value(use) }, argument: undefined, isText: false, isPasted: false },
  ];
  return { origin, parameters: undefined, body: [], bodyAt };
}
