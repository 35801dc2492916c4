/** The number of zero bytes, 0 to 3, that follow `length` bytes up to the next multiple of four (RFC 4506 §3). */
export function paddingOf(length: number): number {
  // Negate instead of adding 3, which would overflow 32 bits for the largest lengths that XDR allows.
  return -length & 3;
}
