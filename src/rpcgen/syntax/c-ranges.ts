import type { IntRange } from "./ast.ts";

/**
 * The ranges of C integers narrower than an `int`. All take four bytes on the wire, and C silently truncates
 * larger values. Whether a plain `char` is signed depends on the machine.
 */
export const C_RANGES: Readonly<Record<string, IntRange>> = {
  char: [-0x80, 0xff],
  "signed char": [-0x80, 0x7f],
  "unsigned char": [0, 0xff],
  short: [-0x8000, 0x7fff],
  "unsigned short": [0, 0xffff],
};
