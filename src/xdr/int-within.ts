import { outOfRange } from "./errors.ts";

/**
 * Checks that a number fits a peer's integer type that is narrower than an int, such as C's `short`.
 * @throws XdrError `XDR_OUT_OF_RANGE`
 */
export function intWithin(value: number, low: number, high: number, field?: string): number {
  if (!(value >= low && value <= high)) throw outOfRange(value, `int of ${low} to ${high}`, field);
  return value;
}

/**
 * Corrects a narrow integer that a peer extended to 32 bits with the wrong signedness, as Java programs do with an
 * `unsigned short`. Any other value is returned unchanged, so no significant bits are lost.
 */
export function narrowInt(value: number, low: number, high: number): number {
  if (value <= high) return value;
  const size = high - low + 1;
  if (low === 0 && value >= 2 ** 32 - size / 2) return value & high;
  if (low === -high - 1 && value < size) return value - size;
  return value;
}
