import { outOfRange } from "./errors.ts";

/**
 * Checks that a number fits a peer's integer type that is narrower than an int, such as C's `short`.
 * @throws XdrError `XDR_OUT_OF_RANGE`
 */
export function intWithin(value: number, low: number, high: number, field?: string): number {
  if (!(value >= low && value <= high)) throw outOfRange(value, `int of ${low} to ${high}`, field);
  return value;
}
