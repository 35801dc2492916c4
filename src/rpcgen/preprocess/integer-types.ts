import { isUnsignedInC } from "../syntax/literals.ts";

/** An integer type of C on 64-bit Linux. */
export interface IntegerType {
  readonly bits: number;
  readonly isUnsigned: boolean;
}

export const INT: IntegerType = { bits: 32, isUnsigned: false };

const BITS_BY_NAME: readonly (readonly [RegExp, number])[] = [
  [/^(char|int8)$/, 8],
  [/^(short( int)?|int16)$/, 16],
  [/^(int|int32|signed|unsigned)$/, 32],
  [/^(long( ?long)?( int)?|int64|quad)$/, 64],
];

/** Returns the type with a name such as `unsigned long`, `u_char` or `int32_t`; undefined for any other name. */
export function integerTypeNamed(name: string): IntegerType | undefined {
  const bare = name.replace(/^(unsigned |signed |u(?!nsigned)_?)|_t$/g, "");
  const bits = BITS_BY_NAME.find(([pattern]) => pattern.test(bare))?.[1];
  return bits === undefined ? undefined : { bits, isUnsigned: name.startsWith("u") };
}

/** Returns the type of a literal without a sign (C17 §6.4.4.1). */
export function typeOfLiteral(text: string, value: bigint): IntegerType {
  const isUnsigned = isUnsignedInC(text);
  if (/l/i.test(text) || value >= 2n ** 32n) return { bits: 64, isUnsigned };
  if (isUnsigned || value < 2n ** 31n) return { bits: 32, isUnsigned };
  const isDecimal = !text.startsWith("0");
  return isDecimal ? { bits: 64, isUnsigned: false } : { bits: 32, isUnsigned: true };
}

/** Returns the type to which C converts both operands of an operator (C17 §6.3.1.8). */
export function commonType(left: IntegerType, right: IntegerType): IntegerType {
  if (left.bits !== right.bits) return left.bits > right.bits ? left : right;
  return left.isUnsigned ? left : right;
}
