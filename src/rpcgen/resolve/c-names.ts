import type { BuiltinName, IntRange } from "../syntax/ast.ts";
import { C_RANGES } from "../syntax/c-ranges.ts";

/** The XDR type that encodes a C type. */
export interface CType {
  readonly name: BuiltinName;
  /** The value range, if the C type is narrower than 32 bits. */
  readonly range: IntRange | undefined;
}

/**
 * Maps C type names to XDR types. rpcgen accepts these names because libtirpc has a routine for each, such as
 * `xdr_u_char`. Every type narrower than 64 bits takes four bytes. A file may redefine the names.
 */
export const C_TYPES: ReadonlyMap<string, CType> = new Map<string, CType>([
  ...names("int", "long int32_t int32 enum_t rpc_inline_t pid_t"),
  ...names("int", "char", C_RANGES["char"]),
  ...names("int", "int8_t int8", C_RANGES["signed char"]),
  ...names("int", "short int16_t int16", C_RANGES["short"]),
  ...names("unsigned int", "u_int u_long uint ulong uint_t ulong_t u_int32_t uint32_t u_int32 uint32"),
  ...names("unsigned int", "rpcprog_t rpcvers_t rpcproc_t rpcprot_t rpcport_t uid_t gid_t"),
  ...names("unsigned int", "u_char uchar uchar_t u_int8_t uint8_t u_int8 uint8", C_RANGES["unsigned char"]),
  ...names(
    "unsigned int",
    "u_short ushort ushort_t u_int16_t uint16_t u_int16 uint16",
    C_RANGES["unsigned short"],
  ),
  ...names("bool", "bool_t"),
  ...names("hyper", "quad_t longlong_t longlong int64_t int64"),
  ...names(
    "unsigned hyper",
    "u_hyper u_quad_t u_longlong_t u_longlong ulonglong u_int64_t uint64_t u_int64 uint64",
  ),
]);

function names(name: BuiltinName, words: string, range?: IntRange): [string, CType][] {
  return words.split(" ").map((word) => [word, { name, range }]);
}

/** The values of bool (RFC 4506 §4.4), which are numbers in C. */
export const C_TRUTH: ReadonlyMap<string, bigint> = new Map([
  ["FALSE", 0n],
  ["TRUE", 1n],
]);
