import fc from "./fast-check.ts";

const CODE_POINT = fc.oneof(fc.nat(0xff), fc.nat(0xd7ff), fc.integer({ min: 0xe000, max: 0x10ffff }));

/** Well-formed text of any characters. fast-check's own builds a table of a million entries first. */
export function anyText(maxLength: number): fc.Arbitrary<string> {
  return fc.array(CODE_POINT, { maxLength }).map((codes) => String.fromCodePoint(...codes));
}
